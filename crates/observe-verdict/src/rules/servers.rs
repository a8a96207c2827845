//! The findings about the servers and their quorum.

use std::collections::BTreeSet;

use skep_api::{Time, duration::human};
use skep_controllers::incidents;
use skep_state::State;

use super::{Findings, parts};
use crate::{Code, EVIDENCE_AGE_MAX, Finding, Observed, Server, Subject, history::before};

pub(super) fn judge(findings: &mut Findings, state: &State, observed: &Observed, now: Time) {
    let first = findings.0.len();
    for server in &observed.servers {
        if let Some(sighting) = server.fresh() {
            parts::judge(
                findings,
                &Subject::Server(&server.name),
                &server.name,
                sighting,
                now,
            );
        }
    }
    // Several servers may have called the same webhook.
    let mut seen = BTreeSet::new();
    let of_parts = findings.0.split_off(first).into_iter();
    findings
        .0
        .extend(of_parts.filter(|finding| seen.insert(Finding::id(finding))));
    if observed.has_quorum {
        members(findings, &observed.servers, now);
    } else {
        no_quorum(findings, observed);
    }
    for (subject, end) in observed.certificates.iter().filter(|(_, end)| *end < now) {
        let problem = format!(
            "the certificate of {subject} has EXPIRED {} ago",
            human(now.since(*end))
        );
        let remedy = "check the clocks; `skep cert status` lists the certificates";
        let finding = findings.add(Code::MachineCertificateExpired, Subject::Cluster, problem, remedy);
        finding.of_part(subject).began(Some(*end));
    }
    for incident in incidents::current(state, now) {
        let remedy = "change or delete the object that it names; `skep events -A` has the details";
        let problem = format!("controllers: {incident}");
        let finding = findings.add(Code::ControllerIncident, Subject::Cluster, problem, remedy);
        finding.of_part(&incident.name());
    }
}

/// `skep server recover` discards the other servers, so it is advised only if too few of them are seen to run.
fn no_quorum(findings: &mut Findings, observed: &Observed) {
    let servers = &observed.servers;
    let silent = servers
        .iter()
        .filter(|server| server.name != observed.server && server.fresh().is_none());
    let silent = Vec::from_iter(silent.map(|server| server.name.as_str()));
    let problem = "the servers have no quorum, so nothing can be changed";
    let (problem, remedy) = if 2 * silent.len() < servers.len() {
        (
            format!("{problem}, although most of them run"),
            "mend the clocks or disks that are named above; else look for a starved processor or a duplicate address",
        )
    } else {
        (
            problem.to_owned(),
            "start the others; if most are lost for good, stop this one and run `skep server recover`",
        )
    };
    findings.add(Code::NoQuorum, Subject::Cluster, problem, remedy);
    // Otherwise the loss of a second server would end the finding about the first.
    for name in silent {
        findings.add(
            Code::ServerUnreachable,
            Subject::Server(name),
            format!("server {name} is unreachable"),
            "start or connect it",
        );
    }
}

fn members(findings: &mut Findings, servers: &[Server], now: Time) {
    let voters = servers.iter().filter(|server| server.votes);
    let helping = voters
        .clone()
        .filter(|server| server.is_reached && server.stalled.is_none());
    let is_critical = helping.count() <= voters.count() / 2 + 1;
    for server in servers {
        let name = &server.name;
        let subject = Subject::Server(name);
        let tolerance = if server.votes && is_critical {
            ", and no further server may fail"
        } else {
            ""
        };
        if let Some(stalled) = server.stalled {
            let problem = format!(
                "server {name} answers, but has stored nothing for {}{tolerance}",
                human(stalled)
            );
            let remedy =
                format!("check its disk, and read its log; to replace it: skep member remove {name}");
            let finding = findings.add(Code::ServerStalled, subject, problem, remedy);
            finding.began(Some(before(now, stalled)));
        } else if !server.is_reached {
            let remedy = match server.fresh() {
                Some(_) => "it has run within the last 30 s: if it still does, check its clock, disk, load and address".to_owned(),
                None => format!("start it; if it is lost for good: skep member remove {name}"),
            };
            let problem = format!("server {name} is unreachable{tolerance}");
            findings.add(Code::ServerUnreachable, subject, problem, remedy);
        } else if let Some(age) = server.fresh().and_then(|sighting| sighting.evidence_age)
            && age > EVIDENCE_AGE_MAX
        {
            let problem = format!(
                "server {name} answers, but has sent no evidence for {}",
                human(age)
            );
            let remedy = "check the link between it and the answering server; else restart it";
            findings.add(Code::TaskFailing, subject, problem, remedy);
        }
    }
}
