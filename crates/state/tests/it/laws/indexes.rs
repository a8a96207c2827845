//! Queries answered twice: from the state's indexes, and from a full scan.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use skep_api::{Kind, Object, ObjectKey, Pod, ReplicaSet, well_known};
use skep_state::{PodCounts, State};

use super::generate::{NAMES, selectors};

pub(super) fn objects(state: &State) -> BTreeMap<(Kind, ObjectKey), Arc<Object>> {
    let all = Kind::ALL.into_iter().flat_map(|kind| state.objects(kind, None));
    all.map(|object| ((object.kind(), object.key()), object.clone()))
        .collect()
}

/// Selected objects and selecting owners, from the indexes.
pub(super) fn selected_by_index(state: &State) -> Vec<String> {
    let selectors = selectors();
    let found = selectors
        .iter()
        .flat_map(|selector| state.unmanaged(Kind::Pod, "a", selector));
    let mut found: Vec<_> = found.map(|pod| pod.key().to_string()).collect();
    for pod in state.objects(Kind::Pod, Some("a")) {
        let labels = &pod.meta().labels;
        let sets = state.selecting(Kind::ReplicaSet, "a", labels);
        let mut sets: Vec<_> = sets.map(|set| set.key().to_string()).collect();
        sets.sort();
        found.extend(sets);
    }
    found
}

/// The same from a full scan.
pub(super) fn selected_by_scan(state: &State) -> Vec<String> {
    let mut found = Vec::new();
    let pods = || state.objects(Kind::Pod, Some("a"));
    for selector in selectors() {
        let selected =
            pods().filter(|pod| pod.meta().controller().is_none() && selector.matches(&pod.meta().labels));
        found.extend(selected.map(|pod| pod.key().to_string()));
    }
    for pod in pods() {
        let sets = state.list::<ReplicaSet>(Some("a"));
        let selecting = sets.filter(|set| set.spec.selector.matches(&pod.meta().labels));
        found.extend(selecting.map(|set| set.metadata.key().to_string()));
    }
    found
}

/// Uids, dependents by owner and pods by node, from the indexes.
pub(super) fn by_index(state: &State) -> Vec<String> {
    let owners = NAMES.map(|name| format!("owner-{name}"));
    let uids = (0..200).filter_map(|step| state.by_uid(&format!("uid-{step}")));
    let owned = owners.iter().flat_map(|owner| state.owned_by(owner));
    let found = uids
        .chain(owned)
        .map(|object| format!("{} {}", object.kind(), object.key()));
    let pods = NAMES.iter().chain(&[""]).map(|node| {
        let pods = if node.is_empty() {
            state.unbound_pods().collect()
        } else {
            state.pods_on(node).collect::<Vec<_>>()
        };
        let keys: Vec<_> = pods.iter().map(|pod| pod.metadata.key().to_string()).collect();
        keys.join(" ")
    });
    let owners = owners.iter().map(|owner| {
        let groups = state.pods_managed_by(owner).iter();
        let reported: BTreeSet<_> = groups
            .map(|group| format!("{:?} {:?}", group.labels, group.counts))
            .collect();
        format!("{owner} {reported:?}")
    });
    found.chain(pods).chain(owners).collect()
}

/// The counts of an owner's pods, from a full scan.
fn counted(state: &State, owner: &str) -> String {
    let managed = state.list::<Pod>(None).filter(|pod| {
        pod.metadata
            .controller()
            .is_some_and(|managing| managing.uid == owner)
    });
    let mut by_labels: BTreeMap<_, PodCounts> = BTreeMap::new();
    for pod in managed {
        let counts = by_labels.entry(&pod.metadata.labels).or_default();
        let active = !pod.is_terminal() && !pod.metadata.is_deleting();
        counts.all += 1;
        counts.ended += usize::from(pod.is_terminal());
        counts.active += usize::from(active);
        counts.ready += usize::from(active && pod.is_ready());
        let marked = pod.metadata.annotations.contains_key(well_known::REPLACED_UNTIL);
        counts.replaced += usize::from(active && marked);
    }
    let reported: BTreeSet<_> = by_labels
        .iter()
        .map(|(labels, counts)| format!("{labels:?} {counts:?}"))
        .collect();
    format!("{owner} {reported:?}")
}

/// The same from a full scan.
pub(super) fn by_scan(state: &State) -> Vec<String> {
    let all = objects(state);
    let name = |object: &Arc<Object>| format!("{} {}", object.kind(), object.key());
    let mut found = Vec::new();
    for step in 0..200 {
        found.extend(
            all.values()
                .filter(|object| object.meta().uid == format!("uid-{step}"))
                .map(name),
        );
    }
    for owner in NAMES.map(|name| format!("owner-{name}")) {
        let owned = |object: &&Arc<Object>| {
            object
                .meta()
                .owner_references
                .iter()
                .any(|have| have.uid == owner)
        };
        found.extend(all.values().filter(owned).map(name));
    }
    for node in NAMES.iter().chain(&[""]) {
        let on_node =
            |object: &&Arc<Object>| matches!(&***object, Object::Pod(pod) if pod.spec.node_name == **node);
        found.push(
            all.values()
                .filter(on_node)
                .map(|pod| pod.key().to_string())
                .collect::<Vec<_>>()
                .join(" "),
        );
    }
    found.extend(NAMES.map(|name| counted(state, &format!("owner-{name}"))));
    found
}
