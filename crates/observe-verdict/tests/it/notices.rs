//! Who hears of which finding, and when.

use std::{collections::BTreeSet, time::Duration};

use expect_test::expect;
use skep_api::{Kind, ObjectKey};
use skep_observe_verdict::{
    Code, Finding, History, Subject,
    notify::{Channel, Line, Notice, Notified, speaker},
};
use skep_test_kit::at;

fn finding(code: Code, name: &str) -> Finding {
    let subject = Subject::Object(Kind::Node, ObjectKey::cluster(name));
    Finding::new(code, subject, format!("node {name} has a problem"), "mend it")
}

/// A server that has been up for a while, and judges every 5 s.
struct Server {
    seconds: u64,
    history: History,
    notified: Notified,
    /// The receivers whose link is up.
    reached: Vec<&'static str>,
}

impl Server {
    fn new() -> Self {
        Self {
            seconds: 100,
            history: History::default(),
            notified: Notified::default(),
            reached: vec!["office", "phone"],
        }
    }

    /// The titles that arrive at `phone` while these findings last.
    fn pass(&mut self, seconds: u64, findings: &[Finding]) -> Vec<String> {
        let mut titles = Vec::new();
        for _ in 0..seconds / 5 {
            self.seconds += 5;
            let (uptime, now) = (Duration::from_secs(self.seconds), at(self.seconds));
            let mut findings = findings.to_vec();
            self.history.record(&mut findings, uptime, now);
            self.notified
                .follow(&findings, &self.history, &["office", "phone"].into(), uptime, now);
            for receiver in &self.reached {
                let notice = self.notified.notice(receiver, "shop");
                self.notified.delivered(receiver, &notice);
                titles.extend((*receiver == "phone" && notice.has_news()).then(|| notice.title()));
            }
        }
        titles
    }
}

const NOTHING: [&str; 0] = [];

#[test]
fn a_finding_that_lasts_is_told_once_and_so_is_its_end() {
    let mut server = Server::new();
    let lost = [finding(Code::NodeSilent, "m2")];
    assert_eq!(server.pass(20, &lost), NOTHING);
    assert_eq!(server.pass(3600, &lost), ["shop: NodeSilent node/m2"]);
    assert_eq!(server.pass(3600, &[]), ["shop: OK again"]);
    let serial = server.notified.serial();
    server.pass(60, &[]);
    assert_eq!(server.notified.serial(), serial, "an idle server writes nothing");
}

#[test]
fn a_short_fault_and_a_rollout_are_told_to_nobody() {
    let mut server = Server::new();
    assert_eq!(server.pass(20, &[finding(Code::NoQuorum, "m1")]), NOTHING);
    assert_eq!(
        server.pass(290, &[finding(Code::WorkloadDegraded, "web")]),
        NOTHING
    );
    assert_eq!(server.pass(600, &[]), NOTHING);
}

#[test]
fn a_fault_that_flaps_is_one_finding() {
    let mut server = Server::new();
    let mut titles = Vec::new();
    for _ in 0..20 {
        titles.extend(server.pass(10, &[finding(Code::PeerUnreachable, "m2")]));
        titles.extend(server.pass(20, &[]));
    }
    assert_eq!(titles, ["shop: PeerUnreachable node/m2"]);
}

#[test]
fn what_has_happened_while_a_link_was_down_arrives_afterwards() {
    let mut server = Server::new();
    server.reached = vec!["office"];
    server.pass(600, &[finding(Code::DiskFailing, "m1")]);
    let mut effect = finding(Code::WorkloadDown, "web");
    effect.caused_by = finding(Code::NodeSilent, "m2").id();
    server.pass(
        600,
        &[
            finding(Code::NodeSilent, "m2"),
            finding(Code::BackupFailing, "nightly"),
            effect,
        ],
    );
    assert!(!server.notified.notice("office", "shop").has_news());
    expect![[r#"
        critical: node m2 has a problem
          -> mend it
          also: node web has a problem
        warning: node nightly has a problem
          -> mend it
        ended after 10m: node m1 has a problem
    "#]]
    .assert_eq(&server.notified.notice("phone", "shop").text());
}

#[test]
fn a_server_that_restarts_or_takes_over_repeats_nothing_and_ends_nothing_early() {
    let mut first = Server::new();
    let lost = [finding(Code::NodeSilent, "m2")];
    first.pass(60, &lost);
    let mut second = Server {
        seconds: 0,
        notified: serde_json::from_str(&serde_json::to_string(&first.notified).unwrap()).unwrap(),
        ..Server::new()
    };
    assert_eq!(second.pass(20, &[]), NOTHING);
    assert_eq!(second.pass(600, &lost), NOTHING);
    assert_eq!(second.pass(60, &[]), ["shop: OK again"]);
}

#[test]
fn a_silenced_finding_is_told_to_nobody_until_its_silence_ends() {
    let mut server = Server::new();
    let lost = [finding(Code::NodeSilent, "m2")];
    let mut silenced = lost.clone();
    silenced[0].silenced_until = Some(at(99_999));
    assert_eq!(server.pass(600, &silenced), NOTHING);
    assert_eq!(server.pass(5, &lost).len(), 1);
    assert_eq!(server.pass(600, &silenced), NOTHING);
    assert_eq!(server.notified.notice("newcomer", "shop"), Notice::new("shop"));
    assert_eq!(server.pass(600, &lost), ["shop: NodeSilent node/m2"]);
}

#[test]
fn many_broken_workloads_do_not_hide_a_lost_machine() {
    let mut server = Server::new();
    let mut findings =
        Vec::from_iter((0..1000).map(|number| finding(Code::WorkloadDown, &number.to_string())));
    assert_eq!(
        server.pass(60, &findings),
        ["shop: WorkloadDown node/0, and 99 more"]
    );
    findings.insert(0, finding(Code::NodeSilent, "m2"));
    assert_eq!(server.pass(60, &findings), ["shop: NodeSilent node/m2"]);
}

#[test]
fn the_leader_speaks_and_without_one_the_first_server_that_is_heard() {
    let heard = BTreeSet::from(["b", "c"]);
    assert_eq!(
        [Some("c"), Some("a"), None].map(|leader| speaker(&heard, leader).unwrap()),
        ["c", "b", "b"]
    );
}

#[test]
fn a_heartbeat_needs_a_verdict_that_is_ok_but_for_heartbeats() {
    let failing = |receiver| Finding::new(Code::ReceiverFailing, Subject::Receiver(receiver), "", "");
    let mut line = Line::default();
    let is_due = |line: &Line, findings: &[Finding], seconds| {
        line.is_due(
            Channel::Heartbeat,
            &Notice::default(),
            findings,
            &["alive"],
            Duration::from_secs(seconds),
        )
    };
    assert!(
        !is_due(&line, &[], 59),
        "a server that keeps restarting proves nothing"
    );
    assert!(is_due(&line, &[], 60) && is_due(&line, &[failing("alive")], 60));
    assert!(
        !is_due(&line, &[failing("phone")], 60)
            && !is_due(&line, &[finding(Code::WorkloadStarting, "web")], 60)
    );
    line.attempted(Ok(()), Duration::from_secs(60));
    assert_eq!(
        [119, 120].map(|seconds| is_due(&line, &[], seconds)),
        [false, true]
    );
    for seconds in [120, 125, 130] {
        assert!(is_due(&line, &[], seconds) && line.failure().is_none());
        line.attempted(Err("refused".to_owned()), Duration::from_secs(seconds));
    }
    assert_eq!(line.failure(), Some("refused"));
    assert_eq!(
        [159, 160].map(|seconds| is_due(&line, &[], seconds)),
        [false, true]
    );
}
