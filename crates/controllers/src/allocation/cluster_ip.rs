//! Virtual IPs.

use std::net::Ipv4Addr;

use skep_api::{FieldError, IpFamily, IpFamilyPolicy, ObjectKey, Reason, Service, ServiceSpec};
use skep_state::Claim;

use super::{Allocation, ServiceRanges};

/// Of the lowest addresses, so many at least and at most are kept for people to choose from; in between a sixteenth of all, as in
/// Kubernetes.
const RESERVED: (u64, u64) = (16, 256);

impl Allocation<'_> {
    pub(super) fn cluster_ip(&mut self, key: &ObjectKey, spec: &mut ServiceSpec) -> Result<(), FieldError> {
        families(spec)?;
        if spec.cluster_ip.is_empty() {
            spec.cluster_ip = spec.cluster_ips.first().cloned().unwrap_or_default();
        }
        if spec.cluster_ip.is_empty() {
            let address = self.free_ips().next().ok_or_else(|| {
                let all = self.ranges.cluster_ips;
                let message = format!("no address is left of {all}: delete Services that nobody needs");
                FieldError::new("spec.clusterIP", Reason::Forbidden, message)
            })?;
            spec.cluster_ip = address.to_string();
        } else if spec.cluster_ip != Service::HEADLESS {
            self.check_ip(key, &spec.cluster_ip)?;
        }
        self.given.extend(spec.cluster_ip.parse().map(Claim::ClusterIp));
        spec.cluster_ips = vec![spec.cluster_ip.clone()];
        Ok(())
    }

    fn check_ip(&self, key: &ObjectKey, asked: &str) -> Result<(), FieldError> {
        let all = self.ranges.cluster_ips;
        let claim = asked.parse().map(Claim::ClusterIp).ok();
        if claim.is_some_and(|claim| self.state.holder(claim) == Some(key)) {
            return Ok(());
        }
        let place = asked.parse().ok().and_then(|address| all.place(address));
        let why = match place {
            Some(ServiceRanges::RESOLVER) if *key != ServiceRanges::resolver_key() => {
                "is where pods ask for names".to_owned()
            }
            Some(place) if (1..all.blocks(32) - 1).contains(&place) => {
                match claim.and_then(|claim| self.taken(claim, key)) {
                    Some(why) => why,
                    None => return Ok(()),
                }
            }
            _ => format!("is no address for Services of this cluster, which are those of {all}"),
        };
        let free = self.low_ips().next().or_else(|| self.free_ips().next());
        let free = free.map_or_else(String::new, |address| format!("; {address} is free"));
        let message = format!("{asked} {why}{free}");
        Err(FieldError::new("spec.clusterIP", Reason::Invalid, message))
    }

    /// Free addresses, for Services that ask for none.
    fn free_ips(&self) -> impl Iterator<Item = Ipv4Addr> {
        let size = self.ranges.cluster_ips.blocks(32);
        let reserved = (size / 16).clamp(RESERVED.0, RESERVED.1);
        // The first and the last address of a block mean the block itself, elsewhere.
        self.usable(self.places(1..size.saturating_sub(1), reserved.min(size) - 1))
    }

    /// Free addresses for people to choose from.
    fn low_ips(&self) -> impl Iterator<Item = Ipv4Addr> {
        let size = self.ranges.cluster_ips.blocks(32);
        self.usable(1..size.saturating_sub(1).min(RESERVED.1))
    }

    fn usable(&self, places: impl Iterator<Item = u64>) -> impl Iterator<Item = Ipv4Addr> {
        places
            .filter(|place| *place != ServiceRanges::RESOLVER)
            .filter_map(|place| self.ranges.cluster_ips.nth(place))
            .filter(|address| self.is_free(Claim::ClusterIp((*address).into())))
    }
}

/// The cluster has addresses of one family.
fn families(spec: &mut ServiceSpec) -> Result<(), FieldError> {
    let only = "the cluster has IPv4 addresses only";
    let refused = |field: &str, what: &str| {
        Err(FieldError::new(
            field,
            Reason::NotSupported,
            format!("{only}: {what}"),
        ))
    };
    let policy = spec.ip_family_policy.unwrap_or_default();
    if policy == IpFamilyPolicy::RequireDualStack {
        return refused("spec.ipFamilyPolicy", "write PreferDualStack or SingleStack");
    }
    let is_wish = policy == IpFamilyPolicy::PreferDualStack && spec.ip_families.contains(&IpFamily::IPv4);
    if spec.ip_families.contains(&IpFamily::IPv6) && !is_wish {
        return refused("spec.ipFamilies", "write IPv4, or nothing");
    }
    if spec.cluster_ips.len() > 1 {
        return refused("spec.clusterIPs", "ask for one address");
    }
    spec.ip_family_policy = Some(policy);
    spec.ip_families = vec![IpFamily::IPv4];
    Ok(())
}
