//! The state of a stack's services, from their workloads, pods and Services.

use serde_json::Value;
use skep_api::{
    FromValue, Kind, ObjectMeta,
    rollout::ROLLED_BACK,
    stack::{
        ContainerOptions, IMAGE_VOLUMES, Lifetime, SERVICE, STAYS_WITH, StartCondition, anonymous_claim,
    },
};
use skep_client::Context;
use skep_deploy_compose::RUNS_ONCE;

use super::{
    inventory::{self, Item, WORKLOADS, items, text},
    running,
};

/// The services of a stack, by name.
pub async fn read(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Service>> {
    let kinds = [&WORKLOADS[..], &[Kind::Pod, Kind::Service]].concat();
    let all = inventory::of_stack(ctx, &kinds, stack).await?;
    let service = |(workload, index): (&Item, usize)| {
        let own = |kind| {
            all.iter()
                .filter(|item| item.id.kind == kind && item.label(SERVICE) == Some(&workload.id.name))
                .cloned()
                .collect()
        };
        Service {
            workload: workload.clone(),
            index,
            pods: own(Kind::Pod),
            published: if index == 0 {
                own(Kind::Service)
            } else {
                Vec::new()
            },
        }
    };
    let mut services: Vec<Service> = all
        .iter()
        .filter(|item| item.is_any(&WORKLOADS))
        .flat_map(|workload| {
            (0..items(&workload.object["spec"]["template"]["spec"]["containers"]).count())
                .map(move |index| (workload, index))
        })
        .map(service)
        .collect();
    if services.is_empty() {
        return Err(inventory::no_such_stack(stack));
    }
    services.sort_by(|a, b| a.name().cmp(b.name()));
    Ok(services)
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
    published: Vec<Item>,
}

/// Whether a service has converged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It runs or has completed.
    Up,
    /// It may still come up.
    Waiting,
    /// It will not come up by itself.
    Failed,
}

impl Service {
    /// The name in the Compose file.
    pub fn name(&self) -> &str {
        text(&self.container()["name"])
    }

    /// The container in the template of its pods.
    pub fn container(&self) -> &Value {
        &self.workload.object["spec"]["template"]["spec"]["containers"][self.index]
    }

    fn count(&self, part: &str, field: &str) -> u64 {
        self.workload.object[part][field].as_u64().unwrap_or(0)
    }

    /// The status of its container in a pod.
    pub fn status_in<'a>(&self, pod: &'a Item) -> &'a Value {
        let mut statuses = items(&pod.object["status"]["containerStatuses"]);
        statuses
            .find(|status| status["name"] == self.name())
            .unwrap_or(&Value::Null)
    }

    /// The pods, once all that are wanted exist and have the current template; none before.
    pub(super) fn current_pods(&self) -> Vec<&Item> {
        let (_, wanted) = self.replicas();
        let pods: Vec<&Item> = self.pods.iter().filter(|pod| !pod.is_deleting()).collect();
        let updated = self
            .count("status", "updatedReplicas")
            .max(self.count("status", "updatedNumberScheduled"));
        let is_current = self.is_observed() && updated >= wanted && pods.len() as u64 == wanted;
        if is_current { pods } else { Vec::new() }
    }

    /// The state of a service whose containers have all ended for good, in pods of the current template.
    fn end(&self) -> Option<(Phase, String)> {
        let current = self.current_pods();
        let pods = || current.iter().copied();
        if current.is_empty() || !pods().all(running::has_ended) {
            return None;
        }
        let states = || pods().map(|pod| &self.status_in(pod)["state"]);
        if let Some(failure) = states().find_map(failure) {
            return Some((
                Phase::Failed,
                format!("{failure}, and its `restart` leaves it so"),
            ));
        }
        if states().all(|state| state.is_null() || state["terminated"].is_object()) {
            return Some((Phase::Up, "completed".to_owned()));
        }
        // Another container of its pods has ended, so they are not ready.
        pods()
            .all(|pod| self.status_in(pod)["ready"] == true)
            .then(|| (Phase::Up, "running".to_owned()))
    }

    /// The replicas that are available or have completed, and the wanted ones.
    pub fn replicas(&self) -> (u64, u64) {
        let status = |field| self.count("status", field);
        match self.workload.id.kind {
            Kind::DaemonSet => (status("numberAvailable"), status("desiredNumberScheduled")),
            Kind::Job => {
                let running = self.workload.annotation(RUNS_ONCE).map_or(0, |_| status("ready"));
                (status("succeeded") + running, self.count("spec", "completions"))
            }
            _ => (status("availableReplicas"), self.count("spec", "replicas")),
        }
    }

    /// The phase, and a description of it.
    pub fn state(&self) -> (Phase, String) {
        if running::is_stopped(&self.workload) {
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
            let refused = self.workload.condition("ReplicaFailure", "True").map(message);
            let obstacle = refused.or_else(|| self.obstacle());
            return (Phase::Waiting, obstacle.unwrap_or_else(|| "starting".to_owned()));
        }
        let is_pending =
            |service: &&Item| service.object["spec"]["type"] == "LoadBalancer" && address(service).is_none();
        if let Some(service) = self.published.iter().find(is_pending) {
            let reason = service.condition("AddressAssigned", "False").map(message);
            return (
                Phase::Waiting,
                reason.unwrap_or_else(|| "publishing its ports".to_owned()),
            );
        }
        let word = match self.replicas() {
            (_, 0) if self.workload.id.kind == Kind::DaemonSet => "no node matches",
            (_, 0) => "stopped",
            (_, wanted) if self.count("status", "succeeded") >= wanted => "completed",
            _ => "running",
        };
        (Phase::Up, word.to_owned())
    }

    /// True if the status is about the current spec.
    fn is_observed(&self) -> bool {
        self.count("status", "observedGeneration") >= self.count("metadata", "generation")
    }

    fn rollout(&self) -> &Value {
        &self.workload.object["status"]["rollout"]
    }

    fn has_converged(&self) -> bool {
        let (up, wanted) = self.replicas();
        let status = |field| self.count("status", field);
        // With `monitor`, a rollout can still fail after its pods have become available.
        let is_current =
            self.is_observed() && (self.rollout().is_null() || self.rollout()["phase"] == "Complete");
        let is_updated = match self.workload.id.kind {
            Kind::Job => true,
            Kind::DaemonSet => is_current && status("updatedNumberScheduled") >= wanted,
            _ => is_current && status("updatedReplicas") == wanted && status("replicas") == wanted,
        };
        is_updated && up >= wanted
    }

    fn failure(&self) -> Option<String> {
        let workload = &self.workload;
        if let Some(reason) = workload.annotation(ROLLED_BACK) {
            return Some(format!("rolled back {reason}"));
        }
        if self.is_observed() && self.rollout()["phase"] == "Failed" {
            return Some(format!("failed: {}", message(self.rollout())));
        }
        let overdue = workload
            .condition("Progressing", "False")
            .filter(|_| self.is_observed());
        let condition = workload.condition("Failed", "True").or(overdue)?;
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
        let show = |host: Option<&str>, from: &Value, to: &Value, port: &Value| {
            let protocol = port["protocol"].as_str().unwrap_or("tcp").to_ascii_lowercase();
            format!("{}:{from}->{to}/{protocol}", host.unwrap_or("*"))
        };
        let mesh = self.published.iter().flat_map(|service| {
            items(&service.object["spec"]["ports"]).map(move |port| {
                show(
                    address(service),
                    port.get("nodePort").unwrap_or(&port["port"]),
                    &port["targetPort"],
                    port,
                )
            })
        });
        let host = items(&self.container()["ports"]).filter_map(|port| {
            Some(show(
                port["hostIP"].as_str(),
                port.get("hostPort")?,
                &port["containerPort"],
                port,
            ))
        });
        mesh.chain(host).collect::<Vec<_>>().join(",")
    }
}

fn address(service: &Item) -> Option<&str> {
    service.object["status"]["loadBalancer"]["ingress"][0]["ip"].as_str()
}

fn message(condition: &Value) -> String {
    text(&condition["message"]).to_owned()
}

/// Why a pod with this status of a container is not ready, if there is more to say than that it is starting.
pub fn obstacle(pod: &Item, container: &Value) -> Option<String> {
    let has_succeeded = container["state"]["terminated"]["exitCode"] == 0 || container.is_null();
    if has_succeeded && running::has_ended(pod) {
        return Some("Completed".to_owned());
    }
    let gates = items(&pod.object["spec"]["schedulingGates"])
        .filter_map(|gate| StartCondition::of_gate(text(&gate["name"])));
    let awaited: Vec<String> = gates
        .map(|(condition, service)| format!("{service} is {}", condition.as_str()))
        .collect();
    if !awaited.is_empty() {
        return Some(format!("waiting until {}", awaited.join(" and ")));
    }
    if let Some(unscheduled) = pod.condition("PodScheduled", "False") {
        return (unscheduled["reason"] != "SchedulingGated")
            .then(|| format!("pending: {}", message(unscheduled)));
    }
    let state = &container["state"];
    if let Some(failure) = failure(state) {
        return Some(failure);
    }
    if let Some(why) = state["waiting"]["message"].as_str() {
        return Some(format!("{}: {why}", text(&state["waiting"]["reason"])));
    }
    (state["running"].is_object() && container["ready"] != true)
        .then(|| "waiting for its health check".to_owned())
}

/// The data that keeps a pod's successors on its node; empty if they may run anywhere.
pub fn stays_with(pod: &Item) -> String {
    let mut data: Vec<String> = pod
        .annotation(STAYS_WITH)
        .map(str::to_owned)
        .into_iter()
        .collect();
    let meta = ObjectMeta::from_value(pod.object["metadata"].clone()).unwrap_or_default();
    let reported = pod
        .condition(IMAGE_VOLUMES, "True")
        .and_then(|condition| serde_json::from_str(text(&condition["message"])).ok());
    let reported: Value = reported.unwrap_or_default();
    for container in items(&pod.object["spec"]["containers"]) {
        let name = text(&container["name"]);
        if ContainerOptions::of(&meta, name).is_none_or(|options| options.image_volumes != Lifetime::Stack) {
            continue;
        }
        let mounts =
            items(&container["volumeMounts"]).map(|mount| (text(&mount["name"]), text(&mount["mountPath"])));
        let mounted = mounts
            .filter(|(volume, path)| *volume == anonymous_claim(name, path))
            .map(|(_, path)| path);
        data.extend(
            mounted
                .chain(items(&reported[name]).map(text))
                .map(|path| format!("the image's volume {path}")),
        );
    }
    data.join(", ")
}

/// How a container in this state has failed. One that the engine could not start has a message instead of a log.
fn failure(state: &Value) -> Option<String> {
    let ended = &state["terminated"];
    let code = ended["exitCode"].as_i64().filter(|code| *code != 0)?;
    let why = text(&ended["message"])
        .lines()
        .next()
        .map(|line| format!(" ({})", line.escape_debug()));
    Some(format!("exited with code {code}{}", why.unwrap_or_default()))
}
