//! Second interfaces: checks networks and the pods' requests for them, and keeps clients from writing a pod's assignment.

use skep_api::{FieldError, Node, Object, ObjectKey, Pod, Reason, well_known::POD_NETWORK};
use skep_net_plan::attachment::{
    ASSIGNMENT, Assignment, NETWORK_STATUS, NETWORKS, Network, SINCE, Selection, definition_kind,
};
use skep_state::State;

use crate::{
    grants::{Grants, Setting},
    review::{Outcome, Review},
};

/// The network of this key, for a pod of the namespace.
///
/// # Errors
/// If the network does not exist, is invalid, or is another namespace's without a grant.
pub fn network(state: &State, key: &ObjectKey, namespace: &str) -> Result<Network, String> {
    let definition = state.object(definition_kind(), key);
    let definition = definition.ok_or_else(|| format!("NetworkAttachmentDefinition {key} does not exist"))?;
    let network = Network::parse(&Network::config(definition))
        .map_err(|problem| format!("spec.config of NetworkAttachmentDefinition {key}: {problem}"))?;
    let grant = network.link.grant();
    if key.namespace == namespace || Grants::of(state, namespace).allows(Setting::Interfaces, &grant) {
        return Ok(network);
    }
    let annotation = Setting::Interfaces.annotation();
    Err(format!(
        "network {key} is of another namespace; an administrator allows it with `{grant}` in the annotation {annotation} of namespace {namespace}"
    ))
}

/// Gives the new version of a pod the assignment of the live one.
///
/// # Errors
/// If the update asks for other networks.
pub fn keep_assignment(live: Option<&Object>, new: &mut Object) -> Result<(), String> {
    let (Some(Object::Pod(live)), Object::Pod(new)) = (live, new) else {
        return Ok(());
    };
    let before = &live.metadata.annotations;
    let after = &mut new.metadata.annotations;
    if before.get(ASSIGNMENT) != after.get(ASSIGNMENT) {
        after.remove(ASSIGNMENT);
        after.extend(
            before
                .get(ASSIGNMENT)
                .map(|text| (ASSIGNMENT.to_owned(), text.clone())),
        );
    }
    if before.get(NETWORKS) != after.get(NETWORKS) {
        return Err(format!(
            "the annotation {NETWORKS} of a pod cannot change: replace the pod"
        ));
    }
    Ok(())
}

/// Why a pod must not be sent to its agent. Any agent can remove a pod.
pub(crate) fn obstacle(state: &State, pod: &Pod) -> Option<String> {
    let assignment = Assignment::of(pod).filter(|_| !pod.metadata.is_deleting())?;
    if matches!(assignment, Assignment::Interfaces(_)) && Assignment::confirmed(pod).is_none() {
        return Some(format!("the annotation {ASSIGNMENT} is not the servers' own"));
    }
    node_problem(state, &pod.spec.node_name)
}

/// Why a node cannot give pods second interfaces.
pub fn node_problem(state: &State, name: &str) -> Option<String> {
    let node = state.get::<Node>(&ObjectKey::cluster(name))?;
    let remedy = if node.older_agent_format().is_some_and(|format| format < SINCE) {
        "upgrade skep there"
    } else if node.metadata.annotations.contains_key(POD_NETWORK) {
        "start its agent without --pod-network engine"
    } else {
        return None;
    };
    Some(format!(
        "node {name} cannot give pods a second interface: {remedy}"
    ))
}

/// Has a new pod wait for its assignment. A copy of another pod loses that pod's.
pub(crate) fn hold_back(review: &mut Review<'_>, pod: &mut Pod) {
    if pod.metadata.annotations.contains_key(ASSIGNMENT) {
        pod.metadata.annotations.remove(ASSIGNMENT);
        pod.metadata.annotations.remove(NETWORK_STATUS);
    }
    if review.state.format() >= SINCE && Selection::is_in(&pod.metadata) && !pod.spec.host_network {
        Assignment::Waiting("its networks are being assigned".to_owned()).write(pod);
    }
}

pub(crate) fn check(review: &Review<'_>, object: &Object) -> Outcome {
    let state = review.state;
    let (meta, spec, path) = match (object, object.pod_template()) {
        (Object::Pod(pod), _) => (&pod.metadata, &pod.spec, ""),
        (_, Some((template, path))) => (&template.metadata, &template.spec, path),
        _ if object.kind() == definition_kind() => return check_definition(state, object),
        _ => return Ok(Vec::new()),
    };
    if !Selection::is_in(meta) || object.meta().is_deleting() {
        return Ok(Vec::new());
    }
    let field = format!("{path}.metadata.annotations[{NETWORKS}]");
    let field = field.trim_start_matches('.');
    let namespace = &object.meta().namespace;
    let selections = Selection::all(meta, namespace)
        .map_err(|problem| vec![FieldError::new(field, Reason::Invalid, problem)])?;
    let mut warnings = Vec::new();
    if spec.host_network {
        warnings.push("has no effect with hostNetwork".to_owned());
    } else if state.format() < SINCE {
        warnings.push(format!(
            "has no effect on pods that are created before all servers are at format {SINCE}"
        ));
    } else {
        for selection in selections {
            let problem = network(state, &selection.network, namespace).err();
            warnings.extend(problem.map(|problem| format!("pods will wait: {problem}")));
            warnings.extend(selection.warnings);
        }
    }
    Ok(warnings
        .iter()
        .map(|warning| format!("{field}: {warning}"))
        .collect())
}

/// With Multus' own CustomResourceDefinition, any configuration is stored, as in Kubernetes.
fn check_definition(state: &State, definition: &Object) -> Outcome {
    let is_bundled = state
        .catalog()
        .definition(definition.kind())
        .is_some_and(skep_api::custom::Definition::is_bundled);
    match Network::parse(&Network::config(definition)) {
        Ok(network) => Ok(network
            .warnings
            .iter()
            .map(|warning| format!("spec.config: {warning}"))
            .collect()),
        Err(problem) if is_bundled => Err(vec![FieldError::new("spec.config", Reason::Invalid, problem)]),
        Err(problem) => Ok(vec![format!(
            "spec.config: {problem}; pods on this network will wait"
        )]),
    }
}
