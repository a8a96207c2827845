//! Derives a [`Summary`] from the state.

use std::collections::BTreeSet;

use skep_api::{
    BackupSchedule, Certificate, Condition, Ingress, Kind, Namespace, NetworkPolicy, Node, NodeCondition,
    NodeConditionType, NodePool, Object, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, PodPhase,
    PolicyType, Resource, ResourceList, Service, Time, health, stack::Ending, well_known,
};
use skep_net_plan::policy::ClusterPolicy;
use skep_state::State;

use super::{Backups, Cost, Counts, EngineGroup, Health, Policies, Security, Summary, Utilization};
use crate::{Window, prometheus::float};

const HOURS_PER_MONTH: f64 = 730.0;

fn of_other_schedulers(state: &State) -> Counts {
    let mut counts = Counts::new();
    for name in state.unbound_pods().filter_map(|pod| pod.spec.other_scheduler()) {
        *counts.entry(name.to_owned()).or_default() += 1;
    }
    counts
}

fn backups(schedule: &BackupSchedule, now: Time) -> Backups {
    let status = &schedule.status;
    Backups {
        schedule: schedule.metadata.name.clone(),
        age_seconds: status
            .last_success
            .as_ref()
            .map(|last| now.since(last.time).as_secs()),
        error: String::from_iter(status.last_attempt.as_ref().map(|last| last.error.as_str())),
        suspended: schedule.spec.suspend,
        damaged: status.damaged,
        left_out: status
            .last_success
            .iter()
            .flat_map(|last| last.left_out.clone())
            .collect(),
        dropped: status
            .last_success
            .iter()
            .flat_map(|last| last.dropped.clone())
            .collect(),
    }
}

fn replicated_volumes(state: &State) -> Health {
    let volumes = state
        .list::<PersistentVolume>(None)
        .filter(|volume| volume.is_usable());
    let named = volumes.filter_map(|volume| {
        let is_redundant = volume.replication()?.is_redundant();
        Some((
            volume.holder().map_or_else(|| volume.key(), |(_, claim)| claim),
            is_redundant,
        ))
    });
    named.collect()
}

impl Summary {
    /// Everything but the store's health and the certificates of machines.
    pub fn of(state: &State, window: &Window, now: Time) -> Self {
        let awake: Vec<&Node> = awake_nodes(state).collect();
        let is_ready =
            |node: &Node| NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready);
        let mut summary = Self {
            nodes: counts(state, |node: &Node| {
                node.metadata
                    .labels
                    .get(well_known::POOL)
                    .cloned()
                    .unwrap_or_default()
            }),
            node_health: awake.iter().map(|node| (node.key(), is_ready(node))).collect(),
            engines: EngineGroup::all(state),
            pods: counts(state, pod_group),
            pods_not_ready: state.list::<Pod>(None).filter(|pod| is_unready(pod)).count() as u64,
            pods_of_other_schedulers: of_other_schedulers(state),
            namespaces: counts(state, environment),
            deployments: workloads(state, Kind::Deployment),
            stateful_sets: workloads(state, Kind::StatefulSet),
            daemon_sets: workloads(state, Kind::DaemonSet),
            sole_copies: sole_copies(state),
            replicated_volumes: replicated_volumes(state),
            claims: health(state, |claim: &PersistentVolumeClaim| !claim.is_moving()),
            services: counts(state, |service: &Service| format!("{:?}", service.spec.r#type)),
            ingresses: health(state, has_tls),
            policies: policies(state),
            security: Some(Security::of(state, now)),
            cost: cost(state, &awake),
            ..Self::vitals(state, now)
        };
        summary.measure(state, window, &awake, now);
        summary
    }

    /// Counts the running pods of a silent node as `Unknown`, since their status is only its last report.
    pub fn note_silence(&mut self, state: &State, node: &str) {
        for pod in state.pods_on(node).filter(|pod| pod_group(pod) == "Running") {
            if let Some(running) = self.pods.get_mut("Running") {
                *running -= 1;
                *self.pods.entry("Unknown".to_owned()).or_default() += 1;
                self.pods_not_ready -= u64::from(is_unready(pod));
            }
        }
    }

    /// Only backups and Certificates, whose cost does not grow with the number of pods.
    pub fn vitals(state: &State, now: Time) -> Self {
        let mut summary = Self {
            backups: state.list(None).map(|schedule| backups(schedule, now)).collect(),
            ..Self::default()
        };
        for certificate in state.list::<Certificate>(None) {
            if let Some(not_after) = certificate.status.not_after {
                summary.note_expiry(format!("certificate {}", certificate.key()), not_after, now);
            }
        }
        summary
    }

    fn measure(&mut self, state: &State, window: &Window, nodes: &[&Node], now: Time) {
        let amounts = |list: &ResourceList| ["cpu", "memory"].map(|name| list.get(name).map_or(0.0, float));
        let add = |sum: &mut [f64; 2], [cpu, memory]: [f64; 2]| *sum = [sum[0] + cpu, sum[1] + memory];
        let [mut used, mut capacity, mut requested, mut allocatable] = [[0.0; 2]; 4];
        for node in nodes {
            add(&mut allocatable, amounts(&node.status.allocatable));
            for pod in state
                .pods_on(&node.metadata.name)
                .filter(|pod| !pod.is_terminal())
            {
                add(&mut requested, amounts(&pod.requests()));
            }
            if let Some(sample) = window.node(&node.metadata.name, now) {
                self.nodes_measured += 1;
                add(
                    &mut used,
                    [sample.nanocores as f64 / 1e9, sample.memory_bytes as f64],
                );
                add(&mut capacity, amounts(&node.status.capacity));
            }
        }
        let percent = |part: f64, whole: f64| (whole > 0.0).then(|| (100.0 * part / whole).round());
        [self.cpu, self.memory] = [0, 1].map(|resource| Utilization {
            used: percent(used[resource], capacity[resource]),
            requested: percent(requested[resource], allocatable[resource]),
        });
    }
}

fn counts<K: Resource>(state: &State, group: impl Fn(&K) -> String) -> Counts {
    let mut counts = Counts::new();
    for object in state.list::<K>(None) {
        *counts.entry(group(object)).or_default() += 1;
    }
    counts
}

fn health<K: Resource>(state: &State, is_healthy: impl Fn(&K) -> bool) -> Health {
    state
        .list::<K>(None)
        .map(|object| (object.key(), is_healthy(object)))
        .collect()
}

fn is_unready(pod: &Pod) -> bool {
    pod.status.phase == PodPhase::Running
        && !pod.is_ready()
        && !pod.metadata.is_deleting()
        && !is_suspended(pod)
        && Ending::of(pod) != Some(Ending::Completed)
}

fn pod_group(pod: &Pod) -> String {
    if is_suspended(pod) {
        Node::SHUTDOWN.to_owned()
    } else if Ending::of(pod) == Some(Ending::Completed) && pod.status.phase == PodPhase::Pending {
        "Succeeded".to_owned()
    } else {
        format!("{:?}", pod.status.phase)
    }
}

fn environment(namespace: &Namespace) -> String {
    let meta = &namespace.metadata;
    match meta.labels.get("environment").or(meta.labels.get("env")) {
        Some(environment) => environment.clone(),
        None if meta.name.starts_with("kube-") || meta.name == "skep-system" => "system".to_owned(),
        None => String::new(),
    }
}

fn workloads(state: &State, kind: Kind) -> Health {
    state
        .objects(kind, None)
        .map(|object| (object.key(), !is_failing(object)))
        .collect()
}

fn sole_copies(state: &State) -> Counts {
    let mut counts = Counts::new();
    for node in state
        .list(None)
        .filter_map(|claim| state.volume_of(claim)?.only_node())
    {
        *counts.entry(node.to_owned()).or_default() += 1;
    }
    counts
}

fn has_tls(ingress: &Ingress) -> bool {
    let spec = &ingress.spec;
    let covers = |name: &str, host: &str| {
        name == host
            || host
                .split_once('.')
                .is_some_and(|(_, parent)| name.strip_prefix("*.") == Some(parent))
    };
    let is_covered = |host: &str| {
        spec.tls
            .iter()
            .any(|tls| tls.hosts.is_empty() || tls.hosts.iter().any(|name| covers(name, host)))
    };
    !spec.tls.is_empty() && spec.rules.iter().all(|rule| is_covered(&rule.host))
}

fn policies(state: &State) -> Policies {
    let mut policies = Policies::default();
    let mut isolated = BTreeSet::new();
    let mut opened = BTreeSet::new();
    for NetworkPolicy { metadata, spec } in state.list::<NetworkPolicy>(None) {
        policies.total += 1;
        policies.allow_rules += (spec.ingress.len() + spec.egress.len()) as u64;
        if spec.pod_selector.is_empty() && spec.restricts(PolicyType::Ingress) {
            isolated.insert(&metadata.namespace);
            if spec
                .ingress
                .iter()
                .any(|rule| rule.from.is_empty() && rule.ports.is_empty())
            {
                opened.insert(&metadata.namespace);
            }
        }
    }
    for policy in state
        .objects(ClusterPolicy::kind(), None)
        .filter_map(|object| ClusterPolicy::of(object))
    {
        policies.total += 1;
        let namespaces = state
            .list::<skep_api::Namespace>(None)
            .filter(|namespace| policy.denies_by_default(namespace));
        isolated.extend(namespaces.map(|namespace| &namespace.metadata.name));
    }
    policies.default_deny_namespaces = isolated.difference(&opened).count() as u64;
    let uses_engine = |node: &&Node| {
        node.metadata
            .annotations
            .contains_key(skep_api::marks::POD_NETWORK)
    };
    policies.unenforcing_nodes = state.list::<Node>(None).filter(uses_engine).count() as u64;
    policies
}

fn cost(state: &State, nodes: &[&Node]) -> Option<Cost> {
    let mut cost = Cost::default();
    for node in nodes {
        let priced = pool_of(state, node).and_then(|pool| Some((pool, float(&pool.spec.price_per_hour?))));
        let Some((pool, price)) = priced else {
            cost.unpriced_nodes += 1;
            continue;
        };
        let on_demand = pool.spec.on_demand_price_per_hour.as_ref().map_or(price, float);
        cost.monthly += price * HOURS_PER_MONTH;
        cost.spot_savings += (on_demand - price).max(0.0) * HOURS_PER_MONTH;
    }
    (cost.unpriced_nodes < nodes.len() as u64).then_some(cost)
}

fn pool_of<'a>(state: &'a State, node: &Node) -> Option<&'a NodePool> {
    state.get(&ObjectKey::cluster(node.metadata.labels.get(well_known::POOL)?))
}

/// Without those that are powered off on purpose.
pub fn awake_nodes(state: &State) -> impl Iterator<Item = &Node> {
    state
        .list::<Node>(None)
        .filter(|node| pool_of(state, node).is_none_or(|pool| !pool.is_asleep(&node.metadata.name)))
}

/// True if a workload lacks available pods, or its rollout has failed.
pub fn is_failing(workload: &Object) -> bool {
    workload.health() >= health::Health::Unavailable
}

/// True if the pod is stopped until its node is back.
pub fn is_suspended(pod: &Pod) -> bool {
    let ready = Condition::find(&pod.status.conditions, "Ready");
    !pod.is_terminal() && ready.is_some_and(|ready| ready.reason == Node::SHUTDOWN)
}
