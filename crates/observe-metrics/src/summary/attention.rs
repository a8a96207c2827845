//! The one answer to "what needs attention?": a list of findings, each with its remedy. Causes come before their effects.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};
use skep_api::{
    Application, BackupSchedule, ClaimPhase, Condition, ConditionStatus, DeliveryState, Exposure, Kind,
    NodeCondition, NodeConditionType, ObjectKey, PersistentVolumeClaim, Pod, Resource, Service,
    TelemetryExport, Time, duration::human, health::Health, node_limits::Limit, rollout,
};
use skep_state::State;

use super::{
    Summary,
    count::{awake_nodes, is_failing},
    shutdown::{is_shut_down, shut_down_node_of},
};

const FINDINGS_MAX: usize = 20;
const PROBLEM_CHARS_MAX: usize = 400;

/// A backup that is due may wait this long for a leader, or for other backups.
const BACKUP_DELAY_MAX: Duration = Duration::from_hours(1);

/// The verdict on a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attention {
    /// The number of findings; 0 if all is well.
    pub total: usize,
    /// The first 20.
    pub findings: Vec<Finding>,
}

/// Something that needs a person.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// One line that begins with its subject.
    pub problem: String,
    /// The next step.
    pub remedy: String,
}

impl Summary {
    /// Sets the verdict, from the state and from what the server has added.
    pub fn judge(&mut self, state: &State, now: Time) {
        let mut attention = Attention::default();
        attention.add_servers(self);
        attention.add_nodes(state);
        state
            .list(None)
            .for_each(|schedule| attention.add_backups(schedule, now));
        state
            .list(None)
            .for_each(|claim| attention.add_claim(state, claim));
        attention.add_workloads(state);
        attention.add_conditions(state);
        self.attention = Some(attention);
    }
}

impl Attention {
    /// Adds a finding. Messages come from pods and other programs too, and must not pass for further lines.
    pub fn add(&mut self, problem: impl fmt::Display, remedy: impl fmt::Display) {
        self.total += 1;
        if self.findings.len() < FINDINGS_MAX {
            let problem = problem
                .to_string()
                .replace(char::is_control, " ")
                .chars()
                .take(PROBLEM_CHARS_MAX)
                .collect();
            self.findings.push(Finding {
                problem,
                remedy: remedy.to_string(),
            });
        }
    }

    fn add_servers(&mut self, summary: &Summary) {
        match &summary.store {
            Some(store) if store.read_millis.is_none() => self.add(
                "the servers have no quorum, so nothing can be changed",
                "start the others; if most are lost for good, stop this one and run `skep server recover`",
            ),
            Some(store) => {
                for name in &store.servers.examples {
                    self.add(
                        format_args!("server {name} is unreachable"),
                        format_args!("start it; if it is lost for good: skep member remove {name}"),
                    );
                }
            }
            None => {}
        }
        if let Some(expiry) = summary
            .next_expiry
            .as_ref()
            .filter(|expiry| expiry.seconds_left < 0)
        {
            self.add(
                format_args!("a certificate has {expiry}"),
                "check the clocks; `skep describe` says why a Certificate is not renewed",
            );
        }
        for incident in &summary.incidents {
            self.add(
                format_args!("controllers: {incident}"),
                "change or delete the object that it names; `skep events -A` has the details",
            );
        }
    }

    fn add_nodes(&mut self, state: &State) {
        for node in awake_nodes(state) {
            let name = &node.metadata.name;
            if node.is_shutting_down() {
                self.add(
                    format_args!("node {name} is shut down"),
                    "boot it, or run `skep agent shutdown --cancel` there; its pods and volumes then come back",
                );
                continue;
            }
            if is_shut_down(node) {
                self.add(
                    format_args!("node {name} is shut down"),
                    format_args!("boot it; if it is gone for good: skep node remove {name}"),
                );
                continue;
            }
            if !node.is_ready() {
                self.add(
                    format_args!("node {name} is not ready"),
                    format_args!(
                        "skep describe node {name}; if it is lost for good: skep node remove {name}"
                    ),
                );
                continue;
            }
            for limit in Limit::unenforced_on(node) {
                if let Some(pod) = state
                    .pods_on(name)
                    .find(|pod| !pod.is_terminal() && limit.is_stated_by(pod))
                {
                    self.add(
                        format_args!(
                            "node {name} does not enforce {}, such as those of pod {}",
                            limit.plural(),
                            pod.key()
                        ),
                        limit.remedy(),
                    );
                }
            }
            for (pressure, resource) in [
                (NodeConditionType::DiskPressure, "disk space"),
                (NodeConditionType::MemoryPressure, "memory"),
            ] {
                if NodeCondition::is_true(&node.status.conditions, pressure) {
                    self.add(
                        format_args!("node {name} is short of {resource}, and evicts pods"),
                        format_args!("free some; skep describe node {name}"),
                    );
                }
            }
        }
    }

    fn add_backups(&mut self, schedule: &BackupSchedule, now: Time) {
        let BackupSchedule {
            metadata,
            spec,
            status,
        } = schedule;
        let name = &metadata.name;
        let last = status.last_attempt.as_ref();
        let due = last.and_then(|last| spec.parsed().ok()?.next(last.time, last.time));
        let (problem, remedy) = if let Some(since) = status.stalled_since {
            (
                format!("its repository has moved no data for {}", human(now.since(since))),
                format!("check {}; to end it: skep backup cancel {name}", spec.repository),
            )
        } else if status.damaged {
            (
                "its repository is damaged, and any backup may be affected".to_owned(),
                "give it a new repository, or repair this one: `restic check --read-data` names the damage"
                    .to_owned(),
            )
        } else if let Some(last) = last.filter(|last| !last.error.is_empty()) {
            (
                format!("its last attempt has failed: {}", last.error),
                format!("mend that, then: skep backup now {name}"),
            )
        } else if status.last_success.is_none() && spec.suspend {
            (
                "it is suspended, and has made no backup".to_owned(),
                format!("remove spec.suspend: skep edit backupschedule {name}"),
            )
        } else if status.last_success.is_none() {
            (
                "it has no good backup yet".to_owned(),
                format!("wait for the first one: skep get backupschedule {name}"),
            )
        } else if let Some(due) = due
            .filter(|due| !spec.suspend && status.progress.is_empty() && now.since(*due) > BACKUP_DELAY_MAX)
        {
            (
                format!("a backup is {} overdue", human(now.since(due))),
                "see whether the server of spec.server runs".to_owned(),
            )
        } else {
            return;
        };
        self.add(format_args!("BackupSchedule {name}: {problem}"), remedy);
    }

    fn add_claim(&mut self, state: &State, claim: &PersistentVolumeClaim) {
        let key = claim.key();
        let ObjectKey { namespace, name } = &key;
        let waiting = Condition::find(&claim.status.conditions, PersistentVolumeClaim::WAITING);
        let message = waiting.map_or("", |condition| &condition.message);
        let restore = format!("skep backup restore SCHEDULE -n {namespace}");
        let (problem, remedy) = match waiting.map(|condition| condition.reason.as_str()) {
            _ if claim.status.phase == ClaimPhase::Lost => ("its volume is gone", restore),
            Some("InUse") => (
                "it is deleted, and its data goes with the pod that still uses it",
                format!("if that is a mistake, save it first: skep volume backup {name} FILE -n {namespace}"),
            ),
            Some("Restoring") => (
                "it waits for its data",
                "let the move or restore end, or repeat that command".to_owned(),
            ),
            Some("NodeLost") => match shut_down_node_of(state, claim) {
                Some(node) => (
                    "its data is on a node that is shut down",
                    format!("bring node {node} back"),
                ),
                None => (message, format!("bring the node back, or: {restore}")),
            },
            Some("VolumeFailed" | "VolumeResizeFailed" | "FailedBinding" | "Degraded") => {
                (message, describe("pvc", &key))
            }
            _ => return,
        };
        self.add(format_args!("claim {key}: {problem}"), remedy);
    }

    fn add_workloads(&mut self, state: &State) {
        for kind in [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet] {
            for object in state
                .objects(kind, None)
                .filter(|object| is_failing(state, object))
            {
                let key = object.key();
                let (available, wanted) = object.availability().unwrap_or_default();
                let rollout = if object.health() == Health::Failed {
                    "its rollout has failed; "
                } else {
                    ""
                };
                let children = || state.owned_by(&object.meta().uid);
                let descendants =
                    children().chain(children().flat_map(|child| state.owned_by(&child.meta().uid)));
                let pod = descendants
                    .filter_map(|one| Pod::from_object(one))
                    .find(|pod| !pod.is_ready() && !pod.metadata.is_deleting());
                let why = pod
                    .map(|pod| format!("; {}: {}", pod.metadata.name, rollout::problem(pod)))
                    .unwrap_or_default();
                let remedy = pod.map_or_else(
                    || describe(kind.plural(), &key),
                    |pod| describe("pod", &pod.key()),
                );
                self.add(
                    format_args!("{kind} {key}: {rollout}{available} of {wanted} pods are available{why}"),
                    remedy,
                );
            }
        }
        for pod in state
            .list::<Pod>(None)
            .filter(|pod| pod.metadata.controller().is_none() && rollout::has_failed(pod))
        {
            self.add(
                format_args!("Pod {}: {}", pod.key(), rollout::problem(pod)),
                describe("pod", &pod.key()),
            );
        }
    }

    fn add_conditions(&mut self, state: &State) {
        for app in state.list::<Application>(None) {
            // A workload that is not ready has its own finding.
            let ready = failing(&app.status.conditions, Application::READY)
                .filter(|ready| !["Progressing", "Empty"].contains(&ready.reason.as_str()));
            let synced = failing(&app.status.conditions, Application::SYNCED).filter(|synced| {
                !["Suspended", "Waiting", "Upgrading", "Absent"].contains(&synced.reason.as_str())
            });
            if let Some(condition) = ready.or(synced) {
                self.add(
                    format_args!("Application {}: {}", app.key(), condition.message),
                    app.command("status").trim_matches('`'),
                );
            }
        }
        for service in state.list::<Service>(None) {
            if let Some(condition) = failing(&service.status.conditions, Exposure::CONDITION) {
                self.add(
                    format_args!("Service {}: {}", service.key(), condition.message),
                    describe("service", &service.key()),
                );
            }
        }
        for export in state.list::<TelemetryExport>(None) {
            let mut deliveries = export.status.deliveries.iter();
            if let Some(delivery) =
                deliveries.find(|one| matches!(one.state, DeliveryState::Refused | DeliveryState::Dropping))
            {
                let name = &export.metadata.name;
                self.add(
                    format_args!("TelemetryExport {name} loses data: {}", delivery.message),
                    format_args!("skep describe telemetryexport {name}"),
                );
            }
        }
    }
}

impl fmt::Display for Attention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.total == 0 {
            return writeln!(f, "OK: nothing needs attention");
        }
        writeln!(f, "NEEDS ATTENTION ({})", self.total)?;
        for Finding { problem, remedy } in &self.findings {
            writeln!(f, "  {problem}\n    -> {remedy}")?;
        }
        match self.total.saturating_sub(self.findings.len()) {
            0 => Ok(()),
            more => writeln!(f, "  and {more} more"),
        }
    }
}

fn failing<'a>(conditions: &'a [Condition], name: &str) -> Option<&'a Condition> {
    Condition::find(conditions, name).filter(|condition| condition.status == ConditionStatus::False)
}

fn describe(kind: &str, key: &ObjectKey) -> String {
    format!("skep describe {kind} {} -n {}", key.name, key.namespace)
}
