//! Decides whether policies allow a connection, and names the policy that decides.

use std::fmt;

use skep_api::{Kind, ObjectKey, PolicyType};

use super::{Party, restricting};
use crate::facts::{Facts, Pod};

/// Kind and key of a policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyName {
    /// NetworkPolicy or EgressPolicy.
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
}

/// Evaluates the policies of a pod for a connection with a peer, at this protocol and port of the server.
pub(crate) fn judge(
    facts: &Facts,
    direction: PolicyType,
    (key, pod): (&ObjectKey, &Pod),
    peer: Party<'_>,
    port: (u8, u16),
) -> PolicyDecision {
    let policies = restricting(facts, &key.namespace, &pod.labels, direction);
    if policies.is_empty() {
        return PolicyDecision::Free;
    }
    let server = match direction {
        PolicyType::Ingress => Party {
            pod: Some((key, pod)),
            ..Party::default()
        },
        PolicyType::Egress => peer,
    };
    for policy in &policies {
        let mut allows = policy.allows(direction).into_iter();
        if let Some(allow) = allows.find(|allow| allow.admits(facts, peer, server, port)) {
            return PolicyDecision::Allowed {
                by: policy.name(),
                field: allow.field,
            };
        }
    }
    PolicyDecision::Refused(policies.iter().map(|policy| policy.name()).collect())
}
