//! Automatic rollback, and aborts.

use serde_json::json;
use skep_api::{
    Kind,
    rollout::{AUTO_ROLLBACK, MAX_FAILED_PODS, MIN_HEALTHY_TIME, Request, RolloutPhase},
};
use skep_test_kit::deployment;

use super::{Sim, Web, each_kind};

const AUTO: (&str, &str) = (AUTO_ROLLBACK, "true");

#[test]
fn a_bad_image_is_rolled_back_at_once_even_without_a_history() {
    each_kind(&[AUTO], |web| {
        web.spec("revisionHistoryLimit", 0).image("broken");
        web.sim.advance(20);
        assert_eq!(web.run(0), "3 v1");
        assert!(
            web.is_complete()
                && web
                    .rolled_back()
                    .unwrap()
                    .ends_with("ImagePullBackOff: no such image")
        );
        assert_eq!(web.image("v2").run(30), "3 v2");
        assert_eq!(web.rolled_back(), None);
    });
}

#[test]
fn a_readiness_that_never_comes_is_rolled_back_at_the_deadline() {
    each_kind(&[AUTO], |web| {
        web.image("unready").sim.advance(599);
        assert_eq!(web.rolled_back(), None);
        assert_eq!(web.run(10), "3 v1");
        let why = web.rolled_back().unwrap();
        assert!(
            why.starts_with("no progress for 10m") && why.ends_with("runs but is not ready"),
            "{why}"
        );
    });
}

#[test]
fn time_without_a_leader_does_not_count_towards_the_deadline() {
    each_kind(&[AUTO], |web| {
        web.image("unready").sim.advance(10);
        web.sim.outage(3600);
        web.sim.advance(599);
        assert_eq!(web.rolled_back(), None);
        assert_eq!(web.run(10), "3 v1");
    });
}

#[test]
fn a_rollout_that_missed_its_deadline_stays_failed_under_a_new_leader() {
    each_kind(&[(MIN_HEALTHY_TIME, "5s")], |web| {
        web.image("unready").sim.advance(610);
        assert_eq!(web.status().phase, RolloutPhase::Failed);
        web.sim.outage(5);
        web.sim.settle();
        assert_eq!(web.status().phase, RolloutPhase::Failed);
    });
}

#[test]
fn a_version_that_was_not_healthy_for_long_enough_is_no_target() {
    each_kind(&[AUTO], |web| {
        web.spec("revisionHistoryLimit", 0)
            .annotate(MIN_HEALTHY_TIME, "1m");
        assert_eq!(web.image("v2").run(30), "3 v2");
        assert_eq!(web.image("broken").run(30), "3 v1");
    });
}

#[test]
fn the_setting_may_come_with_the_bad_version() {
    each_kind(&[], |web| {
        assert!(web.image("broken").run(5).contains("broken"));
        assert_eq!(web.annotate(AUTO_ROLLBACK, "true").run(10), "3 v1");
    });
}

#[test]
fn tolerated_failures_are_left_to_the_deadline() {
    let mut web = Web::new(Kind::Deployment, &[AUTO, (MAX_FAILED_PODS, "34%")]);
    assert_eq!(
        web.spec("progressDeadlineSeconds", 30).image("broken").run(29),
        "1 broken, 3 v1"
    );
    assert_eq!(web.run(2), "3 v1");
}

#[test]
fn a_first_version_has_nowhere_to_return_to() {
    let mut web = Web {
        sim: Sim::new(),
        kind: Kind::Deployment,
    };
    web.sim
        .create(deployment("web", 2).image("broken").annotation(AUTO.0, AUTO.1));
    assert_eq!(web.run(5), "2 broken");
    assert_eq!(web.status().phase, RolloutPhase::Failed);
    assert_eq!(web.request(Request::Abort).run(5), "2 broken");
    assert_eq!(web.image("v1").run(30), "2 v1");
    assert!(web.is_complete());
}

#[test]
fn a_partition_is_no_lack_of_progress() {
    let mut web = Web::new(Kind::StatefulSet, &[AUTO]);
    web.spec("updateStrategy", json!({ "rollingUpdate": { "partition": 2 } }))
        .image("v2")
        .sim
        .advance(1000);
    assert_eq!(web.run(0), "2 v1, 1 v2");
}

#[test]
fn any_rollout_can_be_aborted_and_requests_without_one_change_nothing() {
    each_kind(&[], |web| {
        web.image("unready").run(5);
        assert_eq!(web.request(Request::Abort).run(10), "3 v1");
        web.image("v2").run(30);
        web.keep_ready(3);
        let before = web.object().meta().clone();
        for request in [Request::Abort, Request::Promote, Request::PromoteFull] {
            assert_eq!(web.request(request).run(5), "3 v2");
            assert!(web.object().meta().is_same_but_for_revision(&before));
        }
    });
}

#[test]
fn settings_are_refused_while_a_server_would_ignore_them() {
    let old = skep_state::State::default();
    let admit = |web: skep_test_kit::DeploymentBuilder| skep_admission::object(&old, &mut web.object());
    assert!(admit(deployment("web", 1)).is_ok());
    let errors = admit(deployment("web", 1).annotation(AUTO.0, AUTO.1)).unwrap_err();
    assert_eq!(errors[0].message, "rollout settings need all servers at format 4");
}
