//! The owner of an IP address, as a proxy sees it.

use std::net::IpAddr;

use skep_api::{Node, ObjectKey, mtls::SpiffeId};
use skep_proto::FlowEnd;

use crate::{
    facts::{Facts, Pod},
    planner::gateway_of,
    settings::Settings,
};

/// Labels that name the workload of a pod, by precedence.
const WORKLOAD_LABELS: [&str; 4] = ["app.kubernetes.io/name", "app", "k8s-app", "job-name"];

/// The client or server of a connection, as identified by its address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Peer {
    /// A pod with a network of its own.
    Pod {
        /// The ServiceAccount that the pod's certificate must name.
        account: ObjectKey,
        /// Its Deployment, the value of a label such as `app`, or its own name.
        workload: String,
        /// True in a namespace with mutual TLS.
        is_meshed: bool,
    },
    /// A node's address in the pod CIDR: its processes, and the clients that it forwards.
    Node(String),
    /// A cluster IP, for connections that reach no endpoint.
    Service(ObjectKey),
    /// Any other address outside the pod CIDR.
    External,
    /// An address of the pod CIDR that no known pod has.
    Unknown,
}

impl Peer {
    /// The owner of an address.
    pub fn at(facts: &Facts, settings: &Settings, address: IpAddr) -> Self {
        if let Some((key, pod)) = facts.pod_at(address) {
            return Self::Pod {
                account: ObjectKey::new(&key.namespace, &pod.mtls.account),
                workload: workload(&key.name, pod).to_owned(),
                is_meshed: super::mode(facts, &key.namespace).is_some(),
            };
        }
        let number = facts.ipv4_of(address);
        if !settings.pods.contains(number) {
            return facts
                .service_at(address)
                .cloned()
                .map_or(Self::External, Self::Service);
        }
        let node = facts
            .list::<Node>(None)
            .find(|(_, node)| gateway_of(node) == Some(number));
        node.map_or(Self::Unknown, |(key, _)| Self::Node(key.name.clone()))
    }

    /// The identity that a certificate from this peer has to have.
    pub fn id(&self) -> Option<SpiffeId> {
        match self {
            Self::Pod { account, .. } => Some(SpiffeId::Account(account.clone())),
            Self::Node(name) => Some(SpiffeId::Node(name.clone())),
            Self::Service(_) | Self::External | Self::Unknown => None,
        }
    }

    /// True if a proxy receives the connections to this peer.
    pub fn is_meshed(&self) -> bool {
        matches!(self, Self::Pod { is_meshed: true, .. })
    }
}

impl From<&Peer> for FlowEnd {
    fn from(peer: &Peer) -> Self {
        let named = |workload: &str| Self {
            workload: workload.to_owned(),
            ..Self::default()
        };
        match peer {
            Peer::Pod {
                account, workload, ..
            } => Self {
                namespace: account.namespace.clone(),
                workload: workload.clone(),
                service_account: account.name.clone(),
            },
            Peer::Service(key) => Self {
                namespace: key.namespace.clone(),
                ..named(&format!("service/{}", key.name))
            },
            Peer::Node(_) => named("(node)"),
            Peer::External => named("(external)"),
            Peer::Unknown => named("(other)"),
        }
    }
}

fn workload<'a>(name: &'a str, pod: &'a Pod) -> &'a str {
    let deployment = pod.labels.get("pod-template-hash").and_then(|hash| {
        let (replica_set, _) = name.rsplit_once('-')?;
        replica_set.strip_suffix(hash.as_str())?.strip_suffix('-')
    });
    let labelled = || WORKLOAD_LABELS.iter().find_map(|label| pod.labels.get(label));
    deployment
        .or_else(|| labelled().map(String::as_str))
        .unwrap_or(name)
}
