//! Evaluates network, egress and cluster policies: which pods they select, and which connections they allow. Both the rules of a
//! node and the answers of [`can_reach`](crate::reach::can_reach) are based on this.

mod allow;
pub(crate) mod api;
mod cluster;
mod compile;
mod decision;
mod matching;
mod selection;
mod tiers;

pub use cluster::ClusterPolicy;
pub use decision::{PolicyDecision, PolicyName};
pub use matching::label_keys;

pub(crate) use allow::{Allow, Peer, Ports};
pub(crate) use cluster::{Action, ClusterRule, Tier};
pub(crate) use decision::judge;
pub(crate) use matching::{Party, is_within};
pub(crate) use selection::Selection;
pub(crate) use tiers::Tiers;

use skep_api::{EgressPolicy, Kind, NetworkPolicy, PolicyType, StringMap};

use crate::facts::Facts;

/// A policy of a namespace.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Policy<'a> {
    Network(&'a NetworkPolicy),
    Egress(&'a EgressPolicy),
}

impl Policy<'_> {
    pub(crate) fn name(self) -> PolicyName {
        let (kind, metadata) = match self {
            Self::Network(policy) => (Kind::NetworkPolicy, &policy.metadata),
            Self::Egress(policy) => (Kind::EgressPolicy, &policy.metadata),
        };
        let key = metadata.key();
        PolicyName { kind, key }
    }

    /// Its allow rules for this direction.
    pub(crate) fn allows(self, direction: PolicyType) -> Vec<Allow> {
        match self {
            Self::Network(policy) => compile::network(policy, direction),
            Self::Egress(policy) => compile::egress(policy),
        }
    }
}

/// The policies that select a pod with these labels for this direction. Without any, the pod is not restricted.
pub(crate) fn restricting<'a>(
    facts: &'a Facts,
    namespace: &str,
    labels: &StringMap,
    direction: PolicyType,
) -> Vec<Policy<'a>> {
    let network = facts.list::<NetworkPolicy>(Some(namespace));
    let network = network
        .map(|(_, policy)| policy)
        .filter(|policy| policy.spec.restricts(direction) && policy.spec.pod_selector.matches(labels))
        .map(Policy::Network);
    let egress = facts.list::<EgressPolicy>(Some(namespace));
    let egress = egress
        .map(|(_, policy)| policy)
        .filter(|policy| direction == PolicyType::Egress && policy.spec.pod_selector.matches(labels))
        .map(Policy::Egress);
    network.chain(egress).collect()
}
