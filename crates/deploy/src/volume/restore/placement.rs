//! Which node of the cluster takes the data of each node of the backup.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use serde_json::Value;
use skep_api::Node;
use skep_client::{Header, live};
use skep_volume_backup::objects::own_kind;

use super::Restore;

pub(super) struct Nodes {
    live: Vec<Node>,
    /// The uids in the backup, by name.
    saved: BTreeMap<String, String>,
    /// By the name in the backup.
    successors: BTreeMap<String, String>,
}

impl Nodes {
    pub(super) async fn list(restore: Restore<'_>, saved: &[Value]) -> anyhow::Result<Self> {
        let saved = saved.iter().filter(|object| own_kind(object) == "Node");
        let nodes = Self {
            live: live::list_as::<Node>(restore.ctx, "", "").await?,
            saved: saved
                .map(Header::of)
                .map(|node| (node.name().to_owned(), node.uid().to_owned()))
                .collect(),
            successors: restore.options.nodes.clone(),
        };
        for (old, new) in &nodes.successors {
            let known = Vec::from_iter(nodes.saved.keys().map(String::as_str)).join(", ");
            ensure!(
                nodes.saved.contains_key(old),
                "--node: the backup has no node {old}, only {known}"
            );
            ensure!(
                nodes.is_ready(new),
                "--node: there is no ready node {new}: see `skep get nodes`"
            );
        }
        Ok(nodes)
    }

    pub(super) fn get(&self, name: &str) -> Option<&Node> {
        self.live.iter().find(|node| node.metadata.name == name)
    }

    pub(super) fn is_ready(&self, name: &str) -> bool {
        self.get(name).is_some_and(Node::serves_volumes)
    }

    /// True if the cluster's node is the very one that the backup knows by the old name.
    pub(super) fn is_same(&self, old: &str, new: &str) -> bool {
        self.get(new)
            .is_some_and(|node| self.saved.get(old) == Some(&node.metadata.uid))
    }

    /// Notes that data of the old node is on this one already, so that the rest follows it.
    pub(super) fn prefer(&mut self, old: &str, new: &str) {
        if old == new || !self.is_ready(old) {
            self.successors
                .entry(old.to_owned())
                .or_insert_with(|| new.to_owned());
        }
    }

    /// Chooses a successor for each of the old nodes. A node that is still there keeps its data, also while it is cordoned.
    pub(super) fn place(&mut self, old: &BTreeSet<&str>, format: u32) -> anyhow::Result<()> {
        let mut open = Vec::from_iter(self.live.iter().filter(|node| {
            node.serves_volumes()
                && node.supports_format(format)
                && (!node.spec.unschedulable || old.contains(node.metadata.name.as_str()))
        }));
        open.sort_by_key(|node| {
            (
                node.spec.taints.len(),
                self.saved.contains_key(&node.metadata.name),
            )
        });
        assign(
            &mut self.successors,
            old,
            &Vec::from_iter(open.iter().map(|node| node.metadata.name.as_str())),
        );
        ensure!(
            old.iter().all(|name| self.successors.contains_key(*name)),
            "no node can take the volumes: one has to be ready, not cordoned, and without an older agent"
        );
        Ok(())
    }

    /// After [`Self::place`].
    pub(super) fn successor<'a>(&'a self, old: &'a str) -> &'a str {
        self.successors.get(old).map_or(old, String::as_str)
    }
}

/// Data that shared a node does so again, as a pod may need it together. Other data stays apart while there are nodes to spare.
fn assign(successors: &mut BTreeMap<String, String>, old: &BTreeSet<&str>, nodes: &[&str]) {
    for name in nodes.iter().filter(|name| old.contains(**name)) {
        successors
            .entry((*name).to_owned())
            .or_insert_with(|| (*name).to_owned());
    }
    for name in old {
        let least_used = nodes
            .iter()
            .min_by_key(|node| successors.values().filter(|taken| taken == *node).count());
        if let Some(node) = least_used {
            successors
                .entry((*name).to_owned())
                .or_insert_with(|| (*node).to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_volumes_of_a_replaced_node_go_to_its_replacement() {
        let placed = |nodes: &[&str]| {
            let mut successors = BTreeMap::new();
            assign(&mut successors, &["a", "b"].into(), nodes);
            Vec::from_iter(successors.into_values())
        };
        assert_eq!(placed(&["b", "c"]), ["c", "b"]);
        assert_eq!(placed(&["b"]), ["b", "b"]);
    }
}
