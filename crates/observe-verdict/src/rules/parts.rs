//! The findings in one machine's evidence.

use std::time::Duration;

use skep_api::{Time, duration::human};
use skep_proto::{Fault, Part};

use super::Findings;
use crate::{Code, Sighting, Subject};

pub(super) fn judge(
    findings: &mut Findings,
    subject: &Subject<'_>,
    machine: &str,
    sighting: &Sighting,
    now: Time,
) {
    let role = match subject {
        Subject::Server(_) => "server",
        _ => "node",
    };
    for fault in &sighting.evidence.faults {
        let lasted = Duration::from_millis(fault.for_millis).saturating_add(sighting.age);
        let (code, part, remedy) = explain(fault, machine);
        let problem = match fault.why.as_str() {
            "" => format!(
                "{role} {machine}: {part} has given no sign of work for {}",
                human(lasted)
            ),
            why => format!("{role} {machine}: {part}: {why}"),
        };
        // Whichever server notifies, the finding is the same.
        let subject = match fault.part() {
            Part::Webhook | Part::Receiver => Subject::Cluster,
            _ => subject.clone(),
        };
        let finding = findings.add(code, subject, problem, remedy);
        finding.of_part(&fault.name).began(Some(before(now, lasted)));
    }
}

pub(super) fn before(now: Time, duration: Duration) -> Time {
    let millis = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
    Time::from_millis(now.as_millis().saturating_sub(millis).max(0))
}

/// The code, the part's name in a sentence, and the remedy. A remedy quotes nothing from the evidence: a node writes that.
fn explain(fault: &Fault, machine: &str) -> (Code, String, String) {
    let name = &fault.name;
    let log = format!("read the log on {machine}: journalctl -u skep");
    let replaced = || format!("the agent replaces it; if this lasts, {log}");
    match fault.part() {
        Part::Engine => (
            Code::EngineFailing,
            "the container engine".into(),
            format!("on {machine}, see `systemctl status docker containerd`, and restart the one that hangs"),
        ),
        Part::Shim => (
            Code::ShimFailing,
            format!("the shim {name}"),
            format!("end that process on {machine} with `kill -9`: its pods then start again"),
        ),
        Part::Disk => (
            Code::DiskFailing,
            format!("the disk of {name}"),
            format!(
                "on {machine}, see `df`, `df -i` and `dmesg`; free some space, or back up and replace the disk"
            ),
        ),
        Part::Netd => (Code::DnsFailing, "the pods' DNS (skep netd)".into(), replaced()),
        Part::Proxy => (Code::ProxyFailing, "the proxy for Ingresses".into(), replaced()),
        Part::Routes => (
            Code::RoutesFailing,
            "the pods' network".into(),
            format!("check the uplink of {machine}, and programs that change its routes or firewall"),
        ),
        Part::Peer => (
            Code::PeerUnreachable,
            format!("the path to node {name}"),
            "check the cables, switches and firewalls between the two".into(),
        ),
        Part::PathMtu => (
            Code::PathMtuTooSmall,
            format!("the path to node {name}"),
            "raise the MTU of the ports between the two, or start the nodes with a lower --pod-mtu".into(),
        ),
        Part::Clock => (
            Code::ClockUnset,
            "the clock".into(),
            format!("set the clock of {machine}, or give it a time server"),
        ),
        Part::Log => (
            Code::LogRefusesWrites,
            "its log".into(),
            format!("free some space on {machine}: the server then goes on by itself"),
        ),
        Part::Webhook => (
            Code::WebhookFailing,
            format!("the webhook {name}"),
            "repair it, or delete its configuration".into(),
        ),
        Part::Receiver => (
            Code::ReceiverFailing,
            format!("the receiver {name}"),
            "`skep status notify` lists the receivers, and tests one by its name".into(),
        ),
        Part::Task | Part::Unspecified => (
            Code::TaskFailing,
            format!("`{name}`"),
            format!("delete the pod of a driver or plug-in; for a loop of skep, restart it, and {log}"),
        ),
    }
}
