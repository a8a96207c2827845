//! The address that a Service asks for, by `loadBalancerIP` or by MetalLB's annotations.

use std::net::IpAddr;

use skep_api::{IpFamily, METALLB_PREFIXES, Service, ServiceType};

const ADDRESSES: &str = "loadBalancerIPs";
const POOL: &str = "address-pool";
const HONOURED: [&str; 3] = [ADDRESSES, POOL, "allow-shared-ip"];

/// With neither field, any address will do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Request<'a> {
    pub(super) address: Option<IpAddr>,
    /// The name of an AddressPool.
    pub(super) pool: Option<&'a str>,
}

impl<'a> Request<'a> {
    /// The request for one of the Service's families.
    ///
    /// # Errors
    /// A message, if the annotation with the addresses is invalid or contradicts `loadBalancerIP`.
    pub(super) fn of(service: &'a Service, family: IpFamily) -> Result<Self, String> {
        let pool = service.metallb_annotation(POOL).map(|(_, pool)| pool);
        let stated = Self::of_spec(service, family).address;
        let Some((key, list)) = service.metallb_annotation(ADDRESSES) else {
            return Ok(Self {
                address: stated,
                pool,
            });
        };
        let listed = addresses(list).unwrap_or_default();
        let is_usable = listed
            .iter()
            .any(|address| service.families().contains(&IpFamily::of(*address)));
        let own = listed.into_iter().filter(|address| family.has(*address));
        match (&own.collect::<Vec<_>>()[..], stated) {
            ([], address) if is_usable => Ok(Self { address, pool }),
            (&[address], Some(stated)) if address != stated => Err(format!(
                "the annotation {key} asks for {address}, and spec.loadBalancerIP for {stated}: remove one of them"
            )),
            (&[address], _) => Ok(Self {
                address: Some(address),
                pool,
            }),
            _ => Err(format!(
                "the annotation {key} is `{}`: write one address of {family:?}",
                list.escape_debug()
            )),
        }
    }

    /// The request without the annotations.
    pub(super) fn of_spec(service: &Service, family: IpFamily) -> Self {
        Self {
            // One of a family that the Service lacks is reported as being of no pool.
            address: service
                .spec
                .load_balancer_ip
                .parse()
                .ok()
                .filter(|address| family.has(*address) || !service.families().contains(&family.other())),
            pool: None,
        }
    }
}

/// One line for each of MetalLB's annotations that has no effect, or only in part.
pub fn ignored(service: &Service) -> Vec<String> {
    let line = |(key, value): (&String, &String)| {
        let name = METALLB_PREFIXES
            .into_iter()
            .find_map(|prefix| key.strip_prefix(prefix))
            // MetalLB writes this one.
            .filter(|name| *name != "ip-allocated-from-pool")?;
        let effective = service.metallb_annotation(name).map_or("", |(_, value)| value);
        let why = if !HONOURED.contains(&name) {
            format!(
                "has no effect: of MetalLB's annotations, skep honours {}",
                HONOURED.join(", ")
            )
        } else if service.spec.r#type != ServiceType::LoadBalancer {
            "has no effect: the Service is not of type LoadBalancer".to_owned()
        } else if value != effective {
            format!("has no effect: {}{name} takes precedence", METALLB_PREFIXES[0])
        } else if name == ADDRESSES
            && let lacking = service.families()[0].other()
            && !service.families().contains(&lacking)
            && addresses(value)?.iter().any(|address| lacking.has(*address))
        {
            format!("has an address of {lacking:?}, which is left out: it is not in the Service's ipFamilies")
        } else {
            return None;
        };
        Some(format!("metadata.annotations[{key}]: {why}"))
    };
    service.metadata.annotations.iter().filter_map(line).collect()
}

fn addresses(list: &str) -> Option<Vec<IpAddr>> {
    list.split(',').map(|entry| entry.trim().parse().ok()).collect()
}
