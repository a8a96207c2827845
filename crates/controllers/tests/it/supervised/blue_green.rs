//! Blue/green: where the traffic of Services goes.

use expect_test::expect;
use skep_api::{
    EndpointSlice, Kind, Pod,
    rollout::{AUTO_ROLLBACK, BLUE_GREEN, Request},
};
use skep_test_kit::service;

use super::{Web, by_image};

const GATED: &str = "{previewService: preview, before: [{pause: manual}], after: [{pause: manual}]}";

fn web(settings: &str) -> Web {
    let mut web = Web::new(
        Kind::Deployment,
        &[(BLUE_GREEN, settings), (AUTO_ROLLBACK, "true")],
    );
    for name in ["web", "preview"] {
        let mut service = service("web").build();
        service.metadata.name = name.to_owned();
        web.sim.create(service);
    }
    web.keep_ready(3);
    web
}

fn served(web: &Web, service: &str) -> String {
    let slices = web
        .sim
        .state
        .list::<EndpointSlice>(None)
        .filter(|slice| slice.service() == Some(service));
    let ready = slices
        .flat_map(|slice| &slice.endpoints)
        .filter(|endpoint| endpoint.conditions.is_ready());
    let pods: Vec<Pod> = ready
        .map(|endpoint| web.sim.get(&endpoint.target_ref.as_ref().unwrap().name))
        .collect();
    by_image(pods.iter())
}

/// Each combination of pods and traffic in the next seconds.
fn stages(web: &mut Web, secs: u64) -> String {
    let mut stages: Vec<_> = (0..secs)
        .map(|_| format!("{} -> {}", web.run(1), served(web, "web")))
        .collect();
    stages.dedup();
    stages.join(" | ")
}

#[test]
fn the_old_pods_stay_for_a_while_after_the_switch() {
    expect![[r#"
        1s: 3 v1, 3 v2 | Progressing step 1 of 3 (pods: 100%): 0 of 3 new pods are healthy
        12s: 3 v1, 3 v2 | Paused step 3 of 3 (pause: 30s): waiting until 2026-01-01T00:01:12Z
        42s: 3 v2 | Complete
    "#]]
    .assert_eq(&web("true").image("v2").follow(60));
}

#[test]
fn a_service_has_all_pods_of_one_version_also_after_a_full_promotion() {
    let expected = "3 v1, 3 v2 -> 3 v1 | 3 v1, 3 v2 -> 3 v2 | 3 v2 -> 3 v2";
    assert_eq!(stages(web("true").image("v2"), 60), expected);
    assert_eq!(
        stages(web(GATED).image("v2").request(Request::PromoteFull), 60),
        expected
    );
}

#[test]
fn the_preview_leads_to_the_new_pods_and_an_abort_moves_back() {
    let mut web = web(GATED);
    assert_eq!(stages(web.image("v2"), 20), "3 v1, 3 v2 -> 3 v1");
    assert_eq!(served(&web, "preview"), "3 v2");
    assert_eq!(stages(web.request(Request::Promote), 5), "3 v1, 3 v2 -> 3 v2");
    assert_eq!(stages(web.request(Request::Abort), 5), "3 v1 -> 3 v1");
    assert_eq!(web.status().serving_revision, "");
}

#[test]
fn pausing_scaling_and_newer_versions_leave_the_traffic_with_the_stable_one() {
    let mut web = web(GATED);
    web.image("v2").run(20);
    web.spec("paused", true).spec("replicas", 4).run(5);
    assert_eq!(stages(web.image("v3"), 5), "4 v1, 4 v2 -> 4 v1");
    assert_eq!(stages(web.spec("paused", false), 20), "4 v1, 4 v3 -> 4 v1");
    assert_eq!(stages(web.image("broken"), 5), "4 v1 -> 4 v1");
}

#[test]
fn the_promoted_version_keeps_the_traffic_when_template_or_steps_change_after_the_switch() {
    let mut web = web("{before: [{pause: manual}], keepOld: 10m}");
    web.image("v2").run(20);
    assert_eq!(stages(web.request(Request::Promote), 5), "3 v1, 3 v2 -> 3 v2");
    web.annotate(BLUE_GREEN, "{before: [{pause: manual}], keepOld: 20m}");
    assert_eq!(stages(&mut web, 5), "3 v1, 3 v2 -> 3 v2");
    web.image("v3").run(1);
    assert_eq!(served(&web, "web"), "3 v2");
    web.run(20);
    assert_eq!(stages(&mut web, 5), "3 v2, 3 v3 -> 3 v2");
    assert_eq!(stages(web.request(Request::Abort), 5), "3 v2 -> 3 v2");
}
