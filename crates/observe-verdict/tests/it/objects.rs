//! The findings that `skep status` and the dashboard share.

use expect_test::expect;
use serde_json::json;
use skep_api::{Application, BackupSchedule, Certificate, Pod};
use skep_observe_metrics::{
    Summary, Window,
    summary::{Health, StoreHealth},
};
use skep_test_kit::at;

use crate::{object, report, state};

#[test]
fn disks_certificates_and_tolerance_need_attention_before_they_fail() {
    let refused = json!([{ "type": "Issuing", "status": "False", "message": "rate limited" }]);
    let state = state([
        object::<Certificate>("fine", json!({ "status": { "notAfter": at(9000) } })),
        object::<Certificate>("old", json!({ "status": { "notAfter": at(0) } })),
        object::<Certificate>(
            "stuck",
            json!({ "status": { "notAfter": at(70), "conditions": refused } }),
        ),
    ]);
    let mut window = Window::default();
    for (node, gibibytes) in [("a", 1), ("b", 100)] {
        let mut report = report(&[]);
        report.node.as_mut().unwrap().disk_bytes = Some(87 * (gibibytes << 30));
        report.machine.get_or_insert_default().disk_bytes = 100 * (gibibytes << 30);
        window.record(&state, node, report, at(10));
    }
    let servers = Health::from_iter([("a", true), ("b", true), ("c", false)]);
    let store = StoreHealth {
        voters: servers.clone(),
        servers,
        read_millis: Some(1.0),
    };
    let [of_status, of_dashboard] = [Summary::of, Summary::vitals].map(|summarize| {
        let summary = Summary {
            store: Some(store.clone()),
            ..summarize(&state, &window, at(10))
        };
        String::from_iter(
            summary
                .findings(&state, at(10))
                .into_iter()
                .map(|finding| finding.problem + "\n"),
        )
    });
    assert_eq!(of_status, of_dashboard);
    expect![[r#"
        server c is unreachable, and no further server may fail
        node a: its disk is 87% full
        certificate default/old has EXPIRED 10s ago
        certificate default/stuck expires in 60s, and is not renewed: rate limited
    "#]]
    .assert_eq(&of_status);
}

#[test]
fn a_container_needs_attention_between_its_crashes_until_it_has_outlived_them() {
    let findings = |restarts: i32, code: i32, seconds| {
        let container = json!({
            "name": "db", "ready": true, "restartCount": restarts,
            "state": { "running": { "startedAt": at(100) } },
            "lastState": { "terminated": { "exitCode": code, "startedAt": at(0), "finishedAt": at(60) } },
        });
        let state = state([object::<Pod>(
            "shop",
            json!({ "status": { "containerStatuses": [container] } }),
        )]);
        Summary::default().findings(&state, at(seconds))
    };
    assert_eq!(
        findings(3, 1, 219)[0].problem,
        "Pod default/shop: container db runs again, but keeps crashing: exited with code 1"
    );
    for (restarts, code, seconds) in [(3, 1, 220), (2, 1, 110), (3, 255, 110), (3, 0, 110)] {
        assert_eq!(findings(restarts, code, seconds), []);
    }
}

#[test]
fn a_dropped_child_needs_attention_and_a_suspended_application_does_not() {
    let status = json!({ "conditions": [{ "type": "Synced", "status": "False", "reason": "Suspended" }] });
    let metadata = json!({ "annotations": { Application::DROPPED_BY: "site/root" } });
    let state = state([
        object::<Application>("resting", json!({ "status": status })),
        object::<Application>("left", json!({ "metadata": metadata, "status": status })),
    ]);
    let findings = Summary::of(&state, &Window::default(), at(10)).findings(&state, at(10));
    let is_named = |name| findings.iter().any(|finding| finding.problem.contains(name));
    assert_eq!(["default/resting", "default/left"].map(is_named), [false, true]);
}

#[test]
fn a_schedule_without_its_server_needs_attention_before_its_next_backup() {
    let problem = |server: &str, servers: &[&str]| {
        let spec = json!({ "schedule": "@daily", "repository": "/mnt/backup", "server": server });
        let state = state([object::<BackupSchedule>("nightly", json!({ "spec": spec }))]);
        let summary = Summary {
            server_names: servers.iter().map(ToString::to_string).collect(),
            ..Summary::default()
        };
        summary.findings(&state, at(0)).remove(0).problem
    };
    assert!(problem("a", &["b"]).contains("there is no server a"));
    assert!(problem("", &["a", "b"]).contains("which server has its directory"));
    for (server, servers) in [("a", &["a", "b"][..]), ("", &["a"]), ("a", &[])] {
        assert!(problem(server, servers).ends_with("no good backup yet"));
    }
}
