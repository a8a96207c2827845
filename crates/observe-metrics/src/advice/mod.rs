//! Recommends requests and limits from what a workload has used.

mod profile;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::{
    Container, HorizontalPodAutoscaler, Kind, Object, Pod, Quantity, Resource, ResourceList,
    ResourceRequirements,
};
use skep_state::State;

use self::profile::Profile;
pub(crate) use self::profile::Profiles;
use crate::Window;

/// The workloads that get advice: those whose pod template can be changed.
pub const KINDS: [Kind; 4] = [
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::DaemonSet,
    Kind::CronJob,
];

const MIB: f64 = 1_048_576.0;
const MARGIN: f64 = 1.15;
const CPU_MILLIS_MIN: f64 = 10.0;
const MEMORY_BYTES_MIN: f64 = 16.0 * MIB;
const CPU_LIMIT_FACTOR: f64 = 2.0;
const MEMORY_LIMIT_FACTOR: f64 = 1.5;
const OOM_FACTOR: f64 = 1.2;
const OOM_BYTES_MIN: f64 = 100.0 * MIB;

/// Recommended resources for a workload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Advice {
    /// Of the workload.
    pub namespace: String,
    /// Such as `deployment/web`.
    pub workload: String,
    /// The containers that were measured, or killed for lack of memory.
    pub containers: Vec<ContainerAdvice>,
    /// True if a HorizontalPodAutoscaler scales the workload.
    pub autoscaled: bool,
    /// A strategic merge patch for the workload.
    pub patch: Value,
}

/// Recommended resources for a container.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ContainerAdvice {
    /// As in the pod template.
    pub name: String,
    /// From the first to the latest reading.
    pub observed_seconds: u64,
    /// The 90th percentile of CPU, and the peak of memory.
    pub used: ResourceList,
    /// True if a replica was killed at its memory limit, so that it needs more than it was seen to use.
    pub oom_killed: bool,
    /// As in the pod template.
    pub current: ResourceRequirements,
    /// With a CPU limit only if there is one already.
    pub recommended: ResourceRequirements,
}

impl Advice {
    /// `None` while nothing is known of any container.
    pub fn of(state: &State, window: &Window, workload: &Object) -> Option<Self> {
        let meta = workload.meta();
        let (template, path) = workload.pod_template()?;
        let pods = pods_of(state, &meta.uid);
        let mut containers = Vec::new();
        let mut spec = serde_json::Map::new();
        for container in template.spec.lasting_containers() {
            let profile = window.profiles.get(&meta.uid, &container.name);
            let killed_at = pods
                .iter()
                .filter_map(|pod| oom_limit(pod, &container.name))
                .max();
            let Some(advice) = ContainerAdvice::of(container, profile, killed_at) else {
                continue;
            };
            let list = if container.is_sidecar() {
                "initContainers"
            } else {
                "containers"
            };
            let list = spec.entry(list).or_insert(json!([])).as_array_mut()?;
            list.push(json!({ "name": advice.name, "resources": advice.recommended }));
            containers.push(advice);
        }
        (!containers.is_empty()).then(|| Self {
            namespace: meta.namespace.clone(),
            workload: format!("{}/{}", workload.kind().singular(), meta.name),
            containers,
            autoscaled: is_autoscaled(state, workload),
            patch: path
                .rsplit('.')
                .fold(json!({ "spec": spec }), |inner, field| json!({ field: inner })),
        })
    }
}

impl ContainerAdvice {
    fn of(container: &Container, profile: Option<&Profile>, killed_at: Option<i64>) -> Option<Self> {
        let mut advice = Self {
            name: container.name.clone(),
            observed_seconds: 0,
            used: ResourceList::new(),
            oom_killed: killed_at.is_some(),
            current: container.resources.clone(),
            recommended: ResourceRequirements::default(),
        };
        let mut needed = killed_at.map(|limit| (limit as f64 * OOM_FACTOR).max(limit as f64 + OOM_BYTES_MIN));
        if let Some(profile) = profile
            && let Some((first, latest)) = profile.span
        {
            advice.observed_seconds = latest.since(first).as_secs();
            advice.recommend_cpu(profile);
            advice.used.extend([memory(profile.memory_peak())]);
            needed = Some(needed.unwrap_or(0.0).max(profile.memory_peak() * MARGIN));
        }
        let request = needed?.max(MEMORY_BYTES_MIN);
        advice.recommended.requests.extend([memory(request)]);
        advice
            .recommended
            .limits
            .extend([memory(request * MEMORY_LIMIT_FACTOR)]);
        Some(advice)
    }

    fn recommend_cpu(&mut self, profile: &Profile) {
        let usual = profile.cpu_quantile(0.9);
        let request = (usual * MARGIN).max(CPU_MILLIS_MIN);
        self.used.extend([cpu(usual)]);
        self.recommended.requests.extend([cpu(request)]);
        if let Some(limit) = self.current.limits.get("cpu") {
            // Never lower: averages hide the short bursts that a limit throttles.
            let wanted = profile.cpu_quantile(0.99) * CPU_LIMIT_FACTOR;
            self.recommended
                .limits
                .extend([cpu(wanted.max(request).max(limit.millis() as f64))]);
        }
    }
}

fn cpu(millis: f64) -> (String, Quantity) {
    ("cpu".to_owned(), Quantity::from_millis(millis.ceil() as i64))
}

fn memory(bytes: f64) -> (String, Quantity) {
    (
        "memory".to_owned(),
        Quantity::from_bytes(((bytes / MIB).ceil() * MIB) as i64),
    )
}

/// The memory limit at which a container's latest run was killed.
fn oom_limit(pod: &Pod, container: &str) -> Option<i64> {
    let status = pod.status.container(container)?;
    let end = status
        .state
        .terminated
        .as_ref()
        .or(status.last_state.terminated.as_ref())?;
    let limit = pod.spec.container(container)?.resources.limits.get("memory")?;
    (end.reason == "OOMKilled").then(|| limit.units())
}

/// A pod's controller, or the controller of its ReplicaSet or Job.
fn workload_of<'a>(state: &'a State, pod: &Pod) -> Option<&'a Object> {
    let owner = state.by_uid(&pod.metadata.controller()?.uid);
    let owners = std::iter::successors(owner, |owner| state.by_uid(&owner.meta().controller()?.uid));
    owners
        .take(2)
        .find(|owner| KINDS.contains(&owner.kind()))
        .map(AsRef::as_ref)
}

fn pods_of<'a>(state: &'a State, uid: &str) -> Vec<&'a Pod> {
    let owned = state
        .owned_by(uid)
        .flat_map(|child| state.owned_by(&child.meta().uid).chain([child]));
    owned.filter_map(|object| Pod::from_object(object)).collect()
}

fn is_autoscaled(state: &State, workload: &Object) -> bool {
    let meta = workload.meta();
    state
        .list::<HorizontalPodAutoscaler>(Some(&meta.namespace))
        .any(|autoscaler| {
            let target = &autoscaler.spec.scale_target_ref;
            target.name == meta.name && target.kind == workload.kind().to_string()
        })
}
