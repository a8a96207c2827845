//! Defaults of services and endpoints.

use crate::{
    ClientIpConfig, EndpointSlice, Endpoints, IntOrString, Service, ServiceSpec, ServiceType,
    SessionAffinity, SessionAffinityConfig, TrafficPolicy,
};

/// Sets the defaults of a service. The server allocates addresses and node ports.
pub(crate) fn service(service: &mut Service, warnings: &mut Vec<String>) {
    let is_outside = service.is_reached_from_outside();
    let spec = &mut service.spec;
    let unset = [IntOrString::Int(0), IntOrString::String(String::new())];
    for port in &mut spec.ports {
        let target = port.target_port.take().filter(|target| !unset.contains(target));
        port.target_port = target.or((port.port != 0).then_some(IntOrString::Int(port.port)));
    }
    match (spec.cluster_ip.is_empty(), spec.cluster_ips.first()) {
        (false, None) => spec.cluster_ips = vec![spec.cluster_ip.clone()],
        (true, Some(first)) => spec.cluster_ip.clone_from(first),
        _ => {}
    }
    spec.session_affinity_config = affinity(spec);
    let is_alias = spec.r#type == ServiceType::ExternalName;
    traffic_policy(&mut spec.external_traffic_policy, is_outside);
    traffic_policy(&mut spec.internal_traffic_policy, !is_alias);
    if spec.r#type == ServiceType::LoadBalancer {
        spec.allocate_load_balancer_node_ports.get_or_insert(true);
    } else {
        spec.allocate_load_balancer_node_ports
            .take_if(|allocates| *allocates);
    }
    for range in &mut spec.load_balancer_source_ranges {
        if range.trim().len() < range.len() {
            *range = range.trim().to_owned();
        }
    }
    warn(spec, warnings);
}

fn affinity(spec: &ServiceSpec) -> Option<SessionAffinityConfig> {
    if spec.session_affinity == SessionAffinity::None {
        return None;
    }
    let config = spec.session_affinity_config.clone().unwrap_or_default();
    let stated = config.client_ip.and_then(|config| config.timeout_seconds);
    Some(SessionAffinityConfig {
        client_ip: Some(ClientIpConfig {
            timeout_seconds: stated.or(Some(Service::AFFINITY_SECONDS)),
        }),
    })
}

/// Sets the default policy if one applies, and removes it otherwise.
fn traffic_policy(policy: &mut Option<TrafficPolicy>, applies: bool) {
    match policy {
        None if applies => *policy = Some(TrafficPolicy::Cluster),
        Some(TrafficPolicy::Cluster) if !applies => *policy = None,
        _ => {}
    }
}

/// Warns of fields without effect, which Kubernetes ignores silently.
fn warn(spec: &ServiceSpec, warnings: &mut Vec<String>) {
    let is = |kind| spec.r#type == kind;
    for (field, is_ignored, when) in [
        (
            "externalName",
            !spec.external_name.is_empty() && !is(ServiceType::ExternalName),
            "unless the type is ExternalName",
        ),
        (
            "externalIPs",
            !spec.external_ips.is_empty() && is(ServiceType::ExternalName),
            "where the type is ExternalName",
        ),
        (
            "loadBalancerIP",
            !spec.load_balancer_ip.is_empty() && !is(ServiceType::LoadBalancer),
            "unless the type is LoadBalancer",
        ),
    ] {
        if is_ignored {
            warnings.push(format!("spec.{field}: has no effect {when}"));
        }
    }
}

/// Sets the defaults of an endpoint slice.
pub(crate) fn slice(slice: &mut EndpointSlice) {
    for port in &mut slice.ports {
        port.name.get_or_insert_default();
        port.protocol.get_or_insert_default();
    }
}

/// Sets the defaults of endpoints.
pub(crate) fn endpoints(endpoints: &mut Endpoints) {
    for port in endpoints.subsets.iter_mut().flat_map(|subset| &mut subset.ports) {
        port.name.take_if(|name| name.is_empty());
        port.protocol.get_or_insert_default();
    }
}
