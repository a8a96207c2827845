//! The findings in one machine's evidence.

use std::time::Duration;

use skep_api::{Kind, ObjectKey, Time, duration::human};
use skep_proto::{Fault, Part};

use super::Findings;
use crate::{Code, Sighting, Subject, history::before};

pub(super) fn judge(
    findings: &mut Findings,
    subject: &Subject<'_>,
    machine: &str,
    sighting: &Sighting,
    now: Time,
) {
    let is_server = matches!(subject, Subject::Server(_));
    let (owner, machine) = match machine {
        "" => ("the server".to_owned(), "its machine"),
        name if is_server => (format!("server {name}"), name),
        name => (format!("node {name}"), name),
    };
    for fault in &sighting.evidence.faults {
        let Fault { name, why, .. } = fault;
        let lasted = Duration::from_millis(fault.for_millis).saturating_add(sighting.age);
        // Whichever server has called, the finding about a receiver or a webhook is the same.
        let finding = match fault.part() {
            Part::Receiver if is_server => {
                let remedy = format!("mend it, and send a test: skep status notify {name}");
                findings.add(
                    Code::ReceiverFailing,
                    Subject::Receiver(name),
                    format!("the receiver {name}: {why}"),
                    remedy,
                )
            }
            Part::Webhook if is_server => {
                let problem = format!("the webhook {name}: {why}");
                let remedy = "repair it, or delete its configuration";
                findings
                    .add(Code::WebhookFailing, Subject::Cluster, problem, remedy)
                    .of_part(name)
            }
            Part::NodeCopy if is_server => {
                let remedy = format!(
                    "if it is the original, with the data to go on with: skep node accept {name}; if it is a new one: stop skep there, run `skep reset`, and join under another name"
                );
                findings.add(
                    Code::NodeCopied,
                    node(name),
                    format!("node {name}: {why}"),
                    remedy,
                )
            }
            Part::State if is_server => {
                let remedy = "restore a later snapshot, or go on with this state: skep node accept --all";
                findings.add(
                    Code::StateOutdated,
                    node(name),
                    format!("node {name}: {why}"),
                    remedy,
                )
            }
            _ => {
                let (code, part, remedy) = explain(fault, machine);
                let problem = match why.as_str() {
                    "" => format!("{owner}: {part} has given no sign of work for {}", human(lasted)),
                    why => format!("{owner}: {part}: {why}"),
                };
                findings.add(code, subject.clone(), problem, remedy).of_part(name)
            }
        };
        finding.began(Some(before(now, lasted)));
    }
}

fn node(name: &str) -> Subject<'static> {
    Subject::Object(Kind::Node, ObjectKey::cluster(name))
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
        Part::Place => (
            Code::DataMisplaced,
            format!("the path {name}"),
            format!(
                "mount the right disk; or, to go on with what is there, run `skep agent accept PATH` on {machine}, and restart its pods"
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
            "raise the MTU of the ports between the two; or find the size that passes, and give it to the nodes' interfaces: ip link set DEVICE mtu 1400".into(),
        ),
        Part::NameServers => (
            Code::NameServersFailing,
            "names outside the cluster".into(),
            format!("check those name servers, and the way from {machine} to them"),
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
        Part::Task | Part::Webhook | Part::Receiver | Part::NodeCopy | Part::State | Part::Unspecified => (
            Code::TaskFailing,
            format!("`{name}`"),
            format!("delete the pod of a driver or plug-in; for a loop of skep, restart it, and {log}"),
        ),
    }
}
