//! The cluster's setting for WireGuard, in two annotations of the namespace `kube-system`.

use super::{Tunnels, is_awaited};
use crate::marks;
use crate::{Namespace, Node, ObjectKey};

/// The most nodes that a description names.
const NAMED_MAX: usize = 5;

/// Names a set of keys, one for each node: the time at which they were requested. Nodes only compare it.
pub type Generation = String;

/// How packets travel between nodes; `None` stands for plain text.
///
/// Nodes accept both ways while they differ, so switching on, switching off and rotating keys are the same transition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Encryption {
    /// The way that a node sends once the receiver is ready for it.
    pub wanted: Option<Generation>,
    /// The last way that all nodes sent. The leader sets it to `wanted` when they do.
    pub settled: Option<Generation>,
}

impl Encryption {
    /// The annotation for [`Encryption::wanted`].
    pub const WANTED: &str = marks::WIREGUARD_WANTED;
    /// The annotation for [`Encryption::settled`].
    pub const SETTLED: &str = marks::WIREGUARD_SETTLED;

    /// The namespace that has the annotations.
    pub fn key() -> ObjectKey {
        ObjectKey::cluster("kube-system")
    }

    /// Reads the setting from the namespace of [`Encryption::key`].
    pub fn of(namespace: Option<&Namespace>) -> Self {
        let read = |key| namespace?.metadata.annotations.get(key).cloned();
        Self {
            wanted: read(Self::WANTED),
            settled: read(Self::SETTLED),
        }
    }

    /// Writes the setting to the namespace of [`Encryption::key`].
    pub fn write(&self, namespace: &mut Namespace) {
        let annotations = &mut namespace.metadata.annotations;
        for (key, value) in [(Self::WANTED, &self.wanted), (Self::SETTLED, &self.settled)] {
            annotations.remove(key);
            annotations.extend(value.clone().map(|value| (key.to_owned(), value)));
        }
    }

    /// The generations for which nodes keep keys, the settled one first.
    pub fn generations(&self) -> Vec<&Generation> {
        let mut all = Vec::from_iter(self.settled.iter().chain(&self.wanted));
        all.dedup();
        all
    }

    /// True unless a transition is in progress.
    pub fn is_settled(&self) -> bool {
        self.wanted == self.settled
    }

    /// True if nodes neither send nor accept plain text.
    pub fn is_enforced(&self) -> bool {
        self.wanted.is_some() && self.settled.is_some()
    }

    /// True if a node does not yet send as wanted. One without the settled key loses nothing with it, and holds nothing up.
    pub fn waits_for(&self, node: &Node) -> bool {
        let report = Tunnels::of(node).unwrap_or_default();
        let uses_settled = self.settled.iter().all(|old| report.wireguard.contains_key(old));
        !self.is_settled() && is_awaited(node) && uses_settled && report.sends != self.wanted
    }

    /// The state of a cluster with these nodes, for people.
    pub fn describe<'a>(&self, nodes: impl IntoIterator<Item = &'a Node>) -> String {
        let nodes = Vec::from_iter(nodes);
        let has_key = |node: &Node| Tunnels::of(node).is_some_and(|report| !report.wireguard.is_empty());
        let state = match (&self.wanted, &self.settled) {
            (None, None) => return "not encrypted".to_owned(),
            // A tunnel has two ends.
            (Some(_), None) if nodes.iter().filter(|node| has_key(node)).count() < 2 => {
                "not encrypted yet, switching WireGuard on"
            }
            (Some(_), None) => "partly encrypted, switching WireGuard on",
            (None, Some(_)) => "partly encrypted, switching WireGuard off",
            _ if self.is_settled() => "encrypted with WireGuard",
            _ => "encrypted with WireGuard, rotating keys",
        };
        let behind = nodes.into_iter().filter(|node| {
            let is_done = || Tunnels::of(node).is_some_and(|report| self.is_done(&report));
            self.waits_for(node) || (self.is_settled() && is_awaited(node) && !is_done())
        });
        let mut names = Vec::from_iter(behind.map(|node| node.metadata.name.clone()));
        if names.len() > NAMED_MAX {
            let more = names.split_off(NAMED_MAX).len();
            names.push(format!("{more} more"));
        }
        if names.is_empty() {
            state.to_owned()
        } else {
            format!("{state}; waiting for {}", names.join(", "))
        }
    }

    /// True if a node has ended the transition: it has the wanted key alone, and accepts nothing else.
    pub fn is_done(&self, report: &Tunnels) -> bool {
        report.wireguard.keys().eq(&self.wanted) && report.enforced == self.wanted.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tunnels::{Listener, WireguardKey};

    #[test]
    fn nothing_is_encrypted_until_two_nodes_have_a_key() {
        let mut report = Tunnels::default();
        let key = WireguardKey([1; 32]);
        report
            .wireguard
            .insert("1".to_owned(), Listener { key, port: 7446 });
        let without = Node::default();
        let mut with = Node::default();
        with.metadata
            .annotations
            .insert(Tunnels::ANNOTATION.to_owned(), report.to_annotation());
        let switching = Encryption {
            wanted: Some("1".to_owned()),
            settled: None,
        };
        assert!(
            switching
                .describe([&with, &without])
                .starts_with("not encrypted yet")
        );
        assert!(
            switching
                .describe([&with, &with, &without])
                .starts_with("partly encrypted")
        );
    }
}
