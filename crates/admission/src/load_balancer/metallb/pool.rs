//! Translates an IPAddressPool into an AddressPool.

use std::net::IpAddr;

use serde::Deserialize;
use skep_api::{AddressPool, AddressRange, Cidr, CustomObject, ServiceAllocation, validate};

const HONOURED: [&str; 4] = ["addresses", "autoAssign", "avoidBuggyIPs", "serviceAllocation"];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    addresses: Vec<String>,
    auto_assign: Option<bool>,
    #[serde(rename = "avoidBuggyIPs")]
    avoid_buggy_ips: bool,
    service_allocation: Option<ServiceAllocation>,
}

/// An IPAddressPool as skep serves it.
pub struct Translation {
    /// Without a node selector; `None` if it would be invalid.
    pub pool: Option<AddressPool>,
    /// The fields that are invalid or have no effect.
    pub problems: Vec<String>,
}

/// Translates an IPAddressPool.
pub fn translate(source: &CustomObject) -> Translation {
    let mut problems = super::ignored_fields(source, &HONOURED);
    let pool = super::spec(source).and_then(|spec| pool(&source.metadata.name, spec));
    problems.extend(
        pool.as_ref()
            .err()
            .map(|why| format!("{why}; this version of the pool is not used")),
    );
    Translation {
        pool: pool.ok(),
        problems,
    }
}

fn pool(name: &str, spec: Spec) -> Result<AddressPool, String> {
    let mut pool = AddressPool::default();
    name.clone_into(&mut pool.metadata.name);
    pool.spec.auto_assign = spec.auto_assign.unwrap_or(true);
    pool.spec.service_allocation = spec.service_allocation;
    // MetalLB takes `192.168.1.240/24` for `192.168.1.0/24`.
    let whole = |entry: String| entry.parse::<Cidr>().map_or(entry, |block| block.to_string());
    pool.spec.addresses = spec.addresses.into_iter().map(whole).collect();
    if let Some(error) = validate::object(&pool.clone().into()).first() {
        return Err(error.to_string());
    }
    if spec.avoid_buggy_ips {
        pool.spec.addresses = pool.spec.ranges().flat_map(without_buggy).collect();
    }
    if pool.spec.addresses.is_empty() {
        return Err("spec.avoidBuggyIPs: leaves no address".to_owned());
    }
    Ok(pool)
}

/// The parts of a range between the addresses that end in 0 or 255.
fn without_buggy(range: AddressRange) -> Vec<String> {
    if range.first().is_ipv6() {
        return vec![range.to_string()];
    }
    let is_buggy =
        |address: &IpAddr| matches!(address, IpAddr::V4(address) if matches!(address.octets()[3], 0 | 255));
    let addresses: Vec<IpAddr> = range.addresses().collect();
    let parts = addresses.split(is_buggy);
    parts
        .filter_map(|part| Some(format!("{}-{}", part.first()?, part.last()?)))
        .collect()
}
