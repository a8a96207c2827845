//! New pods of a daemon set: each for one node, with the tolerations that Kubernetes adds.

use skep_api::{
    ControllerRevision, DaemonSet, Kind, Node, NodeSelector, NodeSelectorOperator, NodeSelectorRequirement,
    NodeSelectorTerm, ObjectMeta, OwnerReference, Pod, PodSpec, TaintEffect, Time, Toleration,
    TolerationOperator,
};
use skep_scheduler::{Fit, NodeFit};
use skep_state::State;

use crate::{
    failed_pods,
    pods::controlled_by,
    revisions::{REVISION_HASH, hash_of},
};

/// The field of a node that its pod's affinity names.
const NODE_NAME: &str = "metadata.name";

/// Taints that every daemon tolerates: the daemon may be what repairs their cause.
const TOLERATED: [(&str, TaintEffect); 6] = [
    ("not-ready", TaintEffect::NoExecute),
    ("unreachable", TaintEffect::NoExecute),
    ("disk-pressure", TaintEffect::NoSchedule),
    ("memory-pressure", TaintEffect::NoSchedule),
    ("pid-pressure", TaintEffect::NoSchedule),
    ("unschedulable", TaintEffect::NoSchedule),
];

/// Tolerated by pods that use the node's network.
const NO_NETWORK: (&str, TaintEffect) = ("network-unavailable", TaintEffect::NoSchedule);

/// A pod for any node, without a name.
pub(super) fn pod(set: &DaemonSet, revision: &ControllerRevision) -> Pod {
    let template = &revision.data.spec.template;
    let mut labels = template.metadata.labels.clone();
    labels.insert(REVISION_HASH.to_owned(), hash_of(revision).to_owned());
    let mut spec = template.spec.clone();
    tolerate(&mut spec);
    let metadata = ObjectMeta {
        generate_name: format!("{}-", set.metadata.name),
        namespace: set.metadata.namespace.clone(),
        labels,
        annotations: template.metadata.annotations.clone(),
        finalizers: template.metadata.finalizers.clone(),
        owner_references: vec![OwnerReference::controller_of(Kind::DaemonSet, &set.metadata)],
        ..ObjectMeta::default()
    };
    Pod {
        metadata,
        spec,
        ..Pod::default()
    }
}

/// The missing pod, as a copy of an admitted one.
pub(super) fn like(sample: &Pod, missing: &Missing<'_>, name: String, now: Time) -> Pod {
    let mut pod = sample.clone();
    pod.metadata.name = name;
    pin(&mut pod.spec, missing.node);
    if let Some(failed) = missing.failed {
        failed_pods::count(&mut pod, failed, now);
    }
    pod
}

/// The pod that the set would add to a node, for predictions; `None` if the node has one already or is to have none.
pub(crate) fn pod_on(state: &State, set: &DaemonSet, node: &Node) -> Option<Pod> {
    let template = &set.spec.template;
    let name = &node.metadata.name;
    let metadata = ObjectMeta {
        name: format!("{}-{name}", set.metadata.name),
        namespace: set.metadata.namespace.clone(),
        uid: format!("{}/{name}", set.metadata.uid),
        ..template.metadata.clone()
    };
    let mut pod = Pod {
        metadata,
        spec: template.spec.clone(),
        ..Pod::default()
    };
    tolerate(&mut pod.spec);
    skep_admission::pod(state, &mut pod).ok()?;
    let is_there = state
        .pods_on(name)
        .any(|pod| controlled_by(&pod.metadata, &set.metadata.uid));
    let is_missing = !is_there && NodeFit::of(&pod.spec).on(node) == Fit::Yes;
    pod.spec.node_name.clone_from(name);
    is_missing.then_some(pod)
}

fn tolerate(spec: &mut PodSpec) {
    let network = spec.host_network.then_some(NO_NETWORK);
    for (condition, effect) in TOLERATED.into_iter().chain(network) {
        let toleration = Toleration {
            key: format!("node.kubernetes.io/{condition}"),
            operator: Some(TolerationOperator::Exists),
            effect: Some(effect),
            ..Toleration::default()
        };
        if !spec.tolerations.contains(&toleration) {
            spec.tolerations.push(toleration);
        }
    }
}

/// Restricts the pod to a node. Replaces the template's own requirements, which the node satisfies.
pub(super) fn pin(spec: &mut PodSpec, node: &str) {
    let name = NodeSelectorRequirement {
        key: NODE_NAME.to_owned(),
        operator: NodeSelectorOperator::In,
        values: vec![node.to_owned()],
    };
    let term = NodeSelectorTerm {
        match_fields: vec![name],
        ..NodeSelectorTerm::default()
    };
    let affinity = spec.affinity.get_or_insert_default();
    let affinity = affinity.node_affinity.get_or_insert_default();
    affinity.required_during_scheduling_ignored_during_execution = Some(NodeSelector {
        node_selector_terms: vec![term],
    });
}

/// The node that the pod is on or meant for; empty if it is an adopted pod without a node.
pub(super) fn node_of(pod: &Pod) -> &str {
    if !pod.spec.node_name.is_empty() {
        return &pod.spec.node_name;
    }
    let affinity = pod
        .spec
        .affinity
        .as_ref()
        .and_then(|affinity| affinity.node_affinity.as_ref());
    let required = affinity.and_then(|affinity| {
        affinity
            .required_during_scheduling_ignored_during_execution
            .as_ref()
    });
    let terms = required.iter().flat_map(|required| &required.node_selector_terms);
    let mut fields = terms.flat_map(|term| &term.match_fields);
    let named = fields.find(|field| field.key == NODE_NAME);
    named
        .and_then(|field| field.values.first())
        .map_or("", String::as_str)
}

/// A pod to create.
#[derive(Debug)]
pub(super) struct Missing<'a> {
    pub(super) node: &'a str,
    /// The hash of its revision.
    pub(super) revision: &'a str,
    /// The failed pod that it replaces.
    pub(super) failed: Option<&'a Pod>,
}
