//! The findings about nodes: their conditions, their evidence, and what they cannot do.

use std::{collections::BTreeSet, time::Duration};

use skep_api::{
    Node, NodeCondition, NodeConditionType, Resource, Time, custom::CLUSTER_POLICIES_SINCE, duration::human,
    node_limits::Limit, well_known::CLOUD_UNINITIALIZED,
};
use skep_net_plan::policy::ClusterPolicy;
use skep_observe_metrics::summary::{Space, awake_nodes};
use skep_state::State;

use super::{Findings, parts};
use crate::{Code, Observed, Subject, history::before};

/// A cloud controller manager that runs initializes a node within this time.
const INITIALIZATION_MAX: Duration = Duration::from_secs(30);

pub(super) fn judge(findings: &mut Findings, state: &State, observed: &Observed, now: Time) {
    for node in awake_nodes(state) {
        ignored_policy(findings, state, node);
        if is_shut_down(node) {
            shut_down(findings, node);
            continue;
        }
        readiness(findings, node, observed, now);
        if !node.is_ready() {
            continue;
        }
        pressures(findings, node, observed);
        limits(findings, state, node);
        devices(findings, state, node);
        uninitialized(findings, node, now);
    }
    // Every other node misses one that has gone: that is one fault, and it has its finding.
    let is_gone = |code: &str| {
        [Code::NodeSilent, Code::NodeShutDown, Code::NodeNotReady]
            .iter()
            .any(|one| one.name() == code)
    };
    let gone = findings.0.iter().filter(|finding| is_gone(&finding.code));
    let gone = BTreeSet::from_iter(gone.map(|finding| finding.machine.clone()));
    findings
        .0
        .retain(|finding| finding.code != Code::PeerUnreachable.name() || !gone.contains(&finding.part));
    // A refused node is silent too, and must not be removed for that.
    let is_refusal = |code: &str| {
        [Code::NodeCopied, Code::StateOutdated]
            .iter()
            .any(|one| one.name() == code)
    };
    let refused = findings.0.iter().filter(|finding| is_refusal(&finding.code));
    let refused = BTreeSet::from_iter(refused.map(|finding| finding.subject.clone()));
    let silent = findings
        .0
        .iter_mut()
        .filter(|finding| finding.code == Code::NodeSilent.name());
    for finding in silent.filter(|finding| refused.contains(&finding.subject)) {
        "settle its refusal, which is listed above".clone_into(&mut finding.remedy);
    }
}

/// True from the start of a shutdown until the node is back. When its lease expires, the reason moves into the message.
pub(super) fn is_shut_down(node: &Node) -> bool {
    node.is_shutting_down() || ready(node).is_some_and(|ready| ready.message.starts_with(Node::SHUTDOWN))
}

fn ready(node: &Node) -> Option<&NodeCondition> {
    NodeCondition::find(&node.status.conditions, NodeConditionType::Ready)
}

fn shut_down(findings: &mut Findings, node: &Node) {
    let name = &node.metadata.name;
    let remedy = if node.is_shutting_down() {
        "boot it, or run `skep agent shutdown --cancel` there; its pods and volumes then come back".to_owned()
    } else {
        format!("boot it; if it is gone for good: skep node remove {name}")
    };
    let finding = findings.add(
        Code::NodeShutDown,
        node,
        format!("node {name} is shut down"),
        remedy,
    );
    finding.began(ready(node).and_then(|ready| ready.last_transition_time));
}

/// The condition `Ready` stays true while nothing can be written, so it is not believed without fresh evidence.
fn readiness(findings: &mut Findings, node: &Node, observed: &Observed, now: Time) {
    let name = &node.metadata.name;
    let sighting = observed.nodes.get(name);
    let fresh = sighting.filter(|sighting| sighting.is_fresh());
    if let Some(fresh) = fresh {
        parts::judge(findings, &Subject::from(node), name, fresh, now);
    }
    // A server of 1.0.0 passes on its agents' usage, and no evidence.
    let is_heard = fresh.is_some() || (sighting.is_none() && observed.node_disks.contains_key(name));
    let last_heard = sighting.map(|sighting| before(now, sighting.age));
    if !is_heard && observed.absent_since_restore.contains(name) {
        let problem = format!("node {name} has not reported since the cluster was restored or recovered");
        let remedy =
            format!("start skep on it; if it is lost, or has a new disk: skep node remove {name} --yes");
        findings.add(Code::NodeSilent, node, problem, remedy);
    } else if !node.is_ready() {
        let changed = ready(node).and_then(|ready| ready.last_transition_time);
        let (code, since) = if is_heard {
            (Code::NodeNotReady, changed)
        } else {
            (Code::NodeSilent, last_heard.or(changed))
        };
        let remedy = format!("skep describe node {name}; if it is lost for good: skep node remove {name}");
        findings
            .add(code, node, format!("node {name} is not ready"), remedy)
            .began(since);
    } else if !is_heard {
        let silence = match sighting {
            Some(sighting) => format!("for {}", human(sighting.age)),
            None => "since this server's start".to_owned(),
        };
        let problem = format!("node {name} is recorded as ready, but has not been heard from {silence}");
        let remedy = format!("its pods may not be as they are listed; on {name}, run: skep agent status");
        findings
            .add(Code::NodeSilent, node, problem, remedy)
            .began(last_heard);
    }
}

/// Admission refuses a policy while such an agent is known, but one may be rolled back, or join, later.
fn ignored_policy(findings: &mut Findings, state: &State, node: &Node) {
    let is_too_old = node
        .older_agent_format()
        .is_some_and(|format| format < CLUSTER_POLICIES_SINCE);
    if is_too_old && let Some(policy) = state.objects(ClusterPolicy::kind(), None).next() {
        let problem = format!(
            "node {} does not enforce ClusterNetworkPolicy {}",
            node.metadata.name,
            policy.meta().name
        );
        findings.add(
            Code::PolicyNotEnforced,
            node,
            problem,
            "upgrade skep there, or drain it",
        );
    }
}

fn pressures(findings: &mut Findings, node: &Node, observed: &Observed) {
    let name = &node.metadata.name;
    let conditions = &node.status.conditions;
    for (pressure, resource) in [
        (NodeConditionType::DiskPressure, "disk"),
        (NodeConditionType::MemoryPressure, "memory"),
        (NodeConditionType::PIDPressure, "process ids"),
    ] {
        let condition = NodeCondition::find(conditions, pressure.clone());
        if let Some(condition) = condition.filter(|_| NodeCondition::is_true(conditions, pressure)) {
            let problem = format!("node {name} is short of {resource}: {}", condition.message);
            let remedy = format!("free some; skep describe node {name}");
            let finding = findings.add(Code::NodePressure, node, problem, remedy);
            finding.of_part(resource).began(condition.last_transition_time);
        }
    }
    let disk = observed.node_disks.get(name).copied().flatten();
    if let Some(percent) = disk.and_then(Space::full_percent)
        && !NodeCondition::is_true(conditions, NodeConditionType::DiskPressure)
    {
        let remedy = "free some space on the file system of skep's data directory, before it evicts pods; `skep volume usage -A` shows the sizes of volumes";
        findings.add(
            Code::DiskFilling,
            node,
            format!("node {name}: its disk is {percent}% full"),
            remedy,
        );
    }
}

fn limits(findings: &mut Findings, state: &State, node: &Node) {
    let name = &node.metadata.name;
    for limit in Limit::unenforced_on(node) {
        let mut pods = state.pods_on(name);
        if let Some(pod) = pods.find(|pod| !pod.is_terminal() && limit.is_stated_by(pod)) {
            let limits = limit.plural();
            let problem = format!(
                "node {name} does not enforce {limits}, such as those of pod {}",
                pod.key()
            );
            findings
                .add(Code::LimitNotEnforced, node, problem, limit.remedy())
                .of_part(limits);
        }
    }
}

/// As with a kubelet, an unhealthy device counts in the capacity only, and a plug-in that has gone leaves a capacity of 0.
fn devices(findings: &mut Findings, state: &State, node: &Node) {
    let name = &node.metadata.name;
    for (resource, capacity) in node
        .status
        .capacity
        .iter()
        .filter(|(resource, _)| resource.contains('/'))
    {
        let Some(allocatable) = node.status.allocatable.get(resource) else {
            continue;
        };
        let is_used = || {
            let mut pods = state.pods_on(name).filter(|pod| !pod.is_terminal());
            pods.any(|pod| {
                pod.spec
                    .requests()
                    .get(resource)
                    .is_some_and(|wanted| wanted > capacity)
            })
        };
        let problem = if allocatable < capacity {
            format!("node {name}: only {allocatable} of its {capacity} {resource} can be used")
        } else if capacity.is_zero() && is_used() {
            format!("node {name} has no {resource} any more, and a pod there needs it")
        } else {
            continue;
        };
        let remedy = format!("check the hardware, and its plug-in: skep describe node {name}");
        findings
            .add(Code::DevicesLost, node, problem, remedy)
            .of_part(resource);
    }
}

fn uninitialized(findings: &mut Findings, node: &Node, now: Time) {
    let created = node.metadata.creation_timestamp;
    let waits = node
        .spec
        .taints
        .iter()
        .any(|taint| taint.key == CLOUD_UNINITIALIZED);
    if waits && created.is_some_and(|created| now.since(created) > INITIALIZATION_MAX) {
        let name = &node.metadata.name;
        let problem = format!(
            "node {name} takes no pods: it is uninitialized, and waits for a cloud controller manager"
        );
        let remedy = "install the cloud's manager, or start the node without --cloud-provider";
        findings
            .add(Code::NodeUninitialized, node, problem, remedy)
            .began(created);
    }
}
