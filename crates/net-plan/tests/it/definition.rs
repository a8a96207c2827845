//! The reference model of NetworkPolicy, word for word as Kubernetes defines it, and slowly.

use skep_api::{
    Cidr, IntOrString, Namespace, NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort, Pod, PolicyType,
    Protocol,
};

/// Everything that a connection depends on.
pub(crate) struct World<'a> {
    pub(crate) namespaces: &'a [Namespace],
    pub(crate) policies: Vec<&'a NetworkPolicy>,
}

/// The connection to evaluate.
#[derive(Clone, Copy)]
pub(crate) struct Connection<'a> {
    pub(crate) from: &'a Pod,
    pub(crate) to: &'a Pod,
    pub(crate) protocol: Protocol,
    pub(crate) port: u16,
}

impl World<'_> {
    /// True where the sender's policies allow it.
    pub(crate) fn may_leave(&self, connection: Connection<'_>) -> bool {
        let policies = self.isolating(connection.from, PolicyType::Egress);
        policies.is_empty()
            || policies
                .iter()
                .flat_map(|policy| &policy.spec.egress)
                .any(|rule| {
                    self.is_peer(&rule.to, connection.to, connection.from)
                        && has_port(&rule.ports, connection)
                })
    }

    /// True where the receiver's policies allow it.
    pub(crate) fn may_arrive(&self, connection: Connection<'_>) -> bool {
        let policies = self.isolating(connection.to, PolicyType::Ingress);
        policies.is_empty()
            || policies
                .iter()
                .flat_map(|policy| &policy.spec.ingress)
                .any(|rule| {
                    self.is_peer(&rule.from, connection.from, connection.to)
                        && has_port(&rule.ports, connection)
                })
    }

    pub(crate) fn isolating(&self, pod: &Pod, direction: PolicyType) -> Vec<&NetworkPolicy> {
        let policies = self.policies.iter().copied();
        let policies = policies.filter(|policy| {
            let types = &policy.spec.policy_types;
            let is_meant = match direction {
                _ if !types.is_empty() => types.contains(&direction),
                PolicyType::Ingress => true,
                PolicyType::Egress => !policy.spec.egress.is_empty(),
            };
            is_meant
                && policy.metadata.namespace == pod.metadata.namespace
                && policy.spec.pod_selector.matches(&pod.metadata.labels)
        });
        policies.collect()
    }

    /// `own` is the pod that the policy selects: it is of the policy's namespace.
    fn is_peer(&self, peers: &[NetworkPolicyPeer], pod: &Pod, own: &Pod) -> bool {
        peers.is_empty()
            || peers.iter().any(|peer| {
                if let Some(block) = &peer.ip_block {
                    let address = pod.status.pod_ip.parse().unwrap();
                    let has = |text: &String| text.parse::<Cidr>().unwrap().contains(address);
                    return has(&block.cidr) && !block.except.iter().any(has);
                }
                let of_namespace = match &peer.namespace_selector {
                    None => pod.metadata.namespace == own.metadata.namespace,
                    Some(selector) => {
                        let mut namespaces = self.namespaces.iter();
                        let namespace = namespaces.find(|one| one.metadata.name == pod.metadata.namespace);
                        selector.matches(&namespace.unwrap().metadata.labels)
                    }
                };
                let selector = peer.pod_selector.clone().unwrap_or_default();
                of_namespace && selector.matches(&pod.metadata.labels)
            })
    }
}

fn has_port(ports: &[NetworkPolicyPort], connection: Connection<'_>) -> bool {
    let number = i32::from(connection.port);
    ports.is_empty()
        || ports.iter().any(|port| {
            port.protocol.unwrap_or_default() == connection.protocol
                && match &port.port {
                    None => true,
                    Some(IntOrString::Int(first)) => {
                        (*first..=port.end_port.unwrap_or(*first)).contains(&number)
                    }
                    Some(IntOrString::String(name)) => {
                        let mut containers = connection.to.spec.containers.iter();
                        containers.any(|container| {
                            container.ports.iter().any(|port| {
                                port.name == *name
                                    && port.protocol == connection.protocol
                                    && port.container_port == number
                            })
                        })
                    }
                }
        })
}
