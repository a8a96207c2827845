//! [`ClusterPolicy`]: a ClusterNetworkPolicy (`policy.networking.k8s.io/v1alpha2`), compiled to ordered rules.

mod compile;

use std::sync::LazyLock;

use serde::Deserialize;
use skep_api::{Kind, Namespace, PolicyType};

use super::{Allow, Peer, Ports, Selection};

/// A policy for the pods of many namespaces.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterPolicy {
    pub(crate) name: String,
    pub(crate) tier: Tier,
    pub(crate) priority: u32,
    pub(crate) subject: Selection,
    ingress: Vec<ClusterRule>,
    egress: Vec<ClusterRule>,
}

/// NetworkPolicies are evaluated between the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) enum Tier {
    Admin,
    Baseline,
}

/// One peer and port of a rule.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ClusterRule {
    pub(crate) action: Action,
    pub(crate) connections: Allow,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) enum Action {
    Accept,
    Deny,
    /// Skips the rest of the tier.
    Pass,
}

impl ClusterPolicy {
    /// ClusterNetworkPolicy.
    pub fn kind() -> Kind {
        static KIND: LazyLock<Option<Kind>> = LazyLock::new(|| {
            Kind::provisional("policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy", false)
        });
        KIND.expect("the group is not built in")
    }

    /// True if connections from pods to all pods of the namespace are denied, unless a narrower rule accepts them.
    pub fn denies_by_default(&self, namespace: &Namespace) -> bool {
        let is_general = |rule: &&ClusterRule| {
            rule.connections.ports == Ports::Any
                && rule.connections.peer == Peer::Pods(Selection::everything())
        };
        self.subject.has_all_of(namespace)
            && self
                .ingress
                .iter()
                .find(is_general)
                .is_some_and(|rule| rule.action == Action::Deny)
    }

    pub(crate) fn rules(&self, direction: PolicyType) -> &[ClusterRule] {
        match direction {
            PolicyType::Ingress => &self.ingress,
            PolicyType::Egress => &self.egress,
        }
    }

    /// The subject, and all peers that are pods.
    pub(super) fn selections(&self) -> impl Iterator<Item = &Selection> {
        let peers = self
            .ingress
            .iter()
            .chain(&self.egress)
            .filter_map(|rule| match &rule.connections.peer {
                Peer::Pods(selection) => Some(selection),
                _ => None,
            });
        peers.chain([&self.subject])
    }
}
