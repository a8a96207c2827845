//! Warns the author of a new workload whose selector overlaps with the pods of another.

use std::collections::BTreeSet;

use skep_api::{Kind, LabelSelector, Object, Pod, rollout::KINDS};
use skep_state::State;

use crate::{
    owners::{is_active, topmost_owner},
    review::Review,
};

/// The most pods that are examined, and the most objects in a warning.
const PODS_MAX: usize = 1000;
const NAMES_MAX: usize = 3;

/// A selector cannot change later, so only new workloads are checked.
pub(crate) fn warn(review: &mut Review<'_>, object: &mut Object) {
    review.warnings.extend(overlaps(review.state, object));
}

fn overlaps(state: &State, workload: &Object) -> Vec<String> {
    let (Some(selector), Some((template, _))) = (workload.pod_selector(), workload.pod_template()) else {
        return Vec::new();
    };
    let namespace = &workload.meta().namespace;
    let mut owners = BTreeSet::new();
    let mut orphans = BTreeSet::new();
    for pod in selected(state, namespace, &selector) {
        match topmost_owner(state, pod) {
            // Its owner has just been deleted.
            (Kind::Pod, _) if pod.metadata.controller().is_some() => false,
            (Kind::Pod, key) => orphans.insert(format!("pod/{}", key.name)),
            (Kind::ReplicaSet, _) if workload.kind() == Kind::Deployment => false,
            (kind, key) => owners.insert(format!("{}/{}", kind.singular(), key.name)),
        };
    }
    let others = KINDS
        .into_iter()
        .flat_map(|kind| state.selecting(kind, namespace, &template.metadata.labels));
    owners.extend(others.map(|other| format!("{}/{}", other.kind().singular(), other.meta().name)));
    let shared = listed(&owners).map(|names| {
        format!(
            "spec.selector: overlaps with {names}: each keeps its own pods, but Services, disruption budgets and `skep logs` \
             with these labels mix them; give each workload a label of its own"
        )
    });
    let adopts = matches!(
        workload.kind(),
        Kind::ReplicaSet | Kind::ReplicationController | Kind::DaemonSet | Kind::Job
    );
    let adopted = listed(&orphans).filter(|_| adopts).map(|names| {
        format!("spec.selector: selects {names}, without an owner: such pods are adopted, and may be replaced or deleted")
    });
    shared.into_iter().chain(adopted).collect()
}

fn selected<'a>(
    state: &'a State,
    namespace: &'a str,
    selector: &'a LabelSelector,
) -> impl Iterator<Item = &'a Pod> {
    let unindexed = selector
        .match_labels
        .is_empty()
        .then(|| state.list::<Pod>(Some(namespace)));
    let pods = state
        .pods_labelled(namespace, &selector.match_labels)
        .chain(unindexed.into_iter().flatten());
    pods.take(PODS_MAX)
        .filter(|pod| is_active(pod) && selector.matches(&pod.metadata.labels))
}

fn listed(names: &BTreeSet<String>) -> Option<String> {
    let first: Vec<&str> = names.iter().take(NAMES_MAX).map(String::as_str).collect();
    let more = if names.len() > NAMES_MAX {
        " and others"
    } else {
        ""
    };
    (!names.is_empty()).then(|| format!("{}{more}", first.join(", ")))
}
