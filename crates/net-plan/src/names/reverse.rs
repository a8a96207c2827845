//! Names that encode addresses: `4.3.2.1.in-addr.arpa`, and `1-2-3-4` for pods.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

const NIBBLES: usize = 32;

/// The address that a name below `in-addr.arpa` or `ip6.arpa` encodes.
pub(super) fn address(name: &str) -> Option<IpAddr> {
    if let Some(labels) = name.strip_suffix(".in-addr.arpa") {
        let mut bytes = [0; 4];
        let mut labels = labels.rsplit('.');
        for byte in &mut bytes {
            *byte = labels.next()?.parse().ok()?;
        }
        return labels.next().is_none().then(|| Ipv4Addr::from(bytes).into());
    }
    let labels = name.strip_suffix(".ip6.arpa")?;
    let mut bits = 0;
    let mut count = 0;
    for label in labels.rsplit('.') {
        let nibble = u128::from_str_radix(label, 16)
            .ok()
            .filter(|_| label.len() == 1)?;
        bits = bits << 4 | nibble;
        count += 1;
    }
    (count == NIBBLES).then(|| Ipv6Addr::from_bits(bits).into())
}

/// The name below `in-addr.arpa` or `ip6.arpa` that encodes an address.
pub(super) fn name(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => {
            let [a, b, c, d] = address.octets();
            format!("{d}.{c}.{b}.{a}.in-addr.arpa")
        }
        IpAddr::V6(address) => {
            let bits = address.to_bits();
            let nibbles: String = (0..NIBBLES)
                .map(|position| format!("{:x}.", bits >> (4 * position) & 0xf))
                .collect();
            format!("{nibbles}ip6.arpa")
        }
    }
}

/// The address that a label such as `10-1-2-3` or `fd00--1` encodes.
pub(super) fn dashed(label: &str) -> Option<IpAddr> {
    let v4 = label.replace('-', ".").parse().map(IpAddr::V4).ok();
    v4.or_else(|| label.replace('-', ":").parse().map(IpAddr::V6).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_addresses_round_trip() {
        for (text, expected) in [
            ("10.1.2.3", "3.2.1.10.in-addr.arpa"),
            (
                "fd00::1:a",
                "a.0.0.0.1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa",
            ),
        ] {
            let parsed: IpAddr = text.parse().unwrap();
            assert_eq!(name(parsed), expected);
            assert_eq!(address(expected), Some(parsed));
        }
        for other in [
            "2.1.10.in-addr.arpa",
            "4.3.2.1.10.in-addr.arpa",
            "x.2.1.10.in-addr.arpa",
            "a.ip6.arpa",
            "web",
        ] {
            assert_eq!(address(other), None, "{other}");
        }
    }

    #[test]
    fn pods_are_named_by_their_address() {
        assert_eq!(dashed("10-1-2-3"), "10.1.2.3".parse().ok());
        assert_eq!(dashed("fd00--1"), "fd00::1".parse().ok());
        assert_eq!(dashed("10-1-2"), None);
        assert_eq!(dashed("web"), None);
    }
}
