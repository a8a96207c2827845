//! A compact table of pods, made for tens of thousands.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use skep_api::{
    Container, ContainerPort, Object, ObjectKey, ObjectMeta, PodPhase, PodSpec, PodStatus, Protocol,
    ServiceAccount, StringMap, mtls,
};

use super::{in_namespace, number};

/// The network-related fields of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pod {
    /// The pod IP, or its IPv4 counterpart; `None` before it is assigned, with `hostNetwork`, and after the pod has ended.
    pub address: Option<IpAddr>,
    /// The node; empty until the pod is scheduled.
    pub node: Box<str>,
    /// True with `hostNetwork`.
    pub host_network: bool,
    /// The phase.
    pub phase: PodPhase,
    /// The labels, shared between pods of one template.
    pub labels: Arc<StringMap>,
    /// Named container ports.
    pub ports: Arc<[NamedPort]>,
    /// Shared between pods of one template.
    pub(crate) mtls: Arc<PodMtls>,
}

/// The fields of a pod that mutual TLS depends on.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct PodMtls {
    pub(crate) account: String,
    pub(crate) permissive_ports: Option<String>,
}

impl PodMtls {
    pub(super) fn of(pod: &skep_api::Pod) -> Self {
        Self {
            account: pod.spec.account_name().to_owned(),
            permissive_ports: pod.metadata.annotations.get(mtls::PERMISSIVE_PORTS).cloned(),
        }
    }

    /// Adds the fields to a reduced pod.
    pub(super) fn add_to(&self, mut pod: skep_api::Pod) -> skep_api::Pod {
        if self.account != ServiceAccount::DEFAULT {
            pod.spec.service_account_name.clone_from(&self.account);
        }
        if let Some(ports) = &self.permissive_ports {
            pod.metadata
                .annotations
                .insert(mtls::PERMISSIVE_PORTS.to_owned(), ports.clone());
        }
        pod
    }
}

/// A named container port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedPort {
    /// Its name.
    pub name: Box<str>,
    /// TCP, UDP or SCTP.
    pub protocol: Protocol,
    /// The port.
    pub port: u16,
}

impl Pod {
    /// Extracts the fields from a pod.
    pub fn of(pod: &skep_api::Pod) -> Self {
        let spec = &pod.spec;
        let status = &pod.status;
        let ended = matches!(status.phase, PodPhase::Succeeded | PodPhase::Failed);
        let address = status.address_number().map(IpAddr::V4);
        Self {
            address: address.filter(|_| !ended && !spec.host_network),
            node: spec.node_name.as_str().into(),
            host_network: spec.host_network,
            phase: status.phase,
            labels: Arc::new(pod.metadata.labels.clone()),
            ports: named_ports(spec).filter_map(NamedPort::of).collect(),
            mtls: Arc::new(PodMtls::of(pod)),
        }
    }

    /// The port numbers with this name and protocol.
    pub(crate) fn ports_named(&self, name: &str, protocol: u8) -> impl Iterator<Item = u16> {
        let ports = self.ports.iter();
        ports
            .filter(move |port| *port.name == *name && number(port.protocol) == protocol)
            .map(|port| port.port)
    }

    /// Converts back to an API object.
    pub(super) fn object(&self, key: &ObjectKey) -> Object {
        let ports = self.ports.iter().map(|port| ContainerPort {
            name: port.name.to_string(),
            container_port: port.port.into(),
            protocol: port.protocol,
            ..ContainerPort::default()
        });
        let pod = skep_api::Pod {
            metadata: ObjectMeta {
                name: key.name.clone(),
                namespace: key.namespace.clone(),
                labels: (*self.labels).clone(),
                ..ObjectMeta::default()
            },
            spec: reduced_spec(self.node.to_string(), self.host_network, ports.collect()).into(),
            status: PodStatus {
                phase: self.phase,
                pod_ip: self.address.as_ref().map_or_default(ToString::to_string),
                ..PodStatus::default()
            },
        };
        self.mtls.add_to(pod).into()
    }

    /// Shares fields with another pod where they are equal.
    fn share(&mut self, other: &Self) {
        if self.labels == other.labels {
            self.labels = other.labels.clone();
        }
        if self.mtls == other.mtls {
            self.mtls = other.mtls.clone();
        }
        if self.ports == other.ports {
            self.ports = other.ports.clone();
        }
    }
}

impl NamedPort {
    fn of(port: &ContainerPort) -> Option<Self> {
        Some(Self {
            name: port.name.as_str().into(),
            protocol: port.protocol,
            port: port.container_port.try_into().ok()?,
        })
    }
}

/// The named ports of containers and sidecars.
pub(super) fn named_ports(spec: &PodSpec) -> impl Iterator<Item = &ContainerPort> {
    let sidecars = spec.init_containers.iter().filter(|init| init.is_sidecar());
    let containers = spec.containers.iter().chain(sidecars);
    containers
        .flat_map(|container| &container.ports)
        .filter(|port| !port.name.is_empty())
}

/// A pod spec with only these fields.
pub(super) fn reduced_spec(node_name: String, host_network: bool, ports: Vec<ContainerPort>) -> PodSpec {
    let container = (!ports.is_empty()).then(|| Container {
        ports,
        ..Container::default()
    });
    PodSpec {
        node_name,
        host_network,
        containers: container.into_iter().collect(),
        ..PodSpec::default()
    }
}

/// All pods.
#[derive(Clone, Debug, Default)]
pub(super) struct Pods {
    all: BTreeMap<Arc<ObjectKey>, Pod>,
    by_address: BTreeSet<(IpAddr, Arc<ObjectKey>)>,
    /// The smallest key, for range queries.
    nobody: Arc<ObjectKey>,
}

impl Pods {
    pub(super) fn set(&mut self, key: ObjectKey, pod: &skep_api::Pod) {
        self.remove(&key);
        let key = Arc::new(key);
        let mut pod = Pod::of(pod);
        // Pods of one template are neighbours in the order of keys.
        let before = self.all.range(..key.clone()).next_back();
        let after = self.all.range(key.clone()..).next();
        for (_, neighbour) in before.into_iter().chain(after) {
            pod.share(neighbour);
        }
        self.by_address
            .extend(pod.address.map(|address| (address, key.clone())));
        self.all.insert(key, pod);
    }

    pub(super) fn remove(&mut self, key: &ObjectKey) {
        let Some((key, pod)) = self.all.remove_entry(key) else {
            return;
        };
        if let Some(address) = pod.address {
            self.by_address.remove(&(address, key));
        }
    }

    pub(super) fn get(&self, key: &ObjectKey) -> Option<&Pod> {
        self.all.get(key)
    }

    pub(super) fn at(&self, address: IpAddr) -> Option<(&ObjectKey, &Pod)> {
        let (other, key) = self.by_address.range((address, self.nobody.clone())..).next()?;
        let pod = self.all.get(key)?;
        (*other == address).then_some((&**key, pod))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&ObjectKey, &Pod)> {
        self.list(None)
    }

    pub(super) fn list(&self, namespace: Option<&str>) -> impl Iterator<Item = (&ObjectKey, &Pod)> {
        in_namespace(&self.all, namespace)
    }
}
