//! Requests and limits in the kernel's terms, by Kubernetes' rules.

use skep_agent_runtime::CgroupSpec;
use skep_api::{Container, Pod, QosClass, Quantity, ResourceRequirements};

/// The least weight the kernel takes.
const CPU_SHARES_MIN: i64 = 2;
/// The least CPU the engine takes as a bound, in thousandths.
const CPU_LIMIT_MIN_MILLIS: i64 = 10;

const GUARANTEED_OOM_SCORE_ADJ: i64 = -997;
const BEST_EFFORT_OOM_SCORE_ADJ: i64 = 1000;

/// The pod's class of service, by Kubernetes' rules.
pub fn qos_class(pod: &Pod) -> QosClass {
    pod.spec.qos_class()
}

/// A container's requests and limits: pod-level resources hold for its only container, and a limit of the
/// pod holds for each container that has none of its own.
pub(super) fn effective(pod: &Pod, container: &Container) -> ResourceRequirements {
    let mut resources = container.resources.clone();
    let whole = &pod.spec.resources;
    if pod.spec.lasting_containers().count() == 1 {
        for (name, request) in &whole.requests {
            resources.requests.entry(name.clone()).or_insert(*request);
        }
    }
    for (name, limit) in &whole.limits {
        resources.limits.entry(name.clone()).or_insert(*limit);
    }
    resources
}

/// The weight and limits of a container. On CPUs of its own it cannot take anybody else's time: a quota would only hold it up.
pub fn container_cgroup(pod: &Pod, container: &Container, own_cpus: bool) -> CgroupSpec {
    let amounts = effective(pod, container);
    CgroupSpec {
        cpu_shares: cpu_shares(&amounts),
        cpu_limit_millis: if own_cpus { 0 } else { cpu_limit_millis(&amounts) },
        memory_limit_bytes: memory_limit_bytes(&amounts),
    }
}

/// The cgroup in which several containers share the resources of their pod; an only container has them itself.
pub fn pod_cgroup(pod: &Pod) -> Option<CgroupSpec> {
    let spec = &pod.spec;
    if spec.resources == ResourceRequirements::default() || spec.lasting_containers().count() < 2 {
        return None;
    }
    let whole = ResourceRequirements {
        requests: spec.requests(),
        limits: spec.resources.limits.clone(),
        ..ResourceRequirements::default()
    };
    Some(CgroupSpec {
        cpu_shares: cpu_shares(&whole),
        cpu_limit_millis: cpu_limit_millis(&whole),
        memory_limit_bytes: memory_limit_bytes(&whole),
    })
}

/// The OOM score adjustment, -1000 to 1000: the more memory a burstable container requests,
/// the later it goes.
pub fn oom_score_adj(pod: &Pod, container: &Container, node_memory_bytes: i64) -> i64 {
    match qos_class(pod) {
        QosClass::Guaranteed => GUARANTEED_OOM_SCORE_ADJ,
        QosClass::BestEffort => BEST_EFFORT_OOM_SCORE_ADJ,
        QosClass::Burstable => {
            let requested =
                request(&effective(pod, container), "memory").map_or(0, |quantity| quantity.units());
            let share = i128::from(requested) * 1000 / i128::from(node_memory_bytes.max(1));
            let score = 1000 - i64::try_from(share).unwrap_or(1000);
            score.clamp(1000 + GUARANTEED_OOM_SCORE_ADJ, BEST_EFFORT_OOM_SCORE_ADJ - 1)
        }
    }
}

/// Relative weight, 1024 a CPU.
pub(super) fn cpu_shares(resources: &ResourceRequirements) -> i64 {
    let millis = request(resources, "cpu").map_or(0, |quantity| quantity.millis());
    (millis.saturating_mul(1024) / 1000).clamp(CPU_SHARES_MIN, 262_144)
}

/// Thousandths of a CPU at most; 0: no bound.
pub(super) fn cpu_limit_millis(resources: &ResourceRequirements) -> i64 {
    amount(&resources.limits, "cpu").map_or(0, |quantity| quantity.millis().max(CPU_LIMIT_MIN_MILLIS))
}

/// Bytes at most; 0: no bound.
pub(super) fn memory_limit_bytes(resources: &ResourceRequirements) -> i64 {
    amount(&resources.limits, "memory").map_or(0, |quantity| quantity.units())
}

fn request(resources: &ResourceRequirements, name: &str) -> Option<Quantity> {
    amount(&resources.requests, name).or_else(|| amount(&resources.limits, name))
}

/// Zero means that nothing is stated.
fn amount(list: &skep_api::ResourceList, name: &str) -> Option<Quantity> {
    list.get(name).filter(|quantity| !quantity.is_zero()).copied()
}
