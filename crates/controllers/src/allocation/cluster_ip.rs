//! Virtual IPs.

use std::net::IpAddr;

use skep_api::{Cidr, FieldError, IpFamily, Ipv6Prefix, ObjectKey, Reason, Service};
use skep_state::Claim;

use super::{Allocation, ServiceRanges, families};

/// Of the lowest addresses, so many at least and at most are kept for people to choose from; in between a sixteenth of all, as in
/// Kubernetes.
const RESERVED: (u64, u64) = (16, 256);

/// The virtual IPs of one family, numbered alike in both.
#[derive(Clone, Copy)]
struct Range {
    ipv4: Cidr,
    /// `None` for IPv4.
    prefix: Option<Ipv6Prefix>,
}

impl Range {
    fn block(self) -> Cidr {
        self.prefix.map_or(self.ipv4, |prefix| prefix.block(self.ipv4))
    }

    fn size(self) -> u64 {
        self.ipv4.blocks(32)
    }

    fn nth(self, offset: u64) -> Option<IpAddr> {
        let address = self.ipv4.nth(offset)?.into();
        Some(self.prefix.map_or(address, |prefix| prefix.address(address)))
    }

    fn offset(self, address: IpAddr) -> Option<u64> {
        let counterpart = self.prefix.map_or(address, |prefix| prefix.ipv4(address));
        self.ipv4
            .index_of(counterpart)
            .filter(|_| self.block().contains(address))
    }
}

impl Allocation<'_> {
    pub(super) fn cluster_ips(&mut self, key: &ObjectKey, service: &mut Service) -> Result<(), FieldError> {
        let ipv6 = self.state.ipv6_prefix();
        let spec = &mut service.spec;
        if spec.cluster_ip.is_empty() {
            spec.cluster_ip = spec.cluster_ips.first().cloned().unwrap_or_default();
        } else if spec.cluster_ips.first() != Some(&spec.cluster_ip) {
            spec.cluster_ips = vec![spec.cluster_ip.clone()];
        }
        let live = self.state.get::<Service>(key).map(|live| &live.spec);
        families::complete(service, live, self.state.ip_families())?;
        if service.is_headless() {
            return Ok(());
        }
        let spec = &mut service.spec;
        for (index, family) in spec.ip_families.iter().enumerate() {
            let range = Range {
                ipv4: self.ranges.cluster_ips,
                prefix: ipv6.filter(|_| *family == IpFamily::IPv6),
            };
            let field = ["spec.clusterIP", "spec.clusterIPs[1]"][index.min(1)];
            match spec.cluster_ips.get(index) {
                Some(requested) => self.check_ip(range, key, requested, field)?,
                None => spec.cluster_ips.push(self.choose_ip(range, field)?.to_string()),
            }
            self.given
                .extend(spec.cluster_ips[index].parse().map(Claim::ClusterIp));
        }
        spec.cluster_ip.clone_from(&spec.cluster_ips[0]);
        Ok(())
    }

    fn choose_ip(&self, range: Range, field: &str) -> Result<IpAddr, FieldError> {
        self.free_ips(range).next().ok_or_else(|| {
            let all = range.block();
            let message = format!("no address is left of {all}: delete Services that nobody needs");
            FieldError::new(field, Reason::Forbidden, message)
        })
    }

    fn check_ip(
        &self,
        range: Range,
        key: &ObjectKey,
        requested: &str,
        field: &str,
    ) -> Result<(), FieldError> {
        let claim = requested.parse().map(Claim::ClusterIp).ok();
        if claim.is_some_and(|claim| self.state.holder(claim) == Some(key)) {
            return Ok(());
        }
        let offset = requested.parse().ok().and_then(|address| range.offset(address));
        let why = match offset {
            Some(ServiceRanges::RESOLVER) if *key != ServiceRanges::resolver_key() => {
                "is where pods ask for names".to_owned()
            }
            Some(offset) if (1..range.size() - 1).contains(&offset) => {
                match claim.and_then(|claim| self.taken(claim, key)) {
                    Some(why) => why,
                    None => return Ok(()),
                }
            }
            _ => format!(
                "is no address for Services of this cluster, which are those of {}",
                range.block()
            ),
        };
        let free = self.low_ips(range).next().or_else(|| self.free_ips(range).next());
        let free = free.map_or_else(String::new, |address| format!("; {address} is free"));
        Err(FieldError::new(
            field,
            Reason::Invalid,
            format!("{requested} {why}{free}"),
        ))
    }

    /// Free addresses, for Services that ask for none.
    fn free_ips(&self, range: Range) -> impl Iterator<Item = IpAddr> {
        let size = range.size();
        let reserved = (size / 16).clamp(RESERVED.0, RESERVED.1);
        // The first and the last address of a block mean the block itself, elsewhere.
        self.usable(
            range,
            self.offsets(1..size.saturating_sub(1), reserved.min(size) - 1),
        )
    }

    /// Free addresses for people to choose from.
    fn low_ips(&self, range: Range) -> impl Iterator<Item = IpAddr> {
        self.usable(range, 1..range.size().saturating_sub(1).min(RESERVED.1))
    }

    fn usable(&self, range: Range, offsets: impl Iterator<Item = u64>) -> impl Iterator<Item = IpAddr> {
        offsets
            .filter(|offset| *offset != ServiceRanges::RESOLVER)
            .filter_map(move |offset| range.nth(offset))
            .filter(|address| self.is_free(Claim::ClusterIp(*address)))
    }
}
