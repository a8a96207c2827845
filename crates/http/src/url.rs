//! The parts of a URL that a connection needs.

use std::net::IpAddr;

use http::Uri;

/// The host, without the brackets of an IPv6 address; empty if there is none.
pub fn host(url: &Uri) -> &str {
    url.host().unwrap_or_default().trim_matches(['[', ']'])
}

/// The stated port, or the scheme's.
pub fn port(url: &Uri) -> u16 {
    url.port_u16().unwrap_or(if is_tls(url) { 443 } else { 80 })
}

/// True for `https`.
pub fn is_tls(url: &Uri) -> bool {
    url.scheme_str() == Some("https")
}

/// True for `localhost` and loopback addresses.
pub fn is_loopback(url: &Uri) -> bool {
    let host = host(url);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}
