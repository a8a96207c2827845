//! The cluster IPs of a service and their families.

use std::net::Ipv6Addr;

use crate::{
    IpFamily, IpFamilyPolicy, Reason, Service, ServiceSpec, ServiceType, errors::Errors, names, path::Path,
};

const IPV4_ONLY: &str = "is not implemented by skep: services have one address, of IPv4";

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
    // Kubernetes gives these both families in every cluster, and so do its exported manifests.
    if !service.is_headless() || !spec.selector.is_empty() {
        families(spec, path, errors);
    }
}

fn cluster_ip(service: &Service, path: &Path<'_>, errors: &mut Errors) {
    let (ip, kind) = (&service.spec.cluster_ip, service.spec.r#type);
    if service.is_headless() {
        if kind != ServiceType::ClusterIP {
            let message = format!("may not be None where the type is {kind:?}, which needs an address");
            errors.invalid(path, message);
        }
    } else if ip.parse::<Ipv6Addr>().is_ok() {
        errors.push(path, Reason::NotImplemented, format!("`{ip}` {IPV4_ONLY}"));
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
    if let Some(second) = spec.cluster_ips.get(1) {
        errors.push(
            &path.index(1),
            Reason::NotImplemented,
            format!("`{second}` {IPV4_ONLY}"),
        );
    }
}

fn families(spec: &ServiceSpec, path: &Path<'_>, errors: &mut Errors) {
    let list = path.field("ipFamilies");
    for (index, family) in spec.ip_families.iter().enumerate() {
        if *family == IpFamily::IPv6 {
            let message = format!("`IPv6` {IPV4_ONLY}");
            errors.push(&list.index(index), Reason::NotImplemented, message);
        } else if spec.ip_families[..index].contains(family) {
            errors.duplicate(&list.index(index), &format!("{family:?}"));
        }
    }
    if spec.ip_family_policy == Some(IpFamilyPolicy::RequireDualStack) {
        let message = format!("`RequireDualStack` {IPV4_ONLY}; PreferDualStack takes what there is");
        errors.push(&path.field("ipFamilyPolicy"), Reason::NotImplemented, message);
    }
}
