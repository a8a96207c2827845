//! The text of `skep status`.

use expect_test::expect;
use serde_json::json;
use skep_api::{
    Certificate, ImagePolicy, Ingress, NetworkPolicy, NodePool, Object, PersistentVolumeClaim, ScanReport,
    ServiceType, well_known::POOL,
};
use skep_observe_metrics::{
    Summary, Window,
    summary::{Backups, ForeignBackup},
};
use skep_test_kit::{at, deployment, namespace, node, pod, service};

use crate::{object, report, state};

#[test]
fn every_line_comes_from_the_state() {
    let ingress = |name, host| {
        object::<Ingress>(
            name,
            json!({ "spec": { "tls": [{ "hosts": ["*.shop.example"] }], "rules": [{ "host": host }] } }),
        )
    };
    let state = state([
        object::<NodePool>(
            "spot",
            json!({ "spec": { "pricePerHour": "1", "onDemandPricePerHour": "1.5" } }),
        ),
        node("c").label(POOL, "spot").object(),
        node("d").label(POOL, "spot").not_ready().object(),
        namespace("shop").label("environment", "prod").object(),
        pod("ready").node("a").cpu("2").memory("16Gi").ready().object(),
        pod("starting").node("a").running().object(),
        pod("done").node("a").cpu("2").succeeded().object(),
        pod("waiting").object(),
        deployment("off", 0).object(),
        deployment("web", 2).object(),
        service("web").of_type(ServiceType::NodePort).object(),
        ingress("covered", "www.shop.example"),
        ingress("bare", "shop.example"),
        object::<NetworkPolicy>("deny", json!({ "spec": { "policyTypes": ["Ingress"] } })),
        object::<Certificate>("web", json!({ "status": { "notAfter": at(30 * 86_400) } })),
    ]);
    let mut window = Window::default();
    window.record(&state, "a", report(&[]), at(0));
    expect![[r#"
        Nodes: 4 (2 spot, 2 other), 1 not ready: d
        Pods: 2 running (1 not ready), 1 pending, 0 failed, 1 succeeded
        Namespaces: 2 (prod: 1, other: 1)

        Resource utilization: 1 of 4 nodes measured
          CPU: 25% of cluster capacity (13% requested)
          Memory: 25% of cluster capacity (25% requested)

        Deployments: 2 (1 unhealthy: default/web)
        Services: 1 (1 NodePort)
        Ingress: 2 (1 without TLS: default/bare)

        Security:
          Image scans: none (1 image without a report)
          Network policies: 1 (default-deny in 1 of 2 namespaces + 0 allow rules)
          Pod security: not enforced
          Image policy: not enforced
          Mutual TLS: off
          Pod traffic between nodes: not encrypted
          Runtime alerts: off
          Secrets: 0 due for rotation
          Certificates: the first expires in 30d: certificate default/web

        Store: not checked
        Cost: 1,460/month (spot savings: 730/month), plus 2 nodes without a price
    "#]]
    .assert_eq(&Summary::of(&state, &window, at(0)).to_string());
}

#[test]
fn nothing_is_claimed_without_grounds() {
    let open = object::<NetworkPolicy>(
        "open",
        json!({ "spec": { "policyTypes": ["Ingress"], "ingress": [{}] } }),
    );
    let summary = Summary::of(&state([open]), &Window::default(), at(0));
    assert_eq!((summary.cpu.used, summary.cost), (None, None));
    assert_eq!(summary.policies.default_deny_namespaces, 0);
}

#[test]
fn scans_pass_only_if_every_image_in_use_has_a_clean_report() {
    let text = |digits: &[&str]| {
        let scanned = |digit: &str, severity| {
            object::<ScanReport>(
                &format!("sha256-{}", digit.repeat(64)),
                json!({ "spec": { "vulnerabilities": [{ "severity": severity }] } }),
            )
        };
        let pods = digits.iter().map(|digit| {
            pod(digit)
                .image(&format!("{digit}:1@sha256:{}", digit.repeat(64)))
                .object()
        });
        Summary::of(
            &state(pods.chain([scanned("a", "High"), scanned("b", "Critical")])),
            &Window::default(),
            at(0),
        )
        .to_string()
    };
    assert!(text(&["a"]).contains("Image scans: All passing (no critical CVEs)\n"));
    assert!(text(&["a", "b"]).contains("Image scans: 1 with critical CVEs: b:1\n"));
    assert!(text(&["a", "c"]).contains("Image scans: 1 passing (no critical CVEs); 1 without a report\n"));
}

#[test]
fn a_protection_counts_where_it_is_enforced() {
    let signed =
        json!({ "namespaceSelector": { "matchLabels": { "skep.io/mtls": "strict" } }, "signatures": {} });
    let state = state([
        namespace("shop").label("skep.io/mtls", "strict").object(),
        object::<ImagePolicy>("warns", json!({ "spec": { "mode": "Warn" } })),
        object::<ImagePolicy>("signed", json!({ "spec": signed })),
    ]);
    let text = Summary::of(&state, &Window::default(), at(0)).to_string();
    for claim in [
        "Image policy: enforced",
        "signatures required",
        "Mutual TLS: strict",
    ] {
        assert!(text.contains(&format!("{claim} in 1 of 2 namespaces")), "{text}");
    }
}

#[test]
fn network_policies_are_called_enforced_only_if_every_node_can() {
    let text = |node: Object| {
        let deny = object::<NetworkPolicy>("deny", json!({ "spec": { "policyTypes": ["Ingress"] } }));
        Summary::of(&state([deny, node]), &Window::default(), at(0)).to_string()
    };
    assert!(text(node("c").object()).contains("Enforced (default-deny + 0 allow rules)"));
    assert!(
        text(node("c").annotation("skep.io/pod-network", "engine").object())
            .contains("NOT enforced on 1 node")
    );
}

#[test]
fn a_claim_is_named_until_its_move_has_ended() {
    let text = |annotations| {
        let claim =
            object::<PersistentVolumeClaim>("data", json!({ "metadata": { "annotations": annotations } }));
        Summary::of(&state([claim]), &Window::default(), at(0)).to_string()
    };
    assert!(!text(json!({})).contains("Claims:"));
    let moving = text(json!({ "skep.io/moving-from": "local/1Gi" }));
    assert!(
        moving.contains("Claims: 1 in an unfinished `skep volume move`: default/data\n"),
        "{moving}"
    );
}

#[test]
fn a_suspended_pod_does_not_count_as_running() {
    let mut stopped = pod("stopped").node("a").running().build();
    stopped.status.conditions = vec![skep_api::Condition::new(
        "Ready",
        skep_api::ConditionStatus::False,
        skep_api::Node::SHUTDOWN,
        "",
    )];
    let state = state([
        Object::from(stopped),
        pod("starting").node("b").running().object(),
    ]);
    let text = Summary::of(&state, &Window::default(), at(0)).to_string();
    assert!(
        text.contains("1 running (1 not ready), 1 stopped by a shutdown, 0 pending"),
        "{text}"
    );
}

#[test]
fn the_pods_of_a_silent_node_are_unknown() {
    let state = state([
        pod("heard").node("a").ready().object(),
        pod("ready").node("b").ready().object(),
        pod("unready").node("b").running().object(),
        pod("waiting").node("b").object(),
    ]);
    let mut summary = Summary::of(&state, &Window::default(), at(0));
    summary.note_silence(&state, "b");
    let text = summary.to_string();
    assert!(
        text.contains("Pods: 1 running, 1 pending, 0 failed, 2 unknown\n"),
        "{text}"
    );
}

#[test]
fn a_schedule_that_waits_names_the_backup_in_its_repository() {
    let backups = Backups {
        schedule: "nightly".to_owned(),
        error: ForeignBackup("monday").error("nightly"),
        suspended: true,
        ..Backups::default()
    };
    assert_eq!(
        backups.to_string(),
        "the last good one of nightly is monday; it WAITS for a restore or a take-over; it is suspended"
    );
}
