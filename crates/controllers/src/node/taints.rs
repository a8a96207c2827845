//! Taints derived from a node's conditions.

use std::time::Duration;

use skep_admission::well_known::{NOT_READY, UNREACHABLE};
use skep_api::{ConditionStatus, Node, NodeCondition, NodeConditionType, Taint, TaintEffect};

use crate::Context;

const MEMORY_PRESSURE: &str = "node.kubernetes.io/memory-pressure";
const DISK_PRESSURE: &str = "node.kubernetes.io/disk-pressure";
const PID_PRESSURE: &str = "node.kubernetes.io/pid-pressure";
const NETWORK_UNAVAILABLE: &str = "node.kubernetes.io/network-unavailable";
const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";

/// Clock differences up to this do not update a taint's time.
const CLOCK_ERROR: Duration = Duration::from_secs(5);

const MANAGED: [&str; 7] = [
    NOT_READY,
    UNREACHABLE,
    MEMORY_PRESSURE,
    DISK_PRESSURE,
    PID_PRESSURE,
    NETWORK_UNAVAILABLE,
    UNSCHEDULABLE,
];

/// True for a node whose condition Ready does not hold.
pub(super) fn is_not_ready(node: &Node) -> bool {
    !NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready)
}

/// True for a node whose pod network is known to be unavailable.
pub(super) fn is_without_network(node: &Node) -> bool {
    node.spec
        .taints
        .iter()
        .any(|taint| taint.key == NETWORK_UNAVAILABLE)
}

/// Adds the taints for the node's conditions and removes outdated ones; users' taints are kept. `NoExecute` taints have a
/// start time; for an outage it comes from [`Outages`](super::Outages).
pub(super) fn follow_conditions(ctx: &Context<'_>, node: &mut Node) {
    let now = ctx.now;
    let wanted = wanted(node);
    let outage = ctx
        .outages
        .since(&node.metadata.name, ctx.now, ctx.at, ctx.lease_duration());
    let old = std::mem::take(&mut node.spec.taints);
    let (managed, mut taints): (Vec<Taint>, Vec<Taint>) = old
        .into_iter()
        .partition(|taint| MANAGED.contains(&taint.key.as_str()));
    for (key, effect) in wanted {
        let same = managed
            .iter()
            .find(|taint| taint.key == key && taint.effect == effect);
        taints.push(same.cloned().unwrap_or_else(|| Taint {
            key: key.to_owned(),
            value: String::new(),
            effect,
            time_added: Some(now),
        }));
    }
    // Pods tolerate a taint from now on if nobody has set its time.
    for taint in taints
        .iter_mut()
        .filter(|taint| taint.effect == TaintEffect::NoExecute)
    {
        let is_outage = is_outage(taint);
        let added = taint.time_added.get_or_insert(now);
        if let Some(since) = outage.filter(|_| is_outage)
            && added.since(since).max(since.since(*added)) > CLOCK_ERROR
        {
            *added = since;
        }
    }
    node.spec.taints = taints;
}

fn wanted(node: &Node) -> Vec<(&'static str, TaintEffect)> {
    use TaintEffect::{NoExecute, NoSchedule, PreferNoSchedule};
    let conditions = &node.status.conditions;
    let ready = NodeCondition::find(conditions, NodeConditionType::Ready).map(|condition| condition.status);
    let mut taints = match ready {
        Some(ConditionStatus::True) => Vec::new(),
        Some(ConditionStatus::Unknown) => vec![(UNREACHABLE, NoSchedule), (UNREACHABLE, NoExecute)],
        Some(ConditionStatus::False) => vec![(NOT_READY, NoSchedule), (NOT_READY, NoExecute)],
        None => vec![(NOT_READY, NoSchedule)],
    };
    let pressures = [
        (NodeConditionType::MemoryPressure, MEMORY_PRESSURE),
        (NodeConditionType::DiskPressure, DISK_PRESSURE),
        (NodeConditionType::PIDPressure, PID_PRESSURE),
        (NodeConditionType::NetworkUnavailable, NETWORK_UNAVAILABLE),
    ];
    let holding = pressures
        .into_iter()
        .filter(|(r#type, _)| NodeCondition::is_true(conditions, r#type));
    // New pods do no harm on such a disk, and the only machine of a site has to take them.
    let is_foreign = |r#type| {
        NodeCondition::find(conditions, &r#type)
            .is_some_and(|one| one.reason == NodeCondition::DISK_FILLED_BY_OTHERS)
    };
    taints.extend(holding.map(|(r#type, key)| {
        (
            key,
            if is_foreign(r#type) {
                PreferNoSchedule
            } else {
                NoSchedule
            },
        )
    }));
    if node.spec.pod_cidr.is_empty() && !taints.contains(&(NETWORK_UNAVAILABLE, NoSchedule)) {
        taints.push((NETWORK_UNAVAILABLE, NoSchedule));
    }
    if node.spec.unschedulable {
        taints.push((UNSCHEDULABLE, NoSchedule));
    }
    taints
}

/// True for the taints of a node that is not ready or lost.
pub(super) fn is_outage(taint: &Taint) -> bool {
    taint.key == NOT_READY || taint.key == UNREACHABLE
}
