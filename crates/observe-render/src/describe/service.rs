//! Services.

use skep_api::{
    ConditionStatus, IntOrString, Node, NodeCondition, NodeConditionType, Service, ServicePort, ServiceType,
    SessionAffinity, Time,
};
use skep_state::State;

use super::{endpoints, labels, names, page::Page, waiting};
use crate::{cells::or_none, table::outside_addresses};

pub(super) fn service(page: &mut Page, state: &State, service: &Service, now: Time) {
    let meta = &service.metadata;
    let spec = &service.spec;
    names(page, meta);
    labels(page, 0, meta);
    let selector = spec.selector.iter().map(|(key, value)| format!("{key}={value}"));
    page.field(0, "Selector", or_none(selector.collect::<Vec<_>>().join(",")));
    page.field(0, "Type", format!("{:?}", spec.r#type));
    addresses(page, state, service);
    for port in &spec.ports {
        self::port(page, state, service, port);
    }
    if spec.ports.is_empty() && spec.r#type != ServiceType::ExternalName {
        page.field(
            0,
            "Endpoints",
            endpoints::listed(&endpoints::of_service(state, service)),
        );
    }
    let waits = waiting::service(state, service, now);
    if !waits.is_empty() {
        page.list(0, "Waiting for", waits);
    }
    page.field(0, "Session Affinity", format!("{:?}", spec.session_affinity));
    if spec.session_affinity == SessionAffinity::ClientIP {
        let config = spec.session_affinity_config.as_ref();
        let config = config.and_then(|config| config.client_ip.as_ref());
        let seconds = config.and_then(|config| config.timeout_seconds);
        let seconds = seconds.unwrap_or(Service::AFFINITY_SECONDS);
        page.field(0, "Affinity Timeout", format!("{seconds}s"));
    }
    for (label, policy) in [
        ("External Traffic Policy", spec.external_traffic_policy),
        ("Internal Traffic Policy", spec.internal_traffic_policy),
    ] {
        if let Some(policy) = policy {
            page.field(0, label, format!("{policy:?}"));
        }
    }
    if spec.health_check_node_port != 0 {
        page.field(0, "HealthCheck NodePort", spec.health_check_node_port.to_string());
    }
    page.field_if(
        0,
        "LoadBalancer Source Ranges",
        spec.load_balancer_source_ranges.join(","),
    );
    super::condition::conditions(page, &service.status.conditions);
}

fn addresses(page: &mut Page, state: &State, service: &Service) {
    let spec = &service.spec;
    if spec.r#type == ServiceType::ExternalName {
        return page.field(0, "External Name", &spec.external_name);
    }
    if let Some(policy) = spec.ip_family_policy {
        page.field(0, "IP Family Policy", format!("{policy:?}"));
    }
    let families = spec.ip_families.iter().map(|family| format!("{family:?}"));
    page.field_if(0, "IP Families", families.collect::<Vec<_>>().join(","));
    page.field(0, "IP", or_none(&spec.cluster_ip));
    page.field(0, "IPs", or_none(spec.cluster_ips.join(",")));
    page.field_if(0, "External IPs", spec.external_ips.join(","));
    page.field_if(0, "Desired LoadBalancer IP", &spec.load_balancer_ip);
    let outside = outside_addresses(&service.status.load_balancer);
    page.field_if(0, "LoadBalancer Ingress", outside.join(", "));
    let announced = outside.iter().filter_map(|address| announcer(state, address));
    page.field_if(0, "Announced By", announced.collect::<Vec<_>>().join(", "));
}

/// The node that announces an address of an AddressPool. One that was lost may still claim it: the last to change counts.
fn announcer<'a>(state: &'a State, address: &str) -> Option<&'a str> {
    let nodes = state.list::<Node>(None);
    let announcing = nodes.filter(|node| {
        let mut announced = node.status.load_balancer_ips.iter();
        announced.any(|announced| announced == address) && !is_lost(node)
    });
    let last = announcing.max_by_key(|node| node.metadata.revision());
    last.map(|node| node.metadata.name.as_str())
}

fn is_lost(node: &Node) -> bool {
    let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
    ready.is_some_and(|ready| ready.status == ConditionStatus::Unknown)
}

fn port(page: &mut Page, state: &State, service: &Service, port: &ServicePort) {
    let name = if port.name.is_empty() {
        "<unset>"
    } else {
        &port.name
    };
    page.field(0, "Port", format!("{name}  {}/{}", port.port, port.protocol));
    let target = port.target_port.clone().unwrap_or(IntOrString::Int(port.port));
    page.field(0, "TargetPort", format!("{target}/{}", port.protocol));
    if port.node_port != 0 {
        page.field(
            0,
            "NodePort",
            format!("{name}  {}/{}", port.node_port, port.protocol),
        );
    }
    if service.spec.r#type != ServiceType::ExternalName {
        let found = endpoints::of_port(state, service, port);
        page.field(0, "Endpoints", endpoints::listed(&found));
    }
}
