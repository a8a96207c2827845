//! Services.

mod addresses;
mod ports;

use super::meta;
use crate::{Service, ServiceSpec, ServiceType, errors::Errors, names, path::Path};

/// The maximum timeout of session affinity: a day.
const AFFINITY_SECONDS_MAX: i64 = 86_400;

/// Checks a service, whose spec is found at `path`.
pub(crate) fn check(service: &Service, path: &Path<'_>, errors: &mut Errors) {
    let spec = &service.spec;
    meta::labels(&spec.selector, &path.field("selector"), errors);
    ports::check(service, &path.field("ports"), errors);
    addresses::check(service, path, errors);
    if spec.r#type == ServiceType::ExternalName {
        external_name(&spec.external_name, &path.field("externalName"), errors);
    }
    affinity(spec, &path.field("sessionAffinityConfig"), errors);
    outside(service, path, errors);
    load_balancer(spec, path, errors);
}

fn external_name(name: &str, path: &Path<'_>, errors: &mut Errors) {
    let plain = name.strip_suffix('.').unwrap_or(name);
    if plain.is_empty() {
        errors.required(path, "is missing; write the DNS name that the service stands for");
    } else if names::ip(plain).is_none() {
        let message = format!(
            "`{name}` is an address, which no DNS name can be an alias of: write a service without selector and type, and an \
             EndpointSlice with the address"
        );
        errors.warn(path, message);
    } else {
        errors.about(path, name, names::dns_subdomain(plain));
    }
}

fn affinity(spec: &ServiceSpec, path: &Path<'_>, errors: &mut Errors) {
    let config = spec
        .session_affinity_config
        .as_ref()
        .and_then(|config| config.client_ip.as_ref());
    if let Some(seconds) = config.and_then(|config| config.timeout_seconds) {
        let path = path.field("clientIP");
        meta::between(
            seconds,
            1,
            AFFINITY_SECONDS_MAX,
            &path.field("timeoutSeconds"),
            errors,
        );
    }
}

/// Checks the fields for traffic from outside the cluster.
fn outside(service: &Service, path: &Path<'_>, errors: &mut Errors) {
    let spec = &service.spec;
    if spec.external_traffic_policy.is_some() && !service.is_reached_from_outside() {
        errors.forbidden(
            &path.field("externalTrafficPolicy"),
            "must be left out unless the type is NodePort or LoadBalancer, or there are externalIPs",
        );
    }
    if spec.health_check_node_port != 0 {
        let path = path.field("healthCheckNodePort");
        if service.needs_health_check_port() {
            meta::port(spec.health_check_node_port, &path, errors);
        } else {
            errors.forbidden(
                &path,
                "must be left out unless the type is LoadBalancer and externalTrafficPolicy is Local",
            );
        }
    }
    let list = path.field("externalIPs");
    for (index, ip) in spec.external_ips.iter().enumerate() {
        errors.about(&list.index(index), ip, names::unicast_ip(ip));
    }
}

fn load_balancer(spec: &ServiceSpec, path: &Path<'_>, errors: &mut Errors) {
    let ranges = path.field("loadBalancerSourceRanges");
    let only_here = [
        ("loadBalancerClass", spec.load_balancer_class.is_some()),
        (
            "loadBalancerSourceRanges",
            !spec.load_balancer_source_ranges.is_empty(),
        ),
        (
            "allocateLoadBalancerNodePorts",
            spec.allocate_load_balancer_node_ports.is_some(),
        ),
    ];
    for (field, _) in only_here
        .into_iter()
        .filter(|(_, is_set)| *is_set && spec.r#type != ServiceType::LoadBalancer)
    {
        errors.forbidden(
            &path.field(field),
            "must be left out unless the type is LoadBalancer",
        );
    }
    for (index, range) in spec.load_balancer_source_ranges.iter().enumerate() {
        errors.about(&ranges.index(index), range, names::cidr(range));
    }
    if !spec.load_balancer_ip.is_empty() {
        let ip = &spec.load_balancer_ip;
        errors.about(&path.field("loadBalancerIP"), ip, names::unicast_ip(ip));
    }
    if let Some(class) = &spec.load_balancer_class {
        errors.about(
            &path.field("loadBalancerClass"),
            class,
            names::qualified_name(class),
        );
    }
}

/// Checks immutable fields.
pub(crate) fn update(old: &Service, new: &Service, path: &Path<'_>, errors: &mut Errors) {
    let both = |is: fn(&Service) -> bool| is(old) && is(new);
    let before = &old.spec;
    let after = &new.spec;
    let has_address = both(|service| service.spec.r#type != ServiceType::ExternalName);
    if has_address && !before.cluster_ip.is_empty() && before.cluster_ip != after.cluster_ip {
        let message = format!(
            "field is immutable: it is `{}` and may not change; delete the service and create it again",
            before.cluster_ip
        );
        errors.immutable(&path.field("clusterIP"), message);
    }
    let balanced = both(|service| service.spec.r#type == ServiceType::LoadBalancer);
    let stays_with_skep = both(Service::may_have_own_balancer);
    if balanced && !stays_with_skep && before.load_balancer_class != after.load_balancer_class {
        errors.immutable(
            &path.field("loadBalancerClass"),
            "may not change while the type is LoadBalancer",
        );
    }
    let was = before.health_check_node_port;
    let is = after.health_check_node_port;
    if both(Service::needs_health_check_port) && was != 0 && was != is {
        errors.immutable(
            &path.field("healthCheckNodePort"),
            format!("is {was} and may not change"),
        );
    }
}
