//! Wrong manifests, and the queries and answers of custom metrics.

use expect_test::expect;
use skep_api::{
    MetricSpec,
    autoscaling::{Origin, Source},
};
use skep_controllers::autoscaler::query;
use skep_test_kit::service;

use super::*;

#[test]
fn wrong_specs_are_refused() {
    let specs = [
        json!({ "minReplicas": 12, "maxReplicas": 3 }),
        json!({ "minReplicas": 0 }),
        json!({ "metrics": [utilization("gpu", 0), { "type": "Pods" }] }),
        json!({ "behavior": { "scaleUp": { "stabilizationWindowSeconds": 9000, "policies": [{ "type": "Pods", "value": 1 }] } } }),
    ];
    expect![[r#"
        spec.maxReplicas: 3 is less than minReplicas, which is 12
        spec.minReplicas: 0 needs an Object or External metric, or a time window with a minimum: nothing else would start a pod again
        spec.metrics[0].resource.target.averageUtilization: 0 is not above 0
        spec.metrics[1].pods: is missing, as the type is Pods
        spec.behavior.scaleUp.stabilizationWindowSeconds: 9000 is not between 0 and 3600
        spec.behavior.scaleUp.policies[0].periodSeconds: 0 is not between 1 and 1800
    "#]].assert_eq(
        &specs
            .map(|spec| autoscaler(&spec, &json!({})).unwrap_err())
            .concat(),
    );
}

#[test]
fn wrong_annotations_are_refused() {
    let annotations = [
        ("metrics", "jobs: {url: 'http://queue.internal/'}"),
        ("metrics", "jobs: {source: broker, path: /other}"),
        ("metrics", "jobs: {service: queue, path: 'a b'}"),
        ("metrics", "job: {service: queue}"),
        ("window", "[]"),
        ("windows", "[{start: '08:00', end: '08:00', minReplicas: 200}]"),
        ("windows", "[{days: Mo, start: '25:00', timeZone: Europe/Berlim}]"),
    ];
    let refused = annotations.map(|(key, text)| {
        autoscaler(
            &json!({ "metrics": [queue()] }),
            &json!({ format!("skep.io/{key}"): text }),
        )
        .unwrap_err()
    });
    expect![[r#"
        metadata.annotations[skep.io/metrics].jobs.url: is the operator's choice: write `service`, or `source` with a name from the servers' --autoscaling-config
        metadata.annotations[skep.io/metrics].jobs: path needs service or podPort: the address of a source is the operator's choice
        metadata.annotations[skep.io/metrics].jobs.path: should begin with / and have spaces and special characters percent-encoded
        metadata.annotations[skep.io/metrics].job: is not the name of a Pods, Object or External metric in spec.metrics
        metadata.annotations[skep.io/window]: is not a known setting; did you mean `skep.io/windows`?
        metadata.annotations[skep.io/windows][0]: has a minimum of 200, above its maximum of 100; a bound that it leaves out is the spec's
        metadata.annotations[skep.io/windows][0]: ends when it starts; for whole days, leave out start and end
        metadata.annotations[skep.io/windows][0].days: `Mo` is not a day; write for example Mon-Fri or Sat,Sun
        metadata.annotations[skep.io/windows][0].start: "25:00" is not a time of day; write for example "08:30"
        metadata.annotations[skep.io/windows][0].timeZone: `Europe/Berlim` is not known; did you mean `Europe/Berlin`?
        metadata.annotations[skep.io/windows][0]: changes nothing: write minReplicas or maxReplicas
    "#]].assert_eq(&refused.concat());
}

#[test]
fn a_service_of_another_namespace_has_to_invite_queries() {
    let mut bench = Bench::new(1, &json!({}));
    bench.write(Change::create(namespace("other").object()));
    bench.write(Change::create(service("queue").namespace("other").object()));
    let origin = Origin::Service {
        namespace: Some("other".to_owned()),
        name: "queue".to_owned(),
        port: None,
    };
    expect!["there is no service other/queue with the annotation skep.io/rollout-queries-from=default"]
        .assert_eq(&query::pods_to_query(&bench.state, &bench.autoscaler(), &origin).unwrap_err());
}

#[test]
fn a_metric_without_a_query_is_selected_by_name_and_labels() {
    let selector = json!({ "matchLabels": { "app.io/verb": "GET" }, "matchExpressions": [{ "key": "v", "operator": "In", "values": ["1.0", "2"] }] });
    let object = json!({ "metric": { "name": "hits", "selector": selector }, "describedObject": { "kind": "Ingress", "name": "a\"}" } });
    let spec: MetricSpec = serde_json::from_value(json!({ "type": "Object", "object": object })).unwrap();
    let promql = query::promql(&spec.metric().unwrap(), &Source::default(), "shop").unwrap();
    assert_eq!(
        promql,
        r#"hits{namespace="shop",ingress="a\"}",app_io_verb="GET",v=~"1[.]0|2"}"#
    );
}

#[test]
fn an_answer_without_a_number_is_never_zero() {
    for (status, body, field, wanted) in [
        (200, "\u{feff}12\r\n", None, Some(12.0)),
        (
            200,
            r#"{"queues": [{"messages": "7"}]}"#,
            Some("queues.0.messages"),
            Some(7.0),
        ),
        (200, r#"{"messages": null}"#, Some("messages"), None),
        (200, "", None, None),
        (200, "NaN", None, None),
        (200, "-1", None, None),
        (302, "0", None, None),
    ] {
        assert_eq!(
            query::number(status, body.as_bytes(), field).ok(),
            wanted,
            "{body}"
        );
    }
}

#[test]
fn a_series_without_a_finite_value_is_never_zero() {
    let vector = |value: &str| {
        query::series(
            200,
            json!({ "data": { "resultType": "vector", "result": [{ "value": [0, value] }] } })
                .to_string()
                .as_bytes(),
        )
    };
    assert_eq!((vector("2.5"), vector("NaN")), (answer(2.5), Ok(Vec::new())));
    assert!(vector("+Inf").is_err() && query::series(502, b"<html>").is_err());
}
