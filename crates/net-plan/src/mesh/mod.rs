//! Mutual TLS between workloads as data: who is at an address, what a pod accepts, and the rules that divert its connections to
//! the proxy.

mod capture;
mod peer;

pub use capture::{Capture, INBOUND_PORT, OUTBOUND_PORT, PROXY_MARK, delivery_source};
pub(crate) use capture::{divert, skip_proxy};
pub use peer::Peer;
use skep_api::{
    ObjectKey,
    mtls::{self, Mode},
};

use crate::facts::Facts;

/// The inbound connections that a pod accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// `None` without mutual TLS.
    pub mode: Option<Mode>,
    /// Exceptions from the strict mode.
    pub permissive_ports: Vec<u16>,
}

impl Policy {
    /// From the label of the pod's namespace and the pod's annotation.
    pub fn of(facts: &Facts, pod: &ObjectKey) -> Self {
        let ports = facts
            .pod(pod)
            .and_then(|pod| pod.mtls.permissive_ports.as_deref());
        Self {
            mode: mode(facts, &pod.namespace),
            permissive_ports: ports.and_then(mtls::parse_ports).unwrap_or_default(),
        }
    }

    /// True if clients without a certificate may connect to this port.
    pub fn accepts_plaintext(&self, port: u16) -> bool {
        self.mode != Some(Mode::Strict) || self.permissive_ports.contains(&port)
    }
}

/// The namespaces with mutual TLS.
pub fn namespaces(facts: &Facts) -> impl Iterator<Item = &String> {
    let all = facts.list::<skep_api::Namespace>(None);
    all.filter(|(_, namespace)| Mode::of(namespace).is_some())
        .map(|(key, _)| &key.name)
}

pub(crate) fn mode(facts: &Facts, namespace: &str) -> Option<Mode> {
    Mode::of(facts.get(&ObjectKey::cluster(namespace))?)
}
