//! How Services of type LoadBalancer are reached from outside.

use std::collections::BTreeSet;

use crate::{Condition, ConditionStatus, Protocol, Service, ServicePort, ServiceType};

/// How a Service of type LoadBalancer is reached from outside. Its condition [`Exposure::CONDITION`] has this as its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// At an address of an [`AddressPool`](crate::AddressPool), where no other Service has its ports.
    Pool,
    /// At the addresses of all nodes, where no other Service has its ports.
    Nodes,
}

impl Exposure {
    /// The condition of a Service that shows whether it is reached from outside.
    pub const CONDITION: &'static str = "AddressAssigned";
    /// A reason why that is false: another Service has one of its ports.
    pub const PORT_TAKEN: &str = "PortTaken";
    /// A reason why that is false: it publishes a service of a stack that is stopped.
    pub const STOPPED: &str = "Stopped";

    /// The condition of a Service at the nodes' addresses that lists the ports which it has even where a program of the machine
    /// listens: its message ends with their [labels](ServicePort::label).
    pub const OVERRIDES: &'static str = "OverridesMachinePorts";

    /// The condition of a Service that offers to share its address of a pool. Its message states on which terms.
    pub const SHAREABLE: &'static str = "AddressShareable";

    /// The reason of the condition.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Pool => "FromPool",
            Self::Nodes => "NodeAddresses",
        }
    }
}

impl Service {
    /// How it is reached from outside; `None` if it is not, or if another load balancer serves it.
    pub fn exposure(&self) -> Option<Exposure> {
        if self.spec.r#type != ServiceType::LoadBalancer {
            return None;
        }
        let condition = Condition::find(&self.status.conditions, Exposure::CONDITION)
            .filter(|condition| condition.status == ConditionStatus::True)?;
        [Exposure::Pool, Exposure::Nodes]
            .into_iter()
            .find(|exposure| exposure.reason() == condition.reason)
    }

    /// True if it asks for its ports at 127.0.0.1 of the nodes too.
    pub fn wants_localhost(&self) -> bool {
        let value = self.metadata.annotations.get(crate::stack::LOCALHOST);
        value.is_some_and(|value| value == "true")
    }

    /// The labels of the ports that it has at the nodes' addresses even where a program of the machine listens. Earlier
    /// releases gave a Service all its ports in this way, and wrote no condition [`Exposure::OVERRIDES`].
    pub fn overriding_ports(&self) -> BTreeSet<String> {
        if self.exposure() != Some(Exposure::Nodes) {
            return BTreeSet::new();
        }
        let labels = self.spec.ports.iter().map(ServicePort::label);
        let Some(condition) = Condition::find(&self.status.conditions, Exposure::OVERRIDES) else {
            return labels.collect();
        };
        let listed: BTreeSet<&str> = condition.message.split_whitespace().collect();
        labels.filter(|label| listed.contains(label.as_str())).collect()
    }
}

impl ServicePort {
    /// Number and protocol, such as `53/UDP`.
    pub fn label(&self) -> String {
        let protocol = match self.protocol {
            Protocol::Tcp => "TCP",
            Protocol::Udp => "UDP",
            Protocol::Sctp => "SCTP",
        };
        format!("{}/{protocol}", self.port)
    }
}

/// The endpoint that skep itself serves at this port of the machines. No Service gets such a port at their addresses.
pub fn reserved_port(protocol: Protocol, port: i32) -> Option<&'static str> {
    match (protocol, port) {
        (Protocol::Tcp, 6443) => Some("the API for pods"),
        (Protocol::Tcp, 7443) => Some("the API"),
        (Protocol::Tcp, 7448) => Some("the transfer of images"),
        (Protocol::Udp, 7445) => Some("the heartbeats of load balancers"),
        (Protocol::Udp, 7446 | 7447 | 8472) => Some("the pod network"),
        _ => None,
    }
}
