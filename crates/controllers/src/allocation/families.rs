//! The IP families of a Service, by the rules of Kubernetes.

use skep_api::{FieldError, IpFamily, IpFamilyPolicy, Reason, Service, ServiceSpec};

/// Completes `ipFamilyPolicy` and `ipFamilies`, and releases or keeps the second address of `live`. `offered` are the cluster's
/// families, the primary one first.
pub(super) fn complete(
    service: &mut Service,
    live: Option<&ServiceSpec>,
    offered: &[IpFamily],
) -> Result<(), FieldError> {
    let has_ipv6 = offered.contains(&IpFamily::IPv6);
    // It has neither addresses nor pods, so any cluster takes both families.
    let is_bare = service.is_headless() && service.spec.selector.is_empty();
    let spec = &mut service.spec;
    let policy = *spec.ip_family_policy.get_or_insert(if is_bare && has_ipv6 {
        IpFamilyPolicy::RequireDualStack
    } else {
        IpFamilyPolicy::SingleStack
    });
    if let Some(live) = live {
        follow(spec, live)?;
    }
    if policy == IpFamilyPolicy::SingleStack && spec.cluster_ips.len().max(spec.ip_families.len()) > 1 {
        return Err(wrong_policy(
            "must be RequireDualStack or PreferDualStack for two families or addresses",
        ));
    }
    let stated = spec.cluster_ips.iter().skip(spec.ip_families.len());
    let by_address = Vec::from_iter(stated.map_while(|ip| ip.parse().ok()).map(IpFamily::of));
    spec.ip_families.extend(&by_address);
    if spec.ip_families.is_empty() {
        spec.ip_families.push(offered[0]);
    }
    // A Service from before the cluster had IPv6 gains no address by an unrelated change.
    let is_unchanged = live
        .is_some_and(|live| live.ip_family_policy == Some(policy) && live.ip_families == spec.ip_families);
    let wants_both = match policy {
        IpFamilyPolicy::SingleStack => false,
        IpFamilyPolicy::PreferDualStack => offered.len() > 1 && !is_unchanged,
        IpFamilyPolicy::RequireDualStack => true,
    };
    if let ([only], true) = (&spec.ip_families[..], wants_both) {
        spec.ip_families.push(only.other());
    }
    let is_lacking = |family: &&IpFamily| {
        !offered.contains(family) && !is_bare && !live.is_some_and(|live| live.ip_families.contains(family))
    };
    if let Some(lacking) = spec.ip_families.iter().find(is_lacking) {
        let own = lacking.other();
        let (field, remedy) = match policy {
            IpFamilyPolicy::RequireDualStack => ("spec.ipFamilyPolicy", "PreferDualStack".to_owned()),
            _ if by_address.contains(lacking) => ("spec.clusterIP", format!("an address of {own:?}")),
            _ => ("spec.ipFamilies", format!("{own:?}")),
        };
        let message = format!("the cluster has {own:?} only: run `skep ipv6 on`, or write {remedy}");
        return Err(FieldError::new(field, Reason::Invalid, message));
    }
    Ok(())
}

/// Only `SingleStack` releases the second family, and its address does not change.
fn follow(spec: &mut ServiceSpec, live: &ServiceSpec) -> Result<(), FieldError> {
    if spec.ip_family_policy == Some(IpFamilyPolicy::SingleStack) {
        if spec.cluster_ips == live.cluster_ips {
            spec.cluster_ips.truncate(1);
        }
        if spec.ip_families == live.ip_families {
            spec.ip_families.truncate(1);
        }
        return Ok(());
    }
    if spec.ip_families.len() == 1 && live.ip_families.len() > 1 {
        return Err(wrong_policy("must be SingleStack to release the second family"));
    }
    match (&spec.cluster_ips[..], live.cluster_ips.get(1)) {
        ([_], Some(second)) => spec.cluster_ips.push(second.clone()),
        ([_, requested], Some(second)) if requested != second => {
            let message = format!("is `{second}` and may not change; release it with SingleStack first");
            return Err(FieldError::new("spec.clusterIPs[1]", Reason::Invalid, message));
        }
        _ => {}
    }
    Ok(())
}

fn wrong_policy(message: &str) -> FieldError {
    FieldError::new("spec.ipFamilyPolicy", Reason::Invalid, message.to_owned())
}
