//! Which Services may have one address of a pool together. The rules are MetalLB's.

use crate::{Service, ServicePort, TrafficPolicy};

/// The first format in which several Services may have one address of a pool.
pub const ADDRESS_SHARING_SINCE: u32 = 11;

/// The prefixes of MetalLB's annotations. The first takes precedence.
pub const METALLB_PREFIXES: [&str; 2] = ["metallb.io/", "metallb.universe.tf/"];

/// Why two Services cannot have one address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SharingConflict {
    /// One has no sharing key, or they differ.
    #[error("they do not have the same key in the annotation metallb.io/allow-shared-ip")]
    Key,
    /// With the [label](ServicePort::label) of a common port.
    #[error("both have port {0}")]
    Port(String),
    /// One node announces the address, and it may lack the endpoints of one of them.
    #[error("they select different pods, and one has externalTrafficPolicy Local")]
    Pods,
}

impl Service {
    /// The key and the value of MetalLB's annotation of this name, with either prefix; `None` if it is empty.
    pub fn metallb_annotation(&self, name: &str) -> Option<(&str, &str)> {
        let annotations = &self.metadata.annotations;
        let (key, value) = METALLB_PREFIXES
            .into_iter()
            .find_map(|prefix| annotations.get_key_value(&format!("{prefix}{name}")))?;
        (!value.is_empty()).then_some((key.as_str(), value.as_str()))
    }

    /// The key that Services have in common which may share an address.
    pub fn sharing_key(&self) -> Option<&str> {
        self.metallb_annotation("allow-shared-ip").map(|(_, key)| key)
    }

    /// Why it cannot have one address with the other Service.
    pub fn sharing_conflict(&self, other: &Self) -> Option<SharingConflict> {
        if self.sharing_key().is_none() || self.sharing_key() != other.sharing_key() {
            return Some(SharingConflict::Key);
        }
        if let Some(port) = self.common_port(other) {
            return Some(SharingConflict::Port(port.label()));
        }
        let is_local = |service: &Self| service.spec.external_traffic_policy == Some(TrafficPolicy::Local);
        let has_same_pods =
            self.metadata.namespace == other.metadata.namespace && self.spec.selector == other.spec.selector;
        ((is_local(self) || is_local(other)) && !has_same_pods).then_some(SharingConflict::Pods)
    }

    /// A port that the other Service has too, with the same protocol.
    pub fn common_port(&self, other: &Self) -> Option<&ServicePort> {
        self.spec.ports.iter().find(|own| {
            let mut ports = other.spec.ports.iter();
            ports.any(|port| (port.port, port.protocol) == (own.port, own.protocol))
        })
    }
}
