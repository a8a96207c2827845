//! [`Tiers`]: the ClusterNetworkPolicies of a pod.

use skep_api::{PolicyType, StringMap};

use super::{ClusterPolicy, ClusterRule, Tier};
use crate::facts::Facts;

/// The cluster policies that have rules for one pod and direction, by priority.
#[derive(PartialEq)]
pub(crate) struct Tiers<'a> {
    direction: PolicyType,
    policies: Vec<&'a ClusterPolicy>,
}

impl<'a> Tiers<'a> {
    pub(crate) fn of(facts: &'a Facts, namespace: &str, labels: &StringMap, direction: PolicyType) -> Self {
        let applies = |policy: &&ClusterPolicy| {
            !policy.rules(direction).is_empty() && policy.subject.has(facts, namespace, labels)
        };
        let policies = facts.cluster_policies().iter().filter(applies).collect();
        Self { direction, policies }
    }

    /// In the order of evaluation.
    pub(crate) fn rules(&self, tier: Tier) -> impl Iterator<Item = (&'a ClusterPolicy, &'a ClusterRule)> {
        let direction = self.direction;
        let policies = self
            .policies
            .iter()
            .copied()
            .filter(move |policy| policy.tier == tier);
        policies.flat_map(move |policy| policy.rules(direction).iter().map(move |rule| (policy, rule)))
    }
}
