//! The cluster IPs of a service and their families.

use std::net::IpAddr;

use crate::{IpFamily, Service, ServiceSpec, ServiceType, errors::Errors, names, path::Path};

/// Checks the addresses of a service, whose spec is found at `path`.
pub(super) fn check(service: &Service, path: &Path<'_>, errors: &mut Errors) {
    let spec = &service.spec;
    if spec.r#type == ServiceType::ExternalName {
        for (field, is_set) in [
            ("clusterIP", !spec.cluster_ip.is_empty()),
            ("ipFamilies", !spec.ip_families.is_empty()),
            ("ipFamilyPolicy", spec.ip_family_policy.is_some()),
        ] {
            if is_set {
                errors.forbidden(
                    &path.field(field),
                    "must be left out where the type is ExternalName",
                );
            }
        }
        return;
    }
    cluster_ip(service, &path.field("clusterIP"), errors);
    cluster_ips(spec, &path.field("clusterIPs"), errors);
    families(spec, path, errors);
}

fn cluster_ip(service: &Service, path: &Path<'_>, errors: &mut Errors) {
    let ip = &service.spec.cluster_ip;
    let kind = service.spec.r#type;
    if service.is_headless() {
        if kind != ServiceType::ClusterIP {
            let message = format!("may not be None where the type is {kind:?}, which needs an address");
            errors.invalid(path, message);
        }
    } else if !ip.is_empty() {
        errors.about(path, ip, names::unicast_ip(ip));
    }
}

fn cluster_ips(spec: &ServiceSpec, path: &Path<'_>, errors: &mut Errors) {
    if spec
        .cluster_ips
        .first()
        .is_some_and(|first| *first != spec.cluster_ip)
    {
        let message = format!("must be clusterIP, which is `{}`", spec.cluster_ip);
        errors.invalid(&path.index(0), message);
    }
    let family = |ip: &String| ip.parse().ok().map(IpFamily::of);
    match &spec.cluster_ips[..] {
        [] | [_] => {}
        [first, second] if family(first).is_some_and(|first| family(second) == Some(first.other())) => {
            errors.about(&path.index(1), second, names::unicast_ip(second));
        }
        _ => errors.invalid(
            path,
            "must be one address, or one of IPv4 and one of IPv6".to_owned(),
        ),
    }
}

/// The rules that depend on the cluster or on the stored Service are those of the allocation.
fn families(spec: &ServiceSpec, path: &Path<'_>, errors: &mut Errors) {
    let list = path.field("ipFamilies");
    let addresses = path.field("clusterIPs");
    for (index, family) in spec.ip_families.iter().enumerate() {
        let address = spec
            .cluster_ips
            .get(index)
            .and_then(|ip| ip.parse::<IpAddr>().ok());
        if spec.ip_families[..index].contains(family) {
            errors.duplicate(&list.index(index), &format!("{family:?}"));
        } else if let Some(address) = address.filter(|address| !family.has(*address)) {
            let message = format!("`{address}` is not of {family:?}, as ipFamilies[{index}] says");
            errors.invalid(&addresses.index(index), message);
        }
    }
}
