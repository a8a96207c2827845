//! Builds the Node object.

use skep_agent_node::{Bridge, MachineFacts, Pressures, clock, config::AgentConfig};
use skep_agent_runtime::{EngineInfo, ImageInfo};
use skep_agent_storage::{csi::Csi, replication};
use skep_api::{
    ConditionStatus, ContainerImage, Node, NodeAddress, NodeAddressType, NodeCondition, NodeConditionType,
    NodeEngine, NodeIngress, NodeRuntimeHandler, NodeRuntimeHandlerFeatures, NodeStatus, StorageDriver,
    Struct, Time, convert, node_label, tunnels::Tunnels, well_known::HOSTNAME,
};

use super::{conditions::conditions, handles::Handles};
use crate::{devices::Devices, engine::EngineState};

/// The most reported images, largest first, as in Kubernetes.
const IMAGES_MAX: usize = 50;

/// The most reported names of an image.
const IMAGE_NAMES_MAX: usize = 5;

/// kube-scheduler places pods that use these only on nodes that declare them. Sorted.
const DECLARED_FEATURES: [&str; 2] = [
    "InPlacePodLevelResourcesVerticalScaling",
    "RestartAllContainersOnContainerExits",
];

/// The inputs for a Node object.
pub(super) struct NodeView<'a> {
    pub(super) config: &'a AgentConfig,
    pub(super) devices: &'a Devices,
    pub(super) facts: &'a MachineFacts,
    /// See [`skep_agent_node::PodAddresses::host_ip`]. Without one, a machine without an uplink could publish no load balancer or Ingress.
    pub(super) host_ip: String,
    /// The reason for which no pods are started although machine and engine are healthy.
    pub(super) barred: Option<(&'static str, String)>,
    pub(super) engine: &'a EngineState,
    pub(super) starts_with: Option<NodeEngine>,
    pub(super) bridge: &'a Bridge,
    pub(super) pressures: &'a Pressures,
    pub(super) engine_error: Option<&'a str>,
    pub(super) images: &'a [ImageInfo],
    pub(super) ingress: Option<NodeIngress>,
    /// Addresses of load balancers that the node announces.
    pub(super) announced: Vec<String>,
    pub(super) tunnels: Option<Tunnels>,
    pub(super) csi: &'a Csi,
    pub(super) before: &'a [NodeCondition],
}

/// The Node for registration, before the images are known.
pub(crate) fn hello(handles: &Handles, engine: &EngineState) -> Struct {
    let facts = handles.machine.facts();
    let pressures = handles.health.pressures();
    let view = NodeView {
        config: &handles.config,
        devices: &handles.devices,
        facts: &facts,
        host_ip: handles.addresses.host_ip(),
        barred: handles.health.barred(),
        engine,
        starts_with: super::engine::describe(handles),
        bridge: &Bridge::Untried,
        pressures: &pressures,
        engine_error: None,
        images: &[],
        ingress: handles.ingress.status(),
        announced: Vec::new(),
        tunnels: handles.health.tunnels(),
        csi: &handles.storage.csi,
        before: &[],
    };
    let mut node = node(&view, clock::now());
    if handles.config.connects_pods() && handles.config.ingress.is_none() {
        let key = skep_net_plan::facts::NO_INGRESS.to_owned();
        node.metadata.annotations.insert(key, "true".to_owned());
    }
    convert::to_struct(&node.into())
}

/// The Node with its current status.
pub(super) fn node(view: &NodeView<'_>, now: Time) -> Node {
    let NodeView {
        config,
        facts,
        engine,
        ..
    } = view;
    let mut node = Node::default();
    node.metadata.name.clone_from(&config.node_name);
    node.metadata.labels.clone_from(&config.labels);
    for (key, value) in [
        (HOSTNAME, &config.node_name),
        (node_label::OS, &facts.info.operating_system),
        (node_label::ARCH, &facts.info.architecture),
        (node_label::INSTANCE_TYPE, &facts.instance_type),
    ] {
        if !value.is_empty() {
            node.metadata
                .labels
                .entry(key.to_owned())
                .or_insert_with(|| value.clone());
        }
    }
    for (key, value) in view.devices.gpu_labels() {
        node.metadata.labels.entry(key.to_owned()).or_insert(value);
    }
    if config.connects_pods() {
        let report = view.tunnels.as_ref().map(Tunnels::to_annotation);
        let annotations = &mut node.metadata.annotations;
        annotations.insert(Tunnels::ANNOTATION.to_owned(), report.unwrap_or_default());
    }
    node.spec.taints.clone_from(&config.taints);
    let mut info = facts.info.clone();
    if let Some(engine) = &engine.info {
        info.container_runtime_version = format!("docker://{}", engine.version);
    }
    let (all, there) = view.devices.amounts();
    let mut capacity = facts.capacity.clone();
    let mut allocatable = facts.allocatable.clone();
    capacity.extend(all);
    allocatable.extend(there);
    node.status = NodeStatus {
        capacity,
        allocatable,
        conditions: dated(view, now),
        addresses: addresses(view),
        node_info: info,
        images: images(view.images),
        engine: view.starts_with.clone(),
        ingress: view.ingress.clone(),
        upgrade: view.config.host.as_ref().and_then(skep_upgrade::Host::report),
        load_balancer_ips: view.announced.clone(),
        storage_drivers: storage_drivers(),
        declared_features: DECLARED_FEATURES.map(str::to_owned).into(),
        csi_drivers: view.csi.drivers(),
        volumes_in_use: view.csi.volumes_in_use(),
        runtime_handlers: engine.info.as_ref().map_or_default(runtime_handlers),
        ..NodeStatus::default()
    };
    node.status.daemon_endpoints.kubelet_endpoint.port = skep_api::well_known::KUBELET_PORT.into();
    node
}

fn storage_drivers() -> Vec<String> {
    let replicated = replication::is_available().then_some(StorageDriver::Replicated);
    let drivers = StorageDriver::BASIC.into_iter().chain(replicated);
    drivers.map(|driver| driver.name().to_owned()).collect()
}

/// The engine's runtimes, after the default one, which has no name.
fn runtime_handlers(engine: &EngineInfo) -> Vec<NodeRuntimeHandler> {
    let names = [String::new()].into_iter().chain(engine.runtimes.iter().cloned());
    let handler = |name| NodeRuntimeHandler {
        name,
        features: Some(NodeRuntimeHandlerFeatures {
            recursive_read_only_mounts: Some(engine.has_recursive_read_only),
            user_namespaces: Some(engine.mapped_root.is_some()),
        }),
    };
    names.map(handler).collect()
}

fn dated(view: &NodeView<'_>, now: Time) -> Vec<NodeCondition> {
    let mut found = conditions(view.pressures, view.engine, view.bridge, view.engine_error, now);
    let no_address = view.facts.address_error.clone();
    let barred = view
        .barred
        .clone()
        .or(no_address.map(|why| ("NodeAddressMissing", why)));
    for condition in &mut found {
        let before = view
            .before
            .iter()
            .find(|before| before.r#type == condition.r#type);
        if let Some((reason, why)) = &barred
            && condition.r#type == NodeConditionType::Ready
        {
            condition.status = ConditionStatus::False;
            (condition.reason, condition.message) = ((*reason).to_owned(), why.clone());
        }
        let since = before.filter(|before| before.status == condition.status);
        condition.last_transition_time = since
            .and_then(|before| before.last_transition_time)
            .or(Some(now.whole_secs()));
        condition.last_heartbeat_time = Some(now.whole_secs());
    }
    found
}

fn addresses(NodeView { facts, host_ip, .. }: &NodeView<'_>) -> Vec<NodeAddress> {
    let address = facts
        .address_error
        .as_ref()
        .map_or_else(|| host_ip.clone(), |_| String::new());
    // Servers leave it out while the cluster has no IPv6.
    let ipv6 = facts
        .ipv6
        .map(|ipv6| ipv6.to_string())
        .filter(|ipv6| !address.is_empty() && *ipv6 != address);
    let all = [
        (NodeAddressType::InternalIP, &address),
        (NodeAddressType::InternalIP, &ipv6.unwrap_or_default()),
        (NodeAddressType::Hostname, &facts.host_name),
    ];
    let reported = all.into_iter().filter(|(_, address)| !address.is_empty());
    reported
        .map(|(r#type, address)| NodeAddress {
            r#type,
            address: address.clone(),
        })
        .collect()
}

fn images(images: &[ImageInfo]) -> Vec<ContainerImage> {
    let mut images: Vec<&ImageInfo> = images.iter().filter(|image| !image.names.is_empty()).collect();
    images.sort_by(|a, b| {
        b.size_bytes
            .cmp(&a.size_bytes)
            .then_with(|| a.names.cmp(&b.names))
    });
    let reported = images.into_iter().take(IMAGES_MAX).map(|image| ContainerImage {
        names: image.names.iter().take(IMAGE_NAMES_MAX).cloned().collect(),
        size_bytes: i64::try_from(image.size_bytes).unwrap_or(i64::MAX),
    });
    reported.collect()
}
