//! CIDR blocks, in lists of allowed clients and trusted proxies.

use std::net::IpAddr;

use skep_api::Cidr;

/// Reads a list such as `10.0.0.0/8, 192.168.1.7`.
///
/// # Errors
/// Names the first invalid entry.
pub(crate) fn list(text: &str) -> Result<Vec<Cidr>, String> {
    let block = |entry: &str| {
        let block = match entry.parse::<IpAddr>() {
            Ok(host) => Cidr::new(host, if host.is_ipv4() { 32 } else { 128 }),
            Err(_) => Cidr::parse_lenient(entry),
        };
        block.ok_or_else(|| format!("`{entry}` is not a block of addresses such as 10.0.0.0/8"))
    };
    let entries = text.split(',').map(str::trim);
    entries.filter(|entry| !entry.is_empty()).map(block).collect()
}

/// True if a block contains the address. An IPv4 address and its IPv4-mapped IPv6 form count as the same.
pub(crate) fn is_listed(blocks: &[Cidr], address: IpAddr) -> bool {
    let other_form = match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().into(),
        IpAddr::V6(address) => address.to_canonical(),
    };
    blocks
        .iter()
        .any(|block| block.contains(address) || block.contains(other_form))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_holds_the_addresses_that_share_its_prefix() {
        let inside = |block: &str, address: &str| is_listed(&list(block).unwrap(), address.parse().unwrap());
        assert!(inside("10.1.0.0/16", "10.1.255.255"));
        assert!(!inside("10.1.0.0/16", "10.2.0.0"));
        assert!(inside("10.1.2.3/16", "10.1.0.0"));
        assert!(inside("192.168.1.7", "192.168.1.7"));
        assert!(inside("0.0.0.0/0", "203.0.113.9"));
        assert!(!inside("0.0.0.0/0", "2001:db8::1"));
        assert!(inside("2001:db8::/32", "2001:db8:1::1"));
        assert!(inside("::/0", "2001:db8::1") && inside("::/0", "10.1.0.1"));
        assert!(inside("10.1.0.0/16", "::ffff:10.1.0.1"));
    }

    #[test]
    fn a_list_with_a_wrong_entry_is_refused() {
        assert_eq!(list("10.0.0.0/8, 172.16.0.0/12").unwrap().len(), 2);
        for wrong in ["10.0.0.0/33", "office", "10.0.0.0/8,10.0.0/8"] {
            let error = list(wrong).unwrap_err();
            assert!(error.contains("is not a block of addresses"), "{error}");
        }
    }
}
