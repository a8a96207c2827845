//! Canary steps.

use expect_test::expect;
use serde_json::json;
use skep_api::{
    Condition, Deployment, Kind, Pod,
    rollout::{AUTO_ROLLBACK, CANARY, REQUEST, Request},
};
use skep_state::Propagation;
use skep_test_kit::node;

use super::{Web, each_kind};

const MANUAL: [(&str, &str); 2] = [
    (CANARY, "[{pods: 1}, {pause: manual}, {pods: 2}, {pause: manual}]"),
    (AUTO_ROLLBACK, "true"),
];

#[test]
fn each_step_waits_for_healthy_pods() {
    let mut web = Web::new(
        Kind::Deployment,
        &[(CANARY, "[{pods: 1}, {pause: 20s}, {pods: 50%}]")],
    );
    expect![[r#"
        1s: 3 v1, 1 v2 | Progressing step 1 of 3 (pods: 1): 0 of 1 new pods are healthy
        2s: 2 v1, 1 v2 | Progressing step 1 of 3 (pods: 1): 0 of 1 new pods are healthy
        12s: 2 v1, 1 v2 | Paused step 2 of 3 (pause: 20s): waiting until 2026-01-01T00:01:02Z
        32s: 2 v1, 2 v2 | Progressing step 3 of 3 (pods: 50%): 1 of 2 new pods are healthy
        44s: 1 v1, 3 v2 | Progressing 2 of 3 new pods are healthy
        46s: 3 v2 | Progressing 2 of 3 new pods are healthy
        56s: 3 v2 | Complete
    "#]]
    .assert_eq(&web.image("v2").follow(70));
}

#[test]
fn a_pause_outlasts_the_deadline_and_a_promotion_counts_once() {
    each_kind(&MANUAL, |web| {
        web.image("v2").sim.advance(1000);
        assert_eq!(web.run(0), "2 v1, 1 v2");
        if let Some(deployment) = web.sim.find::<Deployment>("web") {
            assert_eq!(
                Condition::find(&deployment.status.conditions, "Progressing")
                    .unwrap()
                    .reason,
                "DeploymentPaused"
            );
        }
        let request = Request::Promote.text(web.status());
        for _ in 0..2 {
            assert_eq!(web.annotate(REQUEST, &request).run(20), "1 v1, 2 v2");
        }
        assert_eq!(web.request(Request::Promote).run(20), "3 v2");
        assert!(web.is_complete());
    });
}

#[test]
fn aborts_full_promotions_and_undos_skip_the_steps() {
    each_kind(&MANUAL, |web| {
        web.image("v2").run(20);
        assert_eq!(web.request(Request::Abort).run(20), "3 v1");
        assert_eq!(web.image("v2").request(Request::PromoteFull).run(30), "3 v2");
        assert_eq!(web.image("v1").run(30), "3 v1");
        assert_eq!(
            web.image("v2").run(30),
            "2 v1, 1 v2",
            "what was undone is a canary again"
        );
    });
}

#[test]
fn a_newer_version_or_other_steps_start_over() {
    each_kind(&MANUAL, |web| {
        web.image("v2").run(20);
        assert_eq!(web.request(Request::Promote).run(20), "1 v1, 2 v2");
        assert_eq!(web.image("v3").run(30), "2 v1, 1 v3");
        web.request(Request::Promote).run(20);
        assert_eq!(
            web.annotate(CANARY, "[{pods: 1}, {pause: 1h}]").run(20),
            "2 v1, 1 v3"
        );
        assert_eq!(web.image("broken").run(20), "3 v1");
    });
}

#[test]
fn deleted_pods_come_back_as_they_were() {
    each_kind(&MANUAL, |web| {
        web.image("v2").run(20);
        web.keep_ready(0);
        for pod in web.sim.state.clone().list::<Pod>(None) {
            web.sim.delete::<Pod>(&pod.metadata.name, Propagation::Background);
        }
        assert_eq!(web.run(30), "2 v1, 1 v2");
        assert_eq!(web.status().step, 1);
    });
}

#[test]
fn scaling_keeps_the_step_and_the_share() {
    for (kind, of_ten) in [
        (Kind::Deployment, "9 v1, 2 v2"),
        (Kind::StatefulSet, "8 v1, 2 v2"),
    ] {
        let mut web = Web::new(kind, &[(CANARY, "[{pods: 15%}, {pause: manual}]")]);
        web.image("v2").run(20);
        assert_eq!(web.spec("replicas", 10).run(40), of_ten);
        assert_eq!(web.spec("replicas", 0).run(20), "");
        assert_eq!(web.spec("replicas", 10).run(40), of_ten);
        assert_eq!(web.status().step, 1);
    }
}

#[test]
fn a_daemon_set_s_canary_avoids_dead_nodes_and_new_ones() {
    let mut web = Web::new(Kind::DaemonSet, &MANUAL);
    web.sim.kubelet.dead.insert("a".to_owned());
    web.sim.advance(120);
    web.image("v2").run(20);
    web.sim.create(node("aa"));
    assert_eq!(web.run(10), "3 v1, 1 v2");
    web.request(Request::PromoteFull).run(30);
    assert!(web.is_complete());
}

#[test]
fn a_daemon_set_s_node_selector_that_fits_no_node_does_not_pass_the_canary() {
    let mut web = Web::new(Kind::DaemonSet, &MANUAL);
    web.edit(|web| web["spec"]["template"]["spec"]["nodeSelector"] = json!({ "no": "node" }));
    assert_eq!(web.run(20), "3 v1");
}

#[test]
fn an_outage_of_all_nodes_does_not_skip_the_steps() {
    let mut web = Web::new(Kind::DaemonSet, &MANUAL);
    web.sim.kubelet.dead.extend(["a", "b", "c"].map(str::to_owned));
    web.sim.advance(120);
    assert_eq!(web.image("v2").run(20), "3 v1");
    assert!(web.status().is_leaving_stable());
}
