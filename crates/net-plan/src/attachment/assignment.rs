//! The interfaces that the leader has assigned to a pod, and their status. Both are stored in pods: a new field needs a default.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
pub use skep_api::marks::{NETWORK_ASSIGNMENT as ASSIGNMENT, NETWORKS_ASSIGNED as ASSIGNED};
use skep_api::{Condition, Pod};

use super::{address::HardwareAddress, ipam::Addressing, network::Link};

/// The leader's answer to the selections of a pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Assignment {
    /// The pod must not start, for this reason.
    Waiting(String),
    /// Final: later changes of the networks concern only new pods.
    Interfaces(Vec<Attachment>),
}

/// One second interface of a pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Attachment {
    /// `NAMESPACE/NAME` of the NetworkAttachmentDefinition.
    pub network: String,
    /// The name in the pod.
    pub interface: String,
    /// The pod's number among the replicas of its workload, which its successor inherits.
    pub slot: u32,
    /// The link type and its settings.
    pub link: Link,
    /// The identity towards DHCP servers, and the address of a macvlan interface.
    pub mac: HardwareAddress,
    /// True if a lease adds to `addressing`.
    pub is_dhcp: bool,
    /// The addresses, gateways and routes.
    pub addressing: Addressing,
    /// True if all destinations outside the cluster are reached by this interface.
    pub is_default_route: bool,
}

/// An entry of Multus' annotation `network-status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InterfaceStatus {
    /// `NAMESPACE/NAME` of the NetworkAttachmentDefinition.
    pub name: String,
    /// The name in the pod.
    pub interface: String,
    /// The addresses that the interface has.
    pub ips: Vec<IpAddr>,
    /// The MAC address that the interface has.
    pub mac: HardwareAddress,
}

impl Assignment {
    /// `None` for a pod without second interfaces.
    pub fn of(pod: &Pod) -> Option<Self> {
        let parsed = serde_json::from_str(pod.metadata.annotations.get(ASSIGNMENT)?);
        Some(parsed.unwrap_or_else(|error| Self::Waiting(format!("cannot read {ASSIGNMENT}: {error}"))))
    }

    /// The interfaces of a stored pod, if the leader has assigned them.
    pub fn confirmed(pod: &Pod) -> Option<Vec<Attachment>> {
        match Self::of(pod)? {
            Self::Interfaces(all) if Condition::is_true(&pod.status.conditions, ASSIGNED) => Some(all),
            _ => None,
        }
    }

    /// Sets the annotation.
    pub fn write(&self, pod: &mut Pod) {
        let text = serde_json::to_string(self).expect("an assignment has no keys but texts");
        pod.metadata.annotations.insert(ASSIGNMENT.to_owned(), text);
    }
}
