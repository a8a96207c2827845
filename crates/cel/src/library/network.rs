//! Addresses, networks and URLs.

use std::{net::IpAddr, rc::Rc};

use crate::{
    Result, Scope,
    url::Url,
    value::Val::{self, Bool, Cidr, Int, Ip, Text},
};

pub(super) fn call<'a>(_: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    Ok(Some(match (name, arguments) {
        ("ip", [Text(text)]) => Ip(address(text)?),
        ("isIP", [Text(text)]) => Bool(address(text).is_ok()),
        ("ip.isCanonical", [Text(text)]) => Bool(address(text)?.to_string() == *text),
        ("family", [Ip(own)]) => Int(if own.is_ipv4() { 4 } else { 6 }),
        (_, [Ip(own)]) => return Ok(has_scope(name, *own).map(Bool)),
        ("cidr", [Text(text)]) => Cidr(network(text)?),
        ("isCIDR", [Text(text)]) => Bool(network(text).is_ok()),
        ("ip", [Cidr(own)]) => Ip(own.address),
        ("masked", [Cidr(own)]) => Cidr(masked(*own)),
        ("prefixLength", [Cidr(own)]) => Int(own.prefix.into()),
        ("containsIP", [Cidr(own), Ip(other)]) => Bool(masked(*own).contains(*other)),
        ("containsIP", [Cidr(own), Text(text)]) => Bool(masked(*own).contains(address(text)?)),
        ("containsCIDR", [Cidr(own), Cidr(other)]) => Bool(masked(*own).covers(*other)),
        ("containsCIDR", [Cidr(own), Text(text)]) => Bool(masked(*own).covers(network(text)?)),
        ("url", [Text(text)]) => Val::Url(Rc::new(Url::parse(text).ok_or("URL parse error")?)),
        ("isURL", [Text(text)]) => Bool(Url::parse(text).is_some()),
        ("getScheme", [Val::Url(url)]) => Val::text(&url.scheme),
        ("getHost", [Val::Url(url)]) => Val::text(&url.host),
        ("getHostname", [Val::Url(url)]) => Val::text(url.hostname_and_port().0),
        ("getPort", [Val::Url(url)]) => Val::text(url.hostname_and_port().1),
        ("getEscapedPath", [Val::Url(url)]) => Val::text(url.escaped_path()),
        ("getQuery", [Val::Url(url)]) => {
            let entries = url.query().into_iter();
            let entries =
                entries.map(|(name, all)| (Val::text(name), Val::list(all.into_iter().map(Val::text))));
            Val::Map(Rc::new(entries.collect()))
        }
        _ => return Ok(None),
    }))
}

/// Kubernetes refuses an IPv4 address in the form of IPv6.
fn address(text: &str) -> Result<IpAddr> {
    let address = text
        .parse::<IpAddr>()
        .ok()
        .filter(|address| address.to_canonical() == *address);
    address.ok_or_else(|| format!("`{text:.80}` is not an IP address"))
}

/// Keeps the bits beyond the prefix.
fn network(text: &str) -> Result<skep_api::Cidr> {
    let network = text.split_once('/').and_then(|(start, digits)| {
        let address = address(start).ok()?;
        let prefix = digits
            .parse::<u8>()
            .ok()
            .filter(|prefix| prefix.to_string() == digits)?;
        skep_api::Cidr::new(address, prefix).map(|_| skep_api::Cidr { address, prefix })
    });
    network.ok_or_else(|| format!("`{text:.80}` is not a network"))
}

fn masked(network: skep_api::Cidr) -> skep_api::Cidr {
    skep_api::Cidr::new(network.address, network.prefix).unwrap_or(network)
}

fn has_scope(function: &str, address: IpAddr) -> Option<bool> {
    let is_link_local = match address {
        IpAddr::V4(own) => own.is_link_local(),
        IpAddr::V6(own) => own.is_unicast_link_local(),
    };
    Some(match (function, address) {
        ("isLoopback", _) => address.is_loopback(),
        ("isUnspecified", _) => address.is_unspecified(),
        ("isLinkLocalUnicast", _) => is_link_local,
        ("isLinkLocalMulticast", IpAddr::V4(own)) => matches!(own.octets(), [224, 0, 0, _]),
        ("isLinkLocalMulticast", IpAddr::V6(own)) => own.segments()[0] & 0xff0f == 0xff02,
        ("isGlobalUnicast", IpAddr::V4(own)) if own.is_broadcast() => false,
        ("isGlobalUnicast", _) => {
            !(address.is_unspecified() || address.is_loopback() || address.is_multicast() || is_link_local)
        }
        _ => return None,
    })
}
