//! The findings about backups, claims and certificates.

use std::time::Duration;

use skep_api::{
    BackupSchedule, Certificate, ClaimPhase, Condition, Kind, Node, ObjectKey, PersistentVolumeClaim,
    Resource, Time, duration::human,
};
use skep_observe_metrics::summary::ForeignBackup;
use skep_state::State;

use super::{Findings, describe, failing, nodes::is_shut_down};
use crate::{Code, Observed, Subject};

/// A backup or a renewal that is due may wait this long for a leader, or for others.
const DELAY_MAX: Duration = Duration::from_hours(1);

/// The clocks of two servers may differ by this much.
const AHEAD_MAX: Duration = Duration::from_mins(5);

pub(super) fn judge(findings: &mut Findings, state: &State, observed: &Observed, now: Time) {
    let servers = observed.servers.iter().filter(|_| observed.is_joinable);
    let servers = Vec::from_iter(servers.map(|server| server.name.as_str()));
    for schedule in state.list::<BackupSchedule>(None) {
        let problem = broken_backups(schedule, &servers, now).or_else(|| missing_backups(schedule, now));
        if let Some((code, problem, remedy)) = problem {
            let problem = format!("BackupSchedule {}: {problem}", schedule.metadata.name);
            findings
                .add(code, schedule, problem, remedy)
                .began(schedule.status.stalled_since);
        }
    }
    for (key, space) in &observed.claims {
        if let Some(percent) = space.full_percent() {
            let ObjectKey { namespace, name } = key;
            findings.add(
                Code::DiskFilling,
                Subject::Object(Kind::PersistentVolumeClaim, key.clone()),
                format!("claim {key}: its volume is {percent}% full"),
                format!("delete files, or raise spec.resources.requests.storage: skep edit pvc {name} -n {namespace}"),
            );
        }
    }
    state.list(None).for_each(|one| claim(findings, state, one));
    state.list(None).for_each(|one| certificate(findings, one, now));
}

fn broken_backups(schedule: &BackupSchedule, servers: &[&str], now: Time) -> Option<(Code, String, String)> {
    let BackupSchedule {
        metadata,
        spec,
        status,
    } = schedule;
    let name = &metadata.name;
    if let Some(since) = status.stalled_since {
        return Some((
            Code::BackupFailing,
            format!("its repository has moved no data for {}", human(now.since(since))),
            format!("check {}; to end it: skep backup cancel {name}", spec.repository),
        ));
    }
    if status.damaged {
        return Some((
            Code::BackupDamaged,
            "its repository is damaged, and any backup may be affected".to_owned(),
            "give it a new repository, or repair this one: `restic check --read-data` names the damage"
                .to_owned(),
        ));
    }
    if let Some(problem) = server_problem(schedule, servers).filter(|_| !spec.suspend) {
        let remedy = format!(
            "name one of {} in spec.server: skep edit backupschedule {name}",
            servers.join(", ")
        );
        return Some((Code::BackupFailing, problem, remedy));
    }
    let failed = status
        .last_attempt
        .as_ref()
        .filter(|last| !last.error.is_empty())?;
    if let Some(foreign) = ForeignBackup::in_error(&failed.error) {
        let problem = format!("it waits, as {}", foreign.problem());
        return Some((Code::BackupFailing, problem, ForeignBackup::remedy(name)));
    }
    Some((
        Code::BackupFailing,
        format!("its last attempt has failed: {}", failed.error),
        format!("mend that, then: skep backup now {name}"),
    ))
}

fn missing_backups(schedule: &BackupSchedule, now: Time) -> Option<(Code, String, String)> {
    let BackupSchedule {
        metadata,
        spec,
        status,
    } = schedule;
    let name = &metadata.name;
    if status.last_success.is_none() {
        let (problem, remedy) = if spec.suspend {
            (
                "it is suspended, and has made no backup",
                "remove spec.suspend: skep edit",
            )
        } else {
            ("it has no good backup yet", "wait for the first one: skep get")
        };
        return Some((
            Code::BackupMissing,
            problem.to_owned(),
            format!("{remedy} backupschedule {name}"),
        ));
    }
    let last = status.last_attempt.as_ref()?.time;
    if last.since(now) > AHEAD_MAX {
        return Some((
            Code::BackupOverdue,
            format!(
                "its last backup is dated {} in the future, so its age is unknown",
                human(last.since(now))
            ),
            format!("check the server's clock, then: skep backup now {name}"),
        ));
    }
    let overdue = now.since(spec.parsed().ok()?.next(last, last)?);
    (!spec.suspend && status.progress.is_empty() && overdue > DELAY_MAX).then(|| {
        (
            Code::BackupOverdue,
            format!("a backup is {} overdue", human(overdue)),
            "see whether the server of spec.server runs".to_owned(),
        )
    })
}

/// Why the next backup will fail, after servers have come or gone.
fn server_problem(schedule: &BackupSchedule, servers: &[&str]) -> Option<String> {
    let server = schedule.spec.server.as_str();
    if server.is_empty() {
        let is_ambiguous = schedule.spec.has_directory() && servers.len() > 1;
        return is_ambiguous.then(|| "it does not say which server has its directory".into());
    }
    (!servers.is_empty() && !servers.contains(&server))
        .then(|| format!("there is no server {server} to make its backups"))
}

fn claim(findings: &mut Findings, state: &State, claim: &PersistentVolumeClaim) {
    let key = claim.key();
    let ObjectKey { namespace, name } = &key;
    let waiting = Condition::find(&claim.status.conditions, PersistentVolumeClaim::WAITING);
    let message = waiting.map_or("", |condition| &condition.message);
    let node = state
        .volume_of(claim)
        .and_then(|volume| volume.manager())
        .unwrap_or_default();
    let is_off = || {
        state
            .get::<Node>(&ObjectKey::cluster(node))
            .is_some_and(is_shut_down)
    };
    let restore = || {
        format!(
            "skep backup restore {} -n {namespace}",
            newest_schedule(state, claim)
        )
    };
    let (code, problem, remedy) = match waiting.map(|condition| condition.reason.as_str()) {
        _ if claim.status.phase == ClaimPhase::Lost => (Code::ClaimLost, "its volume is gone", restore()),
        Some("InUse") => (
            Code::ClaimFailing,
            "it is deleted, and its data goes with the pod that still uses it",
            format!("if that is a mistake, save it first: skep volume backup {name} FILE -n {namespace}"),
        ),
        Some("Restoring") => (
            Code::ClaimFailing,
            "it waits for its data",
            "let the move or restore end, or repeat that command".to_owned(),
        ),
        Some("NodeLost") if is_off() => (
            Code::ClaimLost,
            "its data is on a node that is shut down",
            format!("bring node {node} back"),
        ),
        Some("NodeLost") => (
            Code::ClaimLost,
            message,
            format!("bring the node back, or: {}", restore()),
        ),
        Some("VolumeFailed" | "VolumeResizeFailed" | "FailedBinding" | "Degraded") => {
            (Code::ClaimFailing, message, describe("pvc", &key))
        }
        _ => return,
    };
    let finding = findings.add(code, claim, format!("claim {key}: {problem}"), remedy);
    finding
        .on(node)
        .began(waiting.and_then(|condition| condition.last_transition_time));
}

fn newest_schedule<'a>(state: &'a State, claim: &PersistentVolumeClaim) -> &'a str {
    let covering = state
        .list::<BackupSchedule>(None)
        .filter(|one| one.spec.covers(claim));
    let good =
        covering.filter_map(|one| Some((one.status.last_success.as_ref()?.time, one.metadata.name.as_str())));
    good.max().map_or("SCHEDULE", |(_, newest)| newest)
}

fn certificate(findings: &mut Findings, certificate: &Certificate, now: Time) {
    let status = &certificate.status;
    let failure = failing(&status.conditions, "Issuing");
    let overdue = status.renewal_time.filter(|due| now.since(*due) > DELAY_MAX);
    let (code, problem) = match (status.not_after, failure) {
        (Some(end), _) if end < now => (
            Code::CertificateExpired,
            format!("has EXPIRED {} ago", human(now.since(end))),
        ),
        (Some(end), Some(why)) => (
            Code::CertificateNotRenewed,
            format!(
                "expires in {}, and is not renewed: {}",
                human(end.since(now)),
                why.message
            ),
        ),
        (None, Some(why)) => (
            Code::CertificateNotRenewed,
            format!("is not issued: {}", why.message),
        ),
        (Some(end), None) if overdue.is_some() => (
            Code::CertificateNotRenewed,
            format!("expires in {}, and its renewal is overdue", human(end.since(now))),
        ),
        (_, None) => return,
    };
    let key = certificate.key();
    let finding = findings.add(
        code,
        certificate,
        format!("certificate {key} {problem}"),
        describe("certificate", &key),
    );
    finding.began(failure.and_then(|why| why.last_transition_time).or(overdue));
}
