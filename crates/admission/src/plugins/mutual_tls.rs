//! Keeps the pods of namespaces with mutual TLS off nodes that would run them in plaintext.

use skep_api::{
    FieldError, Namespace, Node, Object, ObjectKey, Pod, PodPhase, Reason,
    mtls::{LABEL, Mode},
};
use skep_state::State;

use crate::review::Review;

/// Node annotation: present if the container engine connects the node's pods.
pub const POD_NETWORK_ANNOTATION: &str = skep_api::well_known::POD_NETWORK;

/// The first format whose servers and agents support mutual TLS.
const SINCE: u32 = 6;

/// The init containers with which other meshes divert a pod's connections, or check that they are diverted.
const OTHER_MESHES: [(&str, &str); 6] = [
    ("istio-init", "Istio"),
    ("istio-validation", "Istio"),
    ("linkerd-init", "Linkerd"),
    ("linkerd-network-validator", "Linkerd"),
    ("consul-connect-inject-init", "Consul"),
    ("kuma-init", "Kuma"),
];

/// The annotation for the node of an agent, if it needs one. `has_network` is true if the agent connects pods itself.
pub fn pod_network_annotation(agent_format: u32, has_network: bool) -> Option<(String, String)> {
    (agent_format >= SINCE && !has_network).then(|| (POD_NETWORK_ANNOTATION.to_owned(), "engine".to_owned()))
}

/// Why a pod must not start on its node. Any agent can remove a pod.
pub fn obstacle(state: &State, pod: &Pod) -> Option<String> {
    let is_affected = is_meshed(state, pod) && !pod.metadata.is_deleting();
    is_affected.then(|| node_problem(state, &pod.spec.node_name))?
}

/// Refuses to enable mutual TLS for a namespace unless it takes effect for all its pods.
///
/// # Errors
/// Why it would not.
pub fn check_namespace(state: &State, object: &Object) -> Result<(), String> {
    let Object::Namespace(namespace) = object else {
        return Ok(());
    };
    let name = &namespace.metadata.name;
    if Mode::of(namespace).is_none() || mode(state, name).is_some() {
        return Ok(());
    }
    let problem = if state.format() < SINCE {
        Some(format!(
            "the label {LABEL} needs all servers at format {SINCE}: upgrade them first"
        ))
    } else {
        let mut pods = state.list::<Pod>(Some(name)).filter(|pod| has_own_network(pod));
        pods.find_map(|pod| other_mesh(pod).or_else(|| node_problem(state, &pod.spec.node_name)))
    };
    problem.map_or(Ok(()), Err)
}

/// Refuses a new pod that two meshes would divert.
pub(crate) fn admit_pod(review: &mut Review<'_>, pod: &mut Pod) {
    if let Some(why) = is_meshed(review.state, pod).then(|| other_mesh(pod)).flatten() {
        review
            .errors
            .push(FieldError::new("spec.initContainers", Reason::Forbidden, why));
    }
}

/// Why skep's mesh cannot have a pod with the sidecar of another.
fn other_mesh(pod: &Pod) -> Option<String> {
    let has = |name: &str| pod.spec.init_containers.iter().any(|one| one.name == name);
    let (_, mesh) = OTHER_MESHES.into_iter().find(|(container, _)| has(container))?;
    Some(format!(
        "a pod has the sidecar of {mesh}, whose connections {LABEL} would break: use one mesh in namespace {}",
        pod.metadata.namespace
    ))
}

/// True if the pod takes part in mutual TLS.
pub fn is_meshed(state: &State, pod: &Pod) -> bool {
    has_own_network(pod) && mode(state, &pod.metadata.namespace).is_some()
}

fn has_own_network(pod: &Pod) -> bool {
    !pod.spec.host_network && !matches!(pod.status.phase, PodPhase::Succeeded | PodPhase::Failed)
}

fn mode(state: &State, namespace: &str) -> Option<Mode> {
    Mode::of(state.get::<Namespace>(&ObjectKey::cluster(namespace))?)
}

fn node_problem(state: &State, name: &str) -> Option<String> {
    let node = state.get::<Node>(&ObjectKey::cluster(name))?;
    let remedy = if node.older_agent_format().is_some_and(|format| format < SINCE) {
        "upgrade skep there"
    } else if node.metadata.annotations.contains_key(POD_NETWORK_ANNOTATION) {
        "start its agent without --pod-network engine"
    } else {
        return None;
    };
    Some(format!(
        "node {name} has no proxy for mutual TLS ({LABEL}): {remedy}, or run the namespace's pods on other nodes"
    ))
}
