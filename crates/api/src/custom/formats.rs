//! The `format` of strings. Unknown formats accept everything, as in Kubernetes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use base64::{Engine as _, engine::general_purpose::STANDARD};

use crate::{Time, names};

/// A description of the format, if the text does not match it.
pub(super) fn expected(format: &str, text: &str) -> Option<&'static str> {
    let (fits, expected) = match format {
        "date-time" | "datetime" => (
            text.parse::<Time>().is_ok(),
            "a time such as 2026-01-31T12:00:00Z",
        ),
        "date" => (
            text.len() == 10 && text.parse::<jiff::civil::Date>().is_ok(),
            "a date such as 2026-01-31",
        ),
        "byte" => (STANDARD.decode(text).is_ok(), "base64"),
        "ipv4" => (text.parse::<Ipv4Addr>().is_ok(), "an IPv4 address"),
        "ipv6" => (text.parse::<Ipv6Addr>().is_ok(), "an IPv6 address"),
        "cidr" => (is_cidr(text), "a network such as 10.0.0.0/8"),
        "hostname" => (
            names::dns_subdomain(&text.to_ascii_lowercase()).is_none(),
            "a host name",
        ),
        "uuid" => (is_uuid(text), "a UUID"),
        _ => return None,
    };
    (!fits).then_some(expected)
}

fn is_cidr(text: &str) -> bool {
    let (address, bits) = text.split_once('/').unwrap_or_default();
    matches!(
        (address.parse(), bits.parse::<u8>()),
        (Ok(IpAddr::V4(_)), Ok(..=32)) | (Ok(IpAddr::V6(_)), Ok(..=128))
    )
}

fn is_uuid(text: &str) -> bool {
    let digits = text.replace('-', "");
    digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
}
