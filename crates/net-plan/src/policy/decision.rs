//! Decides whether policies allow a connection, and names the policy that decides.

use std::fmt;

use skep_api::{Kind, ObjectKey, PolicyType, Service};

use super::{Action, Allow, ClusterPolicy, ClusterRule, Party, Policy, Tier, Tiers, api, restricting};
use crate::facts::{Facts, Pod};

/// Kind and key of a policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyName {
    /// NetworkPolicy, EgressPolicy or ClusterNetworkPolicy.
    pub kind: Kind,
    /// Its namespace and name.
    pub key: ObjectKey,
}

impl fmt::Display for PolicyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.key)
    }
}

/// The decision of the policies at one end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PolicyDecision {
    /// No policy restricts the pod in this direction.
    Free,
    /// A policy lets it through.
    Allowed {
        /// The policy.
        by: PolicyName,
        /// The field that allows it, such as `spec.ingress[0].from[1]`.
        field: String,
    },
    /// These policies restrict the pod, and none lets the connection through.
    Refused(Vec<PolicyName>),
    /// A rule of a ClusterNetworkPolicy denies it.
    Denied {
        /// The policy.
        by: PolicyName,
        /// The field that matches the connection.
        field: String,
    },
}

impl PolicyDecision {
    /// The policies that stop the connection; `None` if it passes.
    pub(crate) fn refusal(&self) -> Option<&[PolicyName]> {
        match self {
            Self::Free | Self::Allowed { .. } => None,
            Self::Refused(policies) => Some(policies),
            Self::Denied { by, .. } => Some(std::slice::from_ref(by)),
        }
    }
}

impl Tiers<'_> {
    /// Asks the admin tier, then the policies of the namespace, and the baseline if these leave the pod free.
    pub(crate) fn decide(
        &self,
        matches: impl Fn(&ClusterRule) -> bool,
        of_namespace: impl FnOnce() -> PolicyDecision,
    ) -> PolicyDecision {
        let of_tier = |tier| {
            let (policy, rule) = self.rules(tier).find(|(_, rule)| matches(rule))?;
            let by = PolicyName {
                kind: ClusterPolicy::kind(),
                key: ObjectKey::cluster(&policy.name),
            };
            let field = rule.connections.field.clone();
            match rule.action {
                Action::Accept => Some(PolicyDecision::Allowed { by, field }),
                Action::Deny => Some(PolicyDecision::Denied { by, field }),
                Action::Pass => None,
            }
        };
        match of_tier(Tier::Admin).unwrap_or_else(of_namespace) {
            PolicyDecision::Free => of_tier(Tier::Baseline).unwrap_or(PolicyDecision::Free),
            decision => decision,
        }
    }
}

/// Evaluates the policies of a pod for a connection with a peer, at this protocol and port of the server.
pub(crate) fn judge(
    facts: &Facts,
    direction: PolicyType,
    (key, pod): (&ObjectKey, &Pod),
    peer: Party<'_>,
    port: (u8, u16),
) -> PolicyDecision {
    let server = match direction {
        PolicyType::Ingress => Party {
            pod: Some((key, pod)),
            ..Party::default()
        },
        PolicyType::Egress => peer,
    };
    let is_api = direction == PolicyType::Egress
        && peer.pod.is_none()
        && port == (6, Service::API_TARGET_PORT)
        && peer.address.is_some_and(|address| api::is_agent(facts, address));
    let admits = |allow: &Allow| {
        allow.admits(facts, peer, server, port)
            || is_api && allow.names_api(facts, api::published_address(facts))
    };
    Tiers::of(facts, &key.namespace, &pod.labels, direction).decide(
        |rule| admits(&rule.connections),
        || {
            of_namespace(
                &restricting(facts, &key.namespace, &pod.labels, direction),
                direction,
                admits,
            )
        },
    )
}

fn of_namespace(
    policies: &[Policy<'_>],
    direction: PolicyType,
    admits: impl Fn(&Allow) -> bool,
) -> PolicyDecision {
    if policies.is_empty() {
        return PolicyDecision::Free;
    }
    for policy in policies {
        let mut allows = policy.allows(direction).into_iter();
        if let Some(allow) = allows.find(&admits) {
            return PolicyDecision::Allowed {
                by: policy.name(),
                field: allow.field,
            };
        }
    }
    PolicyDecision::Refused(policies.iter().map(|policy| policy.name()).collect())
}
