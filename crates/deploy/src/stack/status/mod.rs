//! The state of a stack's services, from their workloads, pods and Services.

mod pod;
mod start;

use skep_api::stack::container_failure;
use skep_api::{
    Condition, ConditionStatus, Container, ContainerStatus, Exposure, ImagePullPolicy, Job, Kind, Pod,
    Protocol, ServiceType,
    health::Rule,
    rollout::{ROLLED_BACK, RolloutPhase},
    stack::{ImagePin, RUNS_ONCE, SERVICE},
};
use skep_client::Context;

pub use self::pod::{obstacle, stays_with};
pub(super) use self::start::Start;
use super::{
    inventory::{self, Item, WORKLOADS},
    run_state,
};

/// The services of a stack, by name.
pub async fn read(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Service>> {
    let services = read_any(ctx, stack).await?;
    if services.is_empty() {
        return Err(inventory::no_such_stack(stack));
    }
    Ok(services)
}

/// As [`read`]; none if there is no such stack.
pub(super) async fn read_any(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Service>> {
    let kinds = [&WORKLOADS[..], &[Kind::Pod, Kind::Service]].concat();
    Ok(services(&inventory::of_stack(ctx, &kinds, stack).await?))
}

/// One service for each container of the workloads among a stack's objects.
fn services(all: &[Item]) -> Vec<Service> {
    let service = |(workload, index): (&Item, usize)| {
        let own = |kind| {
            all.iter()
                .filter(move |item| item.id.kind == kind && item.label(SERVICE) == Some(&workload.id.name))
                .cloned()
        };
        // The Service behind a host name opens no port.
        let opens_ports = |item: &Item| {
            let service = item.get::<skep_api::Service>();
            index == 0 && service.is_some_and(|service| service.spec.r#type != ServiceType::ClusterIP)
        };
        Service {
            workload: workload.clone(),
            index,
            pods: own(Kind::Pod).collect(),
            published: own(Kind::Service).filter(opens_ports).collect(),
        }
    };
    let mut services: Vec<Service> = all
        .iter()
        .filter(|item| item.is_any(&WORKLOADS))
        .flat_map(|workload| (0..workload.containers().len()).map(move |index| (workload, index)))
        .map(service)
        .collect();
    services.sort_by(|a, b| a.name().cmp(b.name()));
    services
}

/// A service of a stack.
pub struct Service {
    /// The workload that runs it.
    pub workload: Item,
    /// The place of its container in the pods: services that share a network share their pods.
    index: usize,
    /// The pods of the workload.
    pub pods: Vec<Item>,
    /// The Services of its published ports.
    pub(super) published: Vec<Item>,
}

/// Whether a service has converged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The service runs or has completed.
    Up,
    /// The service may still come up.
    Waiting,
    /// The service will not come up by itself.
    Failed,
}

impl Service {
    /// The name in the Compose file.
    pub fn name(&self) -> &str {
        &self.container().name
    }

    /// The container in the template of its pods.
    pub fn container(&self) -> &Container {
        &self.workload.containers()[self.index]
    }

    /// The image that its last deployment has pinned. An image policy may have added a digest to the tag.
    pub(super) fn pin(&self) -> Option<ImagePin> {
        let pin = self.workload.pins().remove(self.name())?;
        (self.container().image.split('@').next() == Some(&pin.image)).then_some(pin)
    }

    /// Its image as the file names it.
    pub fn image(&self) -> String {
        self.pin()
            .map_or_else(|| self.container().image.clone(), |pin| pin.image)
    }

    /// True if none of its containers will start by itself.
    pub fn is_at_rest(&self) -> bool {
        let workload = &self.workload;
        run_state::is_stopped(workload)
            || run_state::is_finished(workload)
            || self.replicas().1 == 0
            || self.end().is_some()
    }

    /// True if it has run to its end without an error.
    pub(super) fn has_completed(&self) -> bool {
        run_state::has_completed(&self.workload, &Vec::from_iter(&self.pods))
    }

    /// False with `pull_policy: never`.
    pub fn may_pull(&self) -> bool {
        self.container().image_pull_policy != Some(ImagePullPolicy::Never)
    }

    /// True if its container runs in this pod.
    pub fn runs_in(&self, pod: &Item) -> bool {
        self.status_in(pod)
            .is_some_and(|status| status.state.running.is_some())
    }

    /// The pods that are not being deleted, in the order of `--index`.
    pub fn replica_pods(&self) -> Vec<&Item> {
        let mut pods: Vec<&Item> = self.pods.iter().filter(|pod| !pod.is_deleting()).collect();
        pods.sort_by_key(|pod| {
            let ordinal = pod
                .label("apps.kubernetes.io/pod-index")
                .and_then(|text| text.parse::<u64>().ok());
            (
                ordinal,
                pod.get::<Pod>().and_then(|pod| pod.metadata.creation_timestamp),
                &pod.id.name,
            )
        });
        pods
    }

    /// The status of its container in a pod.
    pub fn status_in<'a>(&self, pod: &'a Item) -> Option<&'a ContainerStatus> {
        let statuses = &pod.get::<Pod>()?.status.container_statuses;
        statuses.iter().find(|status| status.name == self.name())
    }

    /// The pods, once all that are wanted exist and have the current template; none before.
    pub(super) fn current_pods(&self) -> Vec<&Item> {
        let pods: Vec<&Item> = self.pods.iter().filter(|pod| !pod.is_deleting()).collect();
        let is_current = self.workload.progress().is_some_and(|progress| {
            progress.is_observed
                && progress.updated >= progress.desired
                && i32::try_from(pods.len()) == Ok(progress.desired)
        });
        if is_current { pods } else { Vec::new() }
    }

    /// The state of a service whose containers have all ended for good, in pods of the current template.
    fn end(&self) -> Option<(Phase, String)> {
        let current = self.current_pods();
        let pods = || current.iter().copied();
        if current.is_empty() || !pods().all(run_state::has_ended) {
            return None;
        }
        let states = || {
            pods()
                .filter_map(|pod| self.status_in(pod))
                .map(|status| &status.state)
        };
        if let Some(failure) = states().find_map(container_failure) {
            return Some((
                Phase::Failed,
                format!("{failure}, and its `restart` leaves it so"),
            ));
        }
        if states().all(|state| state.terminated.is_some()) {
            return Some((Phase::Up, "completed".to_owned()));
        }
        // Another container of its pods has ended, so they are not ready.
        pods()
            .all(|pod| self.status_in(pod).is_some_and(|status| status.ready))
            .then(|| (Phase::Up, "running".to_owned()))
    }

    /// The replicas that are available or have completed, and the wanted ones.
    pub fn replicas(&self) -> (i32, i32) {
        if let Some(job) = self.workload.get::<Job>() {
            let running = self
                .workload
                .annotation(RUNS_ONCE)
                .map_or(0, |_| job.status.ready);
            return (
                job.status.succeeded.saturating_add(running),
                job.spec.completions.unwrap_or(0),
            );
        }
        self.workload
            .progress()
            .map_or((0, 0), |progress| (progress.available, progress.desired))
    }

    /// The phase, and a description of it.
    pub fn state(&self) -> (Phase, String) {
        if run_state::is_stopped(&self.workload) {
            return (Phase::Up, "stopped".to_owned());
        }
        if let Some(end) = self
            .end()
            .filter(|_| self.workload.annotation(ROLLED_BACK).is_none())
        {
            return end;
        }
        if let Some(failure) = self.failure() {
            return (Phase::Failed, failure);
        }
        if !self.has_converged() {
            let refused = self
                .workload
                .condition("ReplicaFailure", ConditionStatus::True)
                .map(message);
            let obstacle = refused.or_else(|| self.obstacle());
            return (Phase::Waiting, obstacle.unwrap_or_else(|| "starting".to_owned()));
        }
        if let Some((_, reason)) = self.closed_port() {
            return (Phase::Waiting, reason);
        }
        let succeeded = self.workload.get::<Job>().map_or(0, |job| job.status.succeeded);
        let word = match self.replicas() {
            (_, 0) if self.workload.id.kind == Kind::DaemonSet => "no node matches",
            (_, 0) => "stopped",
            (_, wanted) if succeeded >= wanted => "completed",
            _ => "running",
        };
        (Phase::Up, word.to_owned())
    }

    /// Why a published port is not open yet, and whether somebody else has it.
    pub(super) fn closed_port(&self) -> Option<(bool, String)> {
        let is_pending = |item: &&Item| {
            item.get::<skep_api::Service>().is_some_and(|service| {
                service.spec.r#type == ServiceType::LoadBalancer && address(service).is_none()
            })
        };
        let pending = self.published.iter().find(is_pending)?;
        Some(
            match pending.condition(Exposure::CONDITION, ConditionStatus::False) {
                Some(condition) if condition.reason != Exposure::STOPPED => {
                    (condition.reason == Exposure::PORT_TAKEN, message(condition))
                }
                _ => (false, "publishing its ports".to_owned()),
            },
        )
    }

    /// True if the status is about the current spec.
    fn is_observed(&self) -> bool {
        self.workload
            .progress()
            .is_some_and(|progress| progress.is_observed)
    }

    fn has_converged(&self) -> bool {
        let Some(progress) = self.workload.progress() else {
            let (up, wanted) = self.replicas();
            return up >= wanted;
        };
        // With `monitor`, a rollout can still fail after its pods have become available.
        progress.is_complete(Rule::Stack)
            && self
                .workload
                .rollout()
                .is_none_or(|rollout| rollout.phase == RolloutPhase::Complete)
    }

    fn failure(&self) -> Option<String> {
        let workload = &self.workload;
        if let Some(reason) = workload.annotation(ROLLED_BACK) {
            return Some(format!("rolled back {reason}"));
        }
        if self.is_observed()
            && let Some(rollout) = workload.rollout()
            && rollout.phase == RolloutPhase::Failed
        {
            return Some(format!("failed: {}", rollout.message));
        }
        let overdue = workload
            .condition("Progressing", ConditionStatus::False)
            .filter(|_| self.is_observed());
        let condition = workload.condition("Failed", ConditionStatus::True).or(overdue)?;
        Some(format!(
            "failed: {}",
            self.obstacle().unwrap_or_else(|| message(condition))
        ))
    }

    fn obstacle(&self) -> Option<String> {
        self.pods
            .iter()
            .filter(|pod| !pod.is_deleting())
            .find_map(|pod| obstacle(pod, self.status_in(pod)))
    }

    /// The published ports, such as `192.168.1.5:8080->80/tcp`; `*` stands for the nodes' addresses.
    pub fn ports(&self) -> String {
        let ports = self.published_ports().into_iter();
        Vec::from_iter(ports.map(|(address, port)| format!("{address}->{port}"))).join(",")
    }

    /// Each address, with the container's port and protocol.
    pub fn published_ports(&self) -> Vec<(String, String)> {
        let show = |host: &str, from: i32, to: &str, protocol: Protocol| {
            let host = if host.is_empty() { "*" } else { host };
            (
                format!("{host}:{from}"),
                format!("{to}/{}", protocol.as_str().to_ascii_lowercase()),
            )
        };
        let mut shown = Vec::new();
        for service in self.published.iter().filter_map(Item::get::<skep_api::Service>) {
            for port in &service.spec.ports {
                let from = if port.node_port == 0 {
                    port.port
                } else {
                    port.node_port
                };
                let to = port
                    .target_port
                    .as_ref()
                    .map_or_else(|| port.port.to_string(), ToString::to_string);
                shown.push(show(
                    address(service).unwrap_or_default(),
                    from,
                    &to,
                    port.protocol,
                ));
            }
        }
        for port in self.container().ports.iter().filter(|port| port.host_port != 0) {
            shown.push(show(
                &port.host_ip,
                port.host_port,
                &port.container_port.to_string(),
                port.protocol,
            ));
        }
        shown
    }
}

fn address(service: &skep_api::Service) -> Option<&str> {
    let first = service.status.load_balancer.ingress.first()?;
    [&first.ip, &first.hostname]
        .into_iter()
        .map(String::as_str)
        .find(|text| !text.is_empty())
}

fn message(condition: &Condition) -> String {
    condition.message.clone()
}

#[cfg(test)]
mod tests;
