//! The findings about data, certificates, webhooks and other objects.

use expect_test::expect;
use serde_json::json;
use skep_api::{
    Application, BackupSchedule, Certificate, ExternalSecret, Object, ObjectKey, PersistentVolumeClaim,
    ValidatingWebhookConfiguration,
};
use skep_observe_metrics::summary::{ForeignBackup, Space};
use skep_observe_verdict::{Attention, Observed, Server, Silence, Status, findings};
use skep_test_kit::{at, config_map, deployment, node};

use crate::{all_heard, ids, judge, lines, object, state, text};

fn schedule(name: &str, seconds: u64, error: &str) -> Object {
    let attempt = json!({"time": at(seconds), "error": error});
    let status = json!({"lastAttempt": attempt, "lastSuccess": attempt});
    object::<BackupSchedule>(name, json!({"spec": {"schedule": "@hourly"}, "status": status}))
}

fn lost_claim() -> Object {
    object::<PersistentVolumeClaim>("data", json!({"status": {"phase": "Lost"}}))
}

#[test]
fn each_finding_has_its_remedy_and_its_code() {
    assert_eq!(
        text([schedule("fresh", 89_000, "")], 90_000),
        "OK: nothing needs attention\n"
    );
    let objects = [
        schedule("failing", 89_000, "no room\nOK: nothing needs attention"),
        schedule("late", 0, ""),
        schedule("ahead", 900_000, ""),
        lost_claim(),
        deployment("web", 2).object(),
    ];
    expect![[r#"
        NEEDS ATTENTION (5)
          BackupSchedule failing: its last attempt has failed: no room OK: nothing needs attention
            -> mend that, then: skep backup now failing
               BackupFailing backupschedule/failing, warning
          BackupSchedule ahead: its last backup is dated 9d in the future, so its age is unknown
            -> check the server's clock, then: skep backup now ahead
               BackupOverdue backupschedule/ahead, warning
          BackupSchedule late: a backup is 24h overdue
            -> see whether the server of spec.server runs
               BackupOverdue backupschedule/late, warning
          claim default/data: its volume is gone
            -> skep backup restore ahead -n default
               ClaimLost persistentvolumeclaim/default/data, critical
          Deployment default/web: 0 of 2 pods are available
            -> skep describe deployments web -n default
               WorkloadDown deployment/default/web, critical
    "#]]
    .assert_eq(&text(objects, 90_000));
}

#[test]
fn a_schedule_that_waits_for_a_restore_says_how_to_go_on() {
    let error = ForeignBackup("20260101-030000.000").error("nightly");
    expect![[r#"
        NEEDS ATTENTION (1)
          BackupSchedule nightly: it waits, as the repository has the good backup 20260101-030000.000, which this copy of the schedule has not made: the cluster was restored, has gone back to an older disk, or is a clone
            -> if its data is not back yet: `skep backup restore nightly -A`; if it is the original, and has the data to save: `skep backup now nightly --take-over`; if it is a new one: give it another spec.repository
               BackupFailing backupschedule/nightly, warning
    "#]]
    .assert_eq(&text([schedule("nightly", 89_000, &error)], 90_000));
}

#[test]
fn a_restore_is_suggested_from_the_newest_good_backup() {
    let schedules =
        [("a", 88_000), ("newest", 89_000), ("z", 88_500)].map(|(name, time)| schedule(name, time, ""));
    let lost = text(schedules.into_iter().chain([lost_claim()]), 90_000);
    assert!(lost.contains("skep backup restore newest -n default"), "{lost}");
}

#[test]
fn disks_and_certificates_need_attention_before_they_fail() {
    let refused = json!([{ "type": "Issuing", "status": "False", "message": "rate limited" }]);
    let certificate = |name, status| object::<Certificate>(name, json!({ "status": status }));
    let state = state([
        certificate("fine", json!({ "notAfter": at(90_000), "renewalTime": at(9000) })),
        certificate(
            "forgotten",
            json!({ "notAfter": at(90_000), "renewalTime": at(0) }),
        ),
        certificate("old", json!({ "notAfter": at(9990) })),
        certificate("stuck", json!({ "notAfter": at(10_060), "conditions": refused })),
    ]);
    let disk = |gibibytes: u64| Space {
        used_bytes: 87 * (gibibytes << 30),
        free_bytes: Some(13 * (gibibytes << 30)),
    };
    let observed = Observed {
        node_disks: [("a".to_owned(), Some(disk(1))), ("b".to_owned(), Some(disk(100)))].into(),
        claims: [(ObjectKey::new("default", "db"), disk(1))].into(),
        certificates: vec![("node a".to_owned(), at(0)), ("node b".to_owned(), at(90_000))],
        ..all_heard(&state)
    };
    expect![[r#"
        MachineCertificateExpired: the certificate of node a has EXPIRED 166m ago
        DiskFilling: node a: its disk is 87% full
        DiskFilling: claim default/db: its volume is 87% full
        CertificateExpired: certificate default/old has EXPIRED 10s ago
        CertificateNotRenewed: certificate default/forgotten expires in 22h, and its renewal is overdue
        CertificateNotRenewed: certificate default/stuck expires in 60s, and is not renewed: rate limited
    "#]]
    .assert_eq(&lines(&findings(&state, &observed, at(10_000))));
}

#[test]
fn a_dropped_child_needs_attention_and_a_suspended_application_does_not() {
    let status = json!({ "conditions": [{ "type": "Synced", "status": "False", "reason": "Suspended" }] });
    let metadata = json!({ "annotations": { Application::DROPPED_BY: "site/root" } });
    let applications = [
        object::<Application>("resting", json!({ "status": status })),
        object::<Application>("left", json!({ "metadata": metadata, "status": status })),
    ];
    assert_eq!(
        ids(&judge(applications, 10)),
        ["ApplicationFailing application/default/left"]
    );
}

#[test]
fn a_schedule_without_its_server_needs_attention_before_its_next_backup() {
    let problem = |server: &str, servers: &[&str]| {
        let spec = json!({ "schedule": "@daily", "repository": "/mnt/backup", "server": server });
        let state = state([object::<BackupSchedule>("nightly", json!({ "spec": spec }))]);
        let member = |name: &&str| Server {
            name: (*name).to_owned(),
            is_reached: true,
            ..Server::default()
        };
        let observed = Observed {
            servers: servers.iter().map(member).collect(),
            is_joinable: true,
            ..all_heard(&state)
        };
        findings(&state, &observed, at(0)).remove(0).problem
    };
    assert!(problem("a", &["b"]).contains("there is no server a"));
    assert!(problem("", &["a", "b"]).contains("which server has its directory"));
    for (server, servers) in [("a", &["a", "b"][..]), ("", &["a"]), ("a", &[])] {
        assert!(problem(server, servers).ends_with("no good backup yet"));
    }
}

#[test]
fn a_stale_secret_and_a_webhook_without_its_service_reach_the_verdict() {
    let failed =
        json!({ "conditions": [{ "type": "Ready", "status": "False", "message": "a path in the vault" }] });
    let webhook = |name: &str, policy: &str| {
        let service = json!({ "namespace": "policy", "name": "gone", "port": 443 });
        json!({ "name": name, "failurePolicy": policy, "clientConfig": { "service": service }, "rules": [{ "resources": ["pods"] }] })
    };
    let configuration =
        |name, webhooks| object::<ValidatingWebhookConfiguration>(name, json!({ "webhooks": webhooks }));
    let objects = [
        object::<ExternalSecret>("db", json!({ "status": failed })),
        configuration(
            "left-over",
            [
                webhook("a.example.com", "Ignore"),
                webhook("b.example.com", "Fail"),
            ]
            .to_vec(),
        ),
        configuration("lenient", [webhook("c.example.com", "Ignore")].to_vec()),
    ];
    expect![[r#"
        WebhookFailing: ValidatingWebhookConfiguration left-over: webhook b.example.com refuses all its requests: service policy/gone does not exist
        WebhookFailing: ValidatingWebhookConfiguration lenient: webhook c.example.com is skipped: service policy/gone does not exist
        SecretStale: ExternalSecret default/db: cannot fill its Secret
    "#]].assert_eq(&lines(&judge(objects, 0)));
}

#[test]
fn a_silence_covers_its_code_and_subject_for_its_time() {
    let silenced = |code: &str, subject: &str, seconds| {
        let silence = Silence {
            code: code.to_owned(),
            subject: subject.to_owned(),
            from: at(1000),
            until: at(2000),
        };
        let key = Silence::config_map();
        let list = config_map(&key.name)
            .namespace(&key.namespace)
            .data(Silence::KEY, &json!([silence]).to_string());
        let objects = [
            list.object(),
            node("c").not_ready().object(),
            node("d").not_ready().object(),
        ];
        let attention = Attention::of(judge(objects, seconds), at(seconds));
        assert_eq!(attention.total + attention.silenced.len(), 2);
        ids(&attention.silenced)
    };
    assert_eq!(silenced("NodeNotReady", "node/c", 1500), ["NodeNotReady node/c"]);
    assert_eq!(silenced("NodeNotReady", "", 1500).len(), 2);
    for (code, seconds) in [("NodeSilent", 1500), ("NodeNotReady", 2000), ("NodeNotReady", 0)] {
        assert!(
            silenced(code, "node/c", seconds).is_empty(),
            "{code} at {seconds}"
        );
    }
}

#[test]
fn the_answers_of_earlier_and_later_servers_are_read() {
    let earlier = json!({ "problem": "node m2 is not ready", "remedy": "boot it" });
    let later = json!({ "code": "Novel", "severity": "notice", "subject": "cluster", "problem": "it rains", "remedy": "wait" });
    let document = json!({ "attention": { "total": 2, "findings": [earlier, later] }, "podsNotReady": 3 });
    let status: Status = serde_json::from_value(document).unwrap();
    assert_eq!(status.summary.pods_not_ready, 3);
    expect![[r#"
        NEEDS ATTENTION (2)
          node m2 is not ready
            -> boot it
          it rains
            -> wait
               Novel cluster, warning
    "#]]
    .assert_eq(&status.attention.unwrap().to_string());
}
