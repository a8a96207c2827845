//! Which labels of a node are its agent's: those that people or the node's pool gave it are not the agent's to change.

use skep_api::marks::AGENT_LABELS;
use skep_api::{Node, NodePool, ObjectKey, StringMap, node_label, well_known::POOL};
use skep_state::State;

type Labels = StringMap;

/// The node with the labels and annotations that its agent, or the server for it, sets; `None` where it has them.
pub(super) fn metadata_change(state: &State, stored: &Node, reported: &Node) -> Option<Node> {
    let mut node = stored.clone();
    let meta = &mut node.metadata;
    let mut own = own_labels(stored, reported);
    for (key, value) in &reported.metadata.labels {
        let present = meta.labels.get(key);
        let is_free = present.is_none() || present == own.get(key);
        if present != Some(value) && is_free && !(key == POOL && is_guarded(state, value)) {
            meta.labels.insert(key.clone(), value.clone());
            own.insert(key.clone(), value.clone());
        }
    }
    own.retain(|key, value| meta.labels.get(key) == Some(value));
    meta.annotations.extend(reported.metadata.annotations.clone());
    meta.annotations.insert(AGENT_LABELS.to_owned(), text(&own));
    (node != *stored).then_some(node)
}

/// Labels and annotations of a node that is new.
pub(super) fn first_metadata(state: &State, reported: &Node) -> (Labels, Labels) {
    let mut labels = reported.metadata.labels.clone();
    labels.retain(|key, value| !(key == POOL && is_guarded(state, value)));
    let mut annotations = reported.metadata.annotations.clone();
    annotations.insert(AGENT_LABELS.to_owned(), text(&labels));
    (labels, annotations)
}

/// True if a pool gives its nodes labels that confer trust: only people put nodes there.
pub(super) fn is_guarded(state: &State, pool: &str) -> bool {
    let pool = state.get::<NodePool>(&ObjectKey::cluster(pool));
    let mut labels = pool.into_iter().flat_map(|pool| &pool.spec.labels);
    labels.any(|(key, value)| node_label::problem(key, value).is_some())
}

/// The labels that the agent has set. If no server has recorded them, those that the agent reports too, except its pool, which
/// people may have confirmed.
fn own_labels(stored: &Node, reported: &Node) -> Labels {
    let noted = stored.metadata.annotations.get(AGENT_LABELS);
    if let Some(noted) = noted {
        return serde_json::from_str(noted).unwrap_or_default();
    }
    let reported_labels = reported.metadata.labels.iter();
    reported_labels
        .filter(|(key, value)| *key != POOL && stored.metadata.labels.get(key) == Some(*value))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

fn text(labels: &Labels) -> String {
    serde_json::to_string(labels).expect("labels are JSON")
}

#[cfg(test)]
mod tests {
    use skep_api::Time;
    use skep_state::{Change, Entry};
    use skep_test_kit::node;

    use super::*;

    fn merged(stored: &Node, reported: &Node) -> Node {
        metadata_change(&State::default(), stored, reported).unwrap_or_else(|| stored.clone())
    }

    #[test]
    fn labels_that_people_set_stay_when_the_agent_registers() {
        let stored = node("a").label("disk", "fast").build();
        let mut reported = node("a").label("zone", "1").label("disk", "slow").build();
        reported.spec.unschedulable = true;
        let node = merged(&stored, &reported);
        assert_eq!(node.metadata.labels["disk"], "fast");
        assert_eq!(node.metadata.labels["zone"], "1");
        assert!(!node.spec.unschedulable, "the cordon is not the agent's to set");
        assert_eq!(metadata_change(&State::default(), &node, &reported), None);
    }

    #[test]
    fn an_agent_changes_the_labels_that_it_gave_itself_until_people_do() {
        let mut stored = node("a").label("disk", "slow").build();
        stored = merged(&stored, &node("a").label("disk", "slow").build());
        stored = merged(&stored, &node("a").label("disk", "fast").build());
        assert_eq!(stored.metadata.labels["disk"], "fast");
        stored
            .metadata
            .labels
            .insert("disk".to_owned(), "worn".to_owned());
        stored = merged(&stored, &node("a").label("disk", "fast").build());
        assert_eq!(stored.metadata.labels["disk"], "worn");
    }

    #[test]
    fn only_people_put_a_node_into_a_pool_that_is_trusted_with_more() {
        let mut state = State::default();
        let mut secure = NodePool::default();
        secure.metadata.name = "secure".to_owned();
        secure.metadata.uid = "uid-secure".to_owned();
        let label = "node-restriction.kubernetes.io/secrets".to_owned();
        secure.spec.labels.insert(label, "all".to_owned());
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: Time::from_secs(0),
            changes: vec![Change::create(secure)],
        };
        assert!(state.apply(&entry).remove(0).is_ok());
        let greedy = node("a").label(POOL, "secure").build();
        assert!(!first_metadata(&state, &greedy).0.contains_key(POOL));
        let change = metadata_change(&state, &node("a").build(), &greedy).unwrap();
        assert!(!change.metadata.labels.contains_key(POOL));
        // The node was put into the pool, or was there before that was required.
        assert_eq!(merged(&greedy, &greedy).metadata.labels[POOL], "secure");
        let honest = node("a").label(POOL, "plain").build();
        assert_eq!(first_metadata(&state, &honest).0[POOL], "plain");
    }
}
