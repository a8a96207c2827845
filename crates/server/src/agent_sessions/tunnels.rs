//! Copies an agent's report of its tunnels to the annotation of its own node.

use skep_api::{Node, tunnels::Tunnels};

/// The longest report: all nodes receive it.
const BYTES_MAX: usize = 2048;

/// Takes the report from a node as its agent sent it into `reported`. An invalid one counts as not yet known.
pub(super) fn take_report(sent: Option<&String>, reported: &mut Node) {
    let annotations = &mut reported.metadata.annotations;
    let Some(sent) = sent else {
        annotations.remove(Tunnels::ANNOTATION);
        return;
    };
    let is_valid = sent.len() <= BYTES_MAX && serde_json::from_str::<Tunnels>(sent).is_ok();
    let report = if is_valid { sent.clone() } else { String::new() };
    annotations.insert(Tunnels::ANNOTATION.to_owned(), report);
}

/// Takes keys that other nodes have published out of a report. With a copy, a node would divert the packets for their pods.
pub(super) fn drop_foreign_keys<'a>(nodes: impl Iterator<Item = &'a Node>, reported: &mut Node) {
    let Some(mut report) = Tunnels::of(reported).filter(|report| !report.wireguard.is_empty()) else {
        return;
    };
    for other in nodes.filter(|other| other.metadata.name != reported.metadata.name) {
        for taken in Tunnels::of(other).unwrap_or_default().wireguard.values() {
            if report.wireguard.values().any(|own| own.key == taken.key) {
                report.wireguard.retain(|_, own| own.key != taken.key);
                let owner = &other.metadata.name;
                report.problem =
                    format!("its WireGuard key is that of node {owner}: run `skep reset`, and join again");
            }
        }
    }
    let annotations = &mut reported.metadata.annotations;
    annotations.insert(Tunnels::ANNOTATION.to_owned(), report.to_annotation());
}

/// The annotation that the node should have; `stored` is `None` for a new node, which has no tunnels yet.
pub(super) fn annotation(stored: Option<&Node>, reported: &Node) -> Option<String> {
    let report = reported.metadata.annotations.get(Tunnels::ANNOTATION)?;
    match stored {
        _ if !report.is_empty() => Some(report.clone()),
        Some(stored) => stored.metadata.annotations.get(Tunnels::ANNOTATION).cloned(),
        None => Some(Tunnels::default().to_annotation()),
    }
}

/// The stored node with the reported annotation; `None` if it has it.
pub(super) fn change(stored: &Node, reported: &Node) -> Option<Node> {
    let wanted = annotation(Some(stored), reported);
    (stored.metadata.annotations.get(Tunnels::ANNOTATION) != wanted.as_ref()).then(|| with(stored, wanted))
}

/// The node with this annotation, or without any.
pub(super) fn with(node: &Node, annotation: Option<String>) -> Node {
    let mut node = node.clone();
    let annotations = &mut node.metadata.annotations;
    annotations.remove(Tunnels::ANNOTATION);
    annotations.extend(annotation.map(|report| (Tunnels::ANNOTATION.to_owned(), report)));
    node
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(report: Option<&str>) -> Node {
        let mut node = Node::default();
        take_report(report.map(str::to_owned).as_ref(), &mut node);
        node
    }

    #[test]
    fn a_restarted_agent_keeps_its_report_and_an_older_one_loses_it() {
        let stored = sent(Some("{}"));
        assert_eq!(change(&stored, &sent(Some(""))), None);
        assert_eq!(change(&stored, &sent(Some("no report"))), None);
        assert_eq!(change(&stored, &sent(None)), Some(Node::default()));
    }

    #[test]
    fn a_node_cannot_publish_the_key_of_another() {
        let report = format!(
            r#"{{"wireguard": {{"1": {{"key": "{}=", "port": 7446}}}}}}"#,
            "A".repeat(43)
        );
        let mut owner = sent(Some(&report));
        let mut thief = sent(Some(&report));
        owner.metadata.name = "owner".to_owned();
        let stored = [owner.clone()];
        drop_foreign_keys(stored.iter(), &mut owner);
        drop_foreign_keys(stored.iter(), &mut thief);
        let keys = |node| Tunnels::of(node).map(|report| report.wireguard.len());
        assert_eq!((keys(&owner), keys(&thief)), (Some(1), Some(0)));
    }

    #[test]
    fn an_upgraded_agent_has_no_report_before_its_tunnels_are_changed() {
        let stored = Node::default();
        let starting = sent(Some(""));
        assert_eq!(annotation(Some(&stored), &starting), None);
        assert_eq!(annotation(None, &starting).as_deref(), Some("{}"));
    }
}
