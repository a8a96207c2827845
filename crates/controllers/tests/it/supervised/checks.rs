//! HTTP, Prometheus and job checks. The tests answer in place of the pods.

use std::time::Duration;

use expect_test::expect;
use serde_json::json;
use skep_api::{
    Job, Kind, Pod,
    rollout::{CANARY, QUERIES_FROM, Request},
};
use skep_controllers::checks::{CheckResponse, Due, Finding, PodRequest};
use skep_test_kit::{cron_job, namespace, pod, service};

use super::{Web, each_kind};

const HTTP: (&str, &str) = (
    CANARY,
    "[{pods: 1}, {http: {port: 80, contains: ok, count: 2, failureLimit: 1}}]",
);
const JOB: (&str, &str) = (CANARY, "[{pods: 1}, {job: {cronJob: smoke}}]");
const QUERY: (&str, &str) = (
    CANARY,
    "[{pods: 2}, {prometheus: {service: metrics, namespace: ops, query: 'e{pod=~\"$(PODS)\"}', min: 0, max: 0.01}}]",
);

fn due(web: &Web) -> Due {
    Due::of(web.object()).unwrap()
}

fn requests(web: &Web) -> Result<Vec<PodRequest>, Finding> {
    due(web).requests(&web.sim.state, web.object())
}

fn judged(web: &Web, answer: CheckResponse) -> Finding {
    due(web).judge(&[(requests(web).unwrap().remove(0), answer)])
}

fn measure(web: &mut Web, answer: CheckResponse) -> &mut Web {
    let change = due(web).record(web.object(), &judged(web, answer), web.sim.now);
    web.sim.propose(change.unwrap()).unwrap();
    web
}

fn response(status: u16, body: &str) -> CheckResponse {
    CheckResponse::Response(status, body.into())
}

#[test]
fn enough_good_answers_of_the_new_pods_pass() {
    each_kind(&[HTTP], |web| {
        web.image("v2").run(20);
        let [request] = requests(web).unwrap().try_into().unwrap();
        assert_eq!(
            web.sim.get::<Pod>(&request.pod.name).spec.containers[0].image,
            "v2"
        );
        for answer in [
            response(200, "ok"),
            response(500, "ok"),
            CheckResponse::Unreachable("no agent".to_owned()),
        ] {
            assert_eq!(measure(web, answer).run(4), "2 v1, 1 v2");
            assert_eq!(due(web).wait(web.sim.now), Duration::from_secs(6));
        }
        assert_eq!(measure(web, response(200, "ok")).run(20), "3 v2");
    });
}

#[test]
fn too_many_bad_answers_or_none_at_all_roll_back() {
    each_kind(&[HTTP], |web| {
        web.image("v2").run(20);
        measure(web, CheckResponse::Broken("refused".to_owned()));
        assert_eq!(measure(web, response(200, "no")).run(20), "3 v1");
        assert!(web.rolled_back().unwrap().ends_with("answered 200 without `ok`"));
        web.image("v2").sim.advance(700);
        assert_eq!(
            web.rolled_back(),
            Some("step 2 of 2 (http: /): no result for 10m: 0 of 2 measurements passed")
        );
    });
}

#[test]
fn a_late_measurement_is_not_counted() {
    let mut web = Web::new(Kind::Deployment, &[HTTP]);
    web.image("v2").run(20);
    let late = due(&web);
    let record = |web: &Web| late.record(web.object(), &Finding::Passed(String::new()), web.sim.now);
    assert_eq!(
        record(measure(&mut web, response(200, "ok"))),
        None,
        "another leader has taken it"
    );
    web.image("v3").run(20);
    assert_eq!(record(&web), None);
}

/// At the query's step, with a Prometheus in another namespace that invites these.
fn querying(invited: &str) -> Web {
    let mut web = Web::new(Kind::StatefulSet, &[QUERY]);
    web.sim.create(namespace("ops"));
    web.sim.create(
        pod("metrics")
            .namespace("ops")
            .label("app", "metrics")
            .node("a")
            .ip("10.2.0.1"),
    );
    let service = service("metrics")
        .namespace("ops")
        .port("http", 80, 9090)
        .annotation(QUERIES_FROM, invited);
    web.sim.create(service);
    web.image("v2").run(20);
    web
}

#[test]
fn a_query_leaves_its_namespace_only_by_invitation() {
    let why = "there is no service ops/metrics with the annotation skep.io/rollout-queries-from=default";
    assert_eq!(
        requests(&querying("default-2")),
        Err(Finding::Inconclusive(why.to_owned()))
    );
    for invited in ["*", "shop, default"] {
        let [request] = requests(&querying(invited)).unwrap().try_into().unwrap();
        assert_eq!(format!("{}:{}", request.pod, request.port), "ops/metrics:9090");
        assert_eq!(request.query.unwrap(), "e{pod=~\"web-1|web-2\"}");
    }
}

#[test]
fn every_value_of_a_query_has_to_be_within_the_bounds() {
    let web = querying("*");
    let data = |r#type: &str, result| {
        response(
            200,
            &json!({ "data": { "resultType": r#type, "result": result } }).to_string(),
        )
    };
    let vector = |values: &[&str]| {
        data(
            "vector",
            values
                .iter()
                .map(|value| json!({ "value": [1, value] }))
                .collect(),
        )
    };
    let answers = [
        vector(&["0.01", "NaN"]),
        vector(&["0", "0.2"]),
        vector(&["+Inf"]),
        vector(&["NaN"]),
        vector(&[]),
        data("scalar", json!([1, "-1"])),
        data("matrix", json!([])),
        response(400, r#"{"errorType": "bad_data", "error": "parse error"}"#),
        response(503, "starting"),
        CheckResponse::Broken("refused".to_owned()),
    ];
    expect![[r#"
        Passed("the query returned 0.01")
        Failed("the query returned 0.2, more than 0.01")
        Failed("the query returned inf, more than 0.01")
        Inconclusive("the query returned no data")
        Inconclusive("the query returned no data")
        Failed("the query returned -1, less than 0")
        Failed("the query returns a matrix, not an instant vector or a scalar")
        Failed("the query is invalid: parse error")
        Inconclusive("metrics answered 503 without a query result")
        Inconclusive("metrics: refused")
    "#]]
    .assert_eq(
        &answers
            .map(|answer| format!("{:?}\n", judged(&web, answer)))
            .concat(),
    );
}

fn smoke(web: &mut Web, image: &str) {
    web.sim.create(
        cron_job("smoke", "@yearly")
            .image(image)
            .with(|spec| spec.job_template.spec.backoff_limit = Some(0)),
    );
}

#[test]
fn a_job_runs_once_with_the_addresses_of_the_new_pods() {
    each_kind(&[JOB], |web| {
        web.image("v2").run(20);
        assert!(web.status().message.ends_with("there is no cron job smoke"));
        let canary = web
            .sim
            .pods()
            .into_iter()
            .find(|pod| web.status().is_new(pod))
            .unwrap()
            .clone();
        smoke(web, "exits:0");
        assert_eq!(web.run(30), "3 v2");
        let [job] = web
            .sim
            .state
            .list::<Job>(None)
            .collect::<Vec<_>>()
            .try_into()
            .unwrap();
        assert_eq!(
            job.spec.template.spec.containers[0].env[1].value,
            canary.status.pod_ip
        );
    });
}

#[test]
fn a_failed_job_rolls_back_and_stays_until_the_next_rollout() {
    each_kind(&[JOB], |web| {
        smoke(web, "exits:1");
        web.image("v2").sim.advance(40);
        assert!(web.rolled_back().unwrap().contains("failed"));
        assert_eq!((web.run(0).as_str(), web.sim.state.count(Kind::Job)), ("3 v1", 1));
        assert_eq!(web.image("v3").sim.state.count(Kind::Job), 0);
    });
}

#[test]
fn an_abort_stops_the_job() {
    let mut web = Web::new(Kind::Deployment, &[JOB]);
    smoke(&mut web, "endless");
    assert_eq!(web.image("v2").run(20), "1 endless, 2 v1, 1 v2");
    assert_eq!(web.request(Request::Abort).run(10), "3 v1");
}
