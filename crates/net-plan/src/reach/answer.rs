//! The result of `can_reach`, with its reasons.

use std::fmt;

use skep_api::{Kind, ObjectKey, PolicyType, Protocol, mtls};

use super::{Port, Server};
use crate::{
    facts::{number, protocol_name},
    policy::PolicyDecision,
};

/// Whether a connection is allowed, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reachability {
    /// True if the connection is allowed.
    pub allowed: bool,
    /// The reasons, from client to server; empty if no policy concerns either.
    pub reasons: Vec<Reason>,
}

/// A reason for the decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The decision of the policies at one end.
    Policies {
        /// The pod at that end.
        pod: ObjectKey,
        /// Egress for the client, Ingress for the server.
        direction: PolicyType,
        /// The decision.
        verdict: PolicyDecision,
    },
    /// The pod connects to itself.
    Itself(ObjectKey),
    /// The client is the node that the pod runs on.
    OwnNode(ObjectKey),
    /// The connection ends at a node's proxy, which opens another one.
    Proxy {
        /// The Ingress that has the host.
        ingress: ObjectKey,
        /// The node of the proxy.
        node: String,
    },
    /// The listener and rule of a Gateway that take the connection; or that none is consulted.
    Routed(String),
    /// Why a Gateway does not pass it on.
    NotRouted(String),
    /// The client has no certificate, and this pod refuses plaintext.
    Plaintext(ObjectKey),
    /// There is no such object.
    Unknown(Kind, ObjectKey),
    /// The pod has no address.
    NotRunning(ObjectKey),
    /// The question lacks a port.
    NoPort,
    /// There is no such name in the cluster's DNS: why.
    NoSuchName(String, String),
    /// The service or pod does not have this port.
    NoSuchPort {
        /// The service or pod.
        server: Server,
        /// The port.
        port: Port,
        /// Its protocol.
        protocol: Protocol,
    },
    /// The service has no endpoint that takes connections.
    NoEndpoint(ObjectKey),
}

impl Reachability {
    /// That for several connections, all of which have to be allowed: the first refusal, else the first answer.
    pub fn of_all(answers: impl IntoIterator<Item = Self>) -> Option<Self> {
        let mut answers = answers.into_iter();
        let first = answers.next()?;
        if !first.allowed {
            return Some(first);
        }
        Some(answers.find(|answer| !answer.allowed).unwrap_or(first))
    }
}

impl From<Vec<Reason>> for Reachability {
    fn from(reasons: Vec<Reason>) -> Self {
        Self {
            allowed: reasons.iter().all(Reason::allows),
            reasons,
        }
    }
}

impl From<Reason> for Reachability {
    fn from(reason: Reason) -> Self {
        vec![reason].into()
    }
}

impl Reason {
    fn allows(&self) -> bool {
        match self {
            Self::Policies { verdict, .. } => verdict.refusal().is_none(),
            Self::Itself(_) | Self::OwnNode(_) | Self::Proxy { .. } | Self::Routed(_) => true,
            _ => false,
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Policies {
                pod,
                direction,
                verdict,
            } => policies(f, pod, *direction, verdict),
            Self::Itself(pod) => write!(f, "a pod always reaches itself: {pod}"),
            Self::OwnNode(pod) => write!(f, "a node always reaches its own pods: {pod}"),
            Self::Proxy { ingress, node } => write!(
                f,
                "Ingress {ingress} has the host: requests continue from node {node}"
            ),
            Self::Routed(text) | Self::NotRouted(text) => f.write_str(text),
            Self::Plaintext(pod) => write!(
                f,
                "{pod} accepts mutual TLS only ({}=strict), and the connection would be plaintext",
                mtls::LABEL
            ),
            Self::Unknown(kind, key) => write!(f, "there is no {kind} {key}"),
            Self::NotRunning(pod) => write!(f, "Pod {pod} has no address: it is not running"),
            Self::NoPort => f.write_str("a port is missing; write it after a colon, such as pod/web:8080"),
            Self::NoSuchName(name, why) => write!(f, "there is no name {name}: {why}"),
            Self::NoSuchPort {
                server,
                port,
                protocol,
            } => {
                let protocol = protocol_name(number(*protocol));
                write!(f, "{server} has no port {port}/{protocol}")
            }
            Self::NoEndpoint(service) => write!(f, "Service {service} has no endpoint that is ready"),
        }
    }
}

fn policies(
    f: &mut fmt::Formatter<'_>,
    pod: &ObjectKey,
    direction: PolicyType,
    verdict: &PolicyDecision,
) -> fmt::Result {
    let what = match direction {
        PolicyType::Egress => "connections from",
        PolicyType::Ingress => "connections to",
    };
    match verdict {
        PolicyDecision::Free => write!(f, "no policy restricts {what} {pod}"),
        PolicyDecision::Allowed { by, field } => write!(f, "{by} allows it among {what} {pod}: {field}"),
        PolicyDecision::Denied { by, field } => write!(f, "{by} denies it among {what} {pod}: {field}"),
        PolicyDecision::Refused(policies) => {
            write!(
                f,
                "no rule allows it among {what} {pod}, which are restricted by "
            )?;
            let names: Vec<String> = policies.iter().map(ToString::to_string).collect();
            f.write_str(&names.join(", "))
        }
    }
}

impl fmt::Display for Reachability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.allowed { "yes" } else { "no" })?;
        self.reasons
            .iter()
            .try_for_each(|reason| write!(f, "\n  {reason}"))
    }
}
