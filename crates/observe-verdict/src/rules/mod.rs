//! The one answer to "what needs attention?": a list of findings, each with its remedy. Causes come before their effects.

mod workloads;

use std::{fmt, time::Duration};

use skep_api::{
    Application, BackupSchedule, Certificate, ClaimPhase, Condition, ConditionStatus, DeliveryState,
    Exposure, NodeCondition, NodeConditionType, ObjectKey, PersistentVolumeClaim, Resource, Service,
    TelemetryExport, Time, custom::CLUSTER_POLICIES_SINCE, duration::human, node_limits::Limit,
};
use skep_net_plan::policy::ClusterPolicy;
use skep_state::State;

use super::{
    Finding, FullDisk, Summary,
    count::awake_nodes,
    shutdown::{is_shut_down, shut_down_node_of},
};

/// A backup that is due may wait this long for a leader, or for other backups.
const BACKUP_DELAY_MAX: Duration = Duration::from_hours(1);

struct Findings(Vec<Finding>);

impl Summary {
    /// Sets the verdict, from the state and from what the server has added.
    pub fn judge(&mut self, state: &State, now: Time) {
        self.attention = Some(self.findings(state, now).into_iter().collect());
    }

    /// All findings. They need no more than [`Summary::vitals`], and what the server has added.
    pub fn findings(&self, state: &State, now: Time) -> Vec<Finding> {
        let mut findings = Findings(Vec::new());
        findings.add_servers(self);
        findings.add_nodes(state);
        findings.add_ignored_policy(state);
        findings.0.extend(self.full_disks.iter().map(FullDisk::finding));
        state
            .list(None)
            .for_each(|schedule| findings.add_backups(schedule, &self.server_names, now));
        state
            .list(None)
            .for_each(|claim| findings.add_claim(state, claim));
        state
            .list(None)
            .for_each(|certificate| findings.add_certificate(certificate, now));
        findings.0.extend_from_slice(&self.route_findings);
        state.list(None).for_each(|pod| findings.add_devices(pod));
        findings.add_workloads(state, now);
        findings.add_conditions(state);
        findings.0
    }
}

impl Findings {
    fn add(&mut self, problem: impl fmt::Display, remedy: impl fmt::Display) {
        self.0.push(Finding::new(None, problem, remedy));
    }

    fn about<K: Resource>(&mut self, object: &K, problem: impl fmt::Display, remedy: impl fmt::Display) {
        self.0
            .push(Finding::new(Some((K::KIND, object.key())), problem, remedy));
    }

    fn add_servers(&mut self, summary: &Summary) {
        match &summary.store {
            Some(store) if store.read_millis.is_none() => self.add(
                "the servers have no quorum, so nothing can be changed",
                "start the others; if most are lost for good, stop this one and run `skep server recover`",
            ),
            Some(store) => {
                let is_critical = store.voters.failing > 0 && store.spare() == Some(0);
                let tolerance = if is_critical {
                    ", and no further server may fail"
                } else {
                    ""
                };
                for name in &store.servers.examples {
                    self.add(
                        format_args!("server {name} is unreachable{tolerance}"),
                        format_args!("start it; if it is lost for good: skep member remove {name}"),
                    );
                }
            }
            None => {}
        }
        if let Some(expiry) = summary
            .next_expiry
            .as_ref()
            .filter(|expiry| expiry.seconds_left < 0 && !expiry.is_of_object())
        {
            self.add(
                format_args!("a certificate has {expiry}"),
                "check the clocks; `skep cert status` lists the certificates",
            );
        }
        for incident in &summary.incidents {
            self.add(
                format_args!("controllers: {incident}"),
                "change or delete the object that it names; `skep events -A` has the details",
            );
        }
    }

    /// Admission refuses a policy while such an agent is known, but one may be rolled back, or join, later.
    fn add_ignored_policy(&mut self, state: &State) {
        let Some(policy) = state.objects(ClusterPolicy::kind(), None).next() else {
            return;
        };
        for node in awake_nodes(state) {
            if node
                .older_agent_format()
                .is_some_and(|format| format < CLUSTER_POLICIES_SINCE)
            {
                self.about(
                    node,
                    format_args!(
                        "node {} does not enforce ClusterNetworkPolicy {}",
                        node.metadata.name,
                        policy.meta().name
                    ),
                    "upgrade skep there, or drain it",
                );
            }
        }
    }

    fn add_nodes(&mut self, state: &State) {
        for node in awake_nodes(state) {
            let name = &node.metadata.name;
            if node.is_shutting_down() {
                self.about(
                    node,
                    format_args!("node {name} is shut down"),
                    "boot it, or run `skep agent shutdown --cancel` there; its pods and volumes then come back",
                );
                continue;
            }
            if is_shut_down(node) {
                self.about(
                    node,
                    format_args!("node {name} is shut down"),
                    format_args!("boot it; if it is gone for good: skep node remove {name}"),
                );
                continue;
            }
            if !node.is_ready() {
                self.about(
                    node,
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
                    self.about(
                        node,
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
                    self.about(
                        node,
                        format_args!("node {name} is short of {resource}, and evicts pods"),
                        format_args!("free some; skep describe node {name}"),
                    );
                }
            }
        }
    }

    fn add_backups(&mut self, schedule: &BackupSchedule, servers: &[String], now: Time) {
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
        } else if !spec.suspend
            && let Some(problem) = server_problem(schedule, servers)
        {
            (
                problem,
                format!(
                    "name one of {} in spec.server: skep edit backupschedule {name}",
                    servers.join(", ")
                ),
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
        self.about(schedule, format_args!("BackupSchedule {name}: {problem}"), remedy);
    }

    fn add_claim(&mut self, state: &State, claim: &PersistentVolumeClaim) {
        let key = claim.key();
        let ObjectKey { namespace, name } = &key;
        let waiting = Condition::find(&claim.status.conditions, PersistentVolumeClaim::WAITING);
        let message = waiting.map_or("", |condition| &condition.message);
        let schedule = state
            .list::<BackupSchedule>(None)
            .filter(|one| one.spec.covers(claim))
            .filter_map(|one| Some((one.status.last_success.as_ref()?.time, one.metadata.name.as_str())))
            .max()
            .map_or("SCHEDULE", |(_, newest)| newest);
        let restore = format!("skep backup restore {schedule} -n {namespace}");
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
        self.about(claim, format_args!("claim {key}: {problem}"), remedy);
    }

    fn add_certificate(&mut self, certificate: &Certificate, now: Time) {
        let status = &certificate.status;
        let problem = match (status.not_after, failing(&status.conditions, "Issuing")) {
            (Some(end), _) if end < now => format!("has EXPIRED {} ago", human(now.since(end))),
            (Some(end), Some(why)) => format!(
                "expires in {}, and is not renewed: {}",
                human(end.since(now)),
                why.message
            ),
            (None, Some(why)) => format!("is not issued: {}", why.message),
            (_, None) => return,
        };
        let key = certificate.key();
        self.about(
            certificate,
            format_args!("certificate {key} {problem}"),
            describe("certificate", &key),
        );
    }

    fn add_conditions(&mut self, state: &State) {
        for app in state.list::<Application>(None) {
            // A workload that is not ready has its own finding.
            let ready = failing(&app.status.conditions, Application::READY)
                .filter(|ready| !["Progressing", "Empty"].contains(&ready.reason.as_str()));
            let synced = failing(&app.status.conditions, Application::SYNCED).filter(|synced| {
                app.is_dropped()
                    || !["Suspended", "Progressing", "Waiting", "Upgrading", "Absent"]
                        .contains(&synced.reason.as_str())
            });
            if let Some(condition) = ready.or(synced) {
                self.about(
                    app,
                    format_args!("Application {}: {}", app.key(), condition.message),
                    app.command("status").trim_matches('`'),
                );
            }
        }
        for service in state.list::<Service>(None) {
            if let Some(condition) = failing(&service.status.conditions, Exposure::CONDITION) {
                self.about(
                    service,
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
                self.about(
                    export,
                    format_args!("TelemetryExport {name} loses data: {}", delivery.message),
                    format_args!("skep describe telemetryexport {name}"),
                );
            }
        }
    }
}

/// Why the next backup will fail, after servers have come or gone.
fn server_problem(schedule: &BackupSchedule, servers: &[String]) -> Option<String> {
    let server = &schedule.spec.server;
    if server.is_empty() {
        let is_ambiguous = schedule.spec.has_directory() && servers.len() > 1;
        return is_ambiguous.then(|| "it does not say which server has its directory".into());
    }
    (!servers.is_empty() && !servers.contains(server))
        .then(|| format!("there is no server {server} to make its backups"))
}

fn failing<'a>(conditions: &'a [Condition], name: &str) -> Option<&'a Condition> {
    Condition::find(conditions, name).filter(|condition| condition.status == ConditionStatus::False)
}

fn describe(kind: &str, key: &ObjectKey) -> String {
    format!("skep describe {kind} {} -n {}", key.name, key.namespace)
}
