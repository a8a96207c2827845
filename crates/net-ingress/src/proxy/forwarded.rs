//! The `X-Forwarded-*` headers. Those of a request are accepted from trusted proxies only.

use std::net::IpAddr;

use http::{HeaderMap, HeaderName, HeaderValue};
use skep_api::Cidr;

use crate::{block, header::value_of, server::Client};

const FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const PORT: HeaderName = HeaderName::from_static("x-forwarded-port");
const PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const SCHEME: HeaderName = HeaderName::from_static("x-forwarded-scheme");
const SHORT_SCHEME: HeaderName = HeaderName::from_static("x-scheme");
const ORIGINAL_FOR: HeaderName = HeaderName::from_static("x-original-forwarded-for");
const ORIGINAL_HOST: HeaderName = HeaderName::from_static("x-original-forwarded-host");
const REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");

/// The origin of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Origin {
    /// The client, behind all trusted proxies.
    pub(crate) client: IpAddr,
    /// True if the client uses HTTPS.
    pub(crate) is_https: bool,
    /// True if the connection comes from a trusted proxy.
    is_trusted: bool,
}

impl Origin {
    pub(crate) fn of(headers: &HeaderMap, client: &Client, trusted: &[Cidr]) -> Self {
        let is_trusted = |address: IpAddr| block::is_listed(trusted, address);
        if !is_trusted(client.address) {
            return Self {
                client: client.address,
                is_https: client.is_https,
                is_trusted: false,
            };
        }
        // Each proxy adds the address that it was called from at the end.
        let lines = headers.get_all(&FOR).iter().filter_map(|line| line.to_str().ok());
        let addresses: Vec<_> = lines.flat_map(|line| line.split(',')).collect();
        let mut farthest = client.address;
        for address in addresses.iter().rev() {
            let Ok(address) = address.trim().parse::<IpAddr>() else {
                break;
            };
            farthest = address.to_canonical();
            if !is_trusted(farthest) {
                break;
            }
        }
        let proto = headers.get(&PROTO).map(HeaderValue::as_bytes);
        Self {
            client: farthest,
            is_https: proto.map_or(client.is_https, |proto| proto.eq_ignore_ascii_case(b"https")),
            is_trusted: true,
        }
    }

    /// Sets the headers for the endpoint.
    pub(crate) fn describe(&self, headers: &mut HeaderMap, client: &Client, authority: &HeaderValue) {
        // As in ingress-nginx, what the client claims is passed on under other names.
        for (name, original) in [(FOR, ORIGINAL_FOR), (HOST, ORIGINAL_HOST)] {
            match headers.get(name).cloned() {
                Some(claimed) => headers.insert(original, claimed),
                None => headers.remove(original),
            };
        }
        if !self.is_trusted {
            remove_forged(headers);
        }
        let path = match headers.get(&FOR) {
            Some(before) => {
                HeaderValue::try_from([before.as_bytes(), b", ", client.name.as_bytes()].concat())
                    .expect("it was made of values")
            }
            None => client.name.clone(),
        };
        headers.insert(FOR, path);
        let is_direct = self.client == client.address;
        headers.insert(
            REAL_IP,
            if is_direct {
                client.name.clone()
            } else {
                value_of(self.client)
            },
        );
        let proto = HeaderValue::from_static(if self.is_https { "https" } else { "http" });
        headers.insert(SHORT_SCHEME, proto.clone());
        for (name, value) in [
            (HOST, authority.clone()),
            (PORT, client.port.into()),
            (PROTO, proto.clone()),
            (SCHEME, proto),
        ] {
            headers.entry(name).or_insert(value);
        }
    }
}

pub(super) fn is_forged(name: &HeaderName) -> bool {
    let name = name.as_str();
    let is_like = |start: &str| {
        name.len() >= start.len()
            && name
                .bytes()
                .zip(start.bytes())
                .all(|(a, b)| a == b || a == b'_' && b == b'-')
    };
    is_like("x-forwarded-") || is_like("x-real-ip") || name == "forwarded"
}

/// Removes headers that only trusted proxies may set, also spelled with underscores, which some servers treat as hyphens.
pub(super) fn remove_forged(headers: &mut HeaderMap) {
    if headers.keys().any(is_forged) {
        let forged: Vec<_> = headers.keys().filter(|name| is_forged(name)).cloned().collect();
        for name in forged {
            headers.remove(name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(address: &str) -> Client {
        Client::new(address.parse().unwrap(), 80, false)
    }

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        pairs
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), value.parse().unwrap()))
            .collect()
    }

    fn seen(client: &Client, headers: &HeaderMap, trusted: &str) -> (Origin, Vec<String>) {
        let mut headers = headers.clone();
        let origin = Origin::of(&headers, client, &block::list(trusted).unwrap());
        origin.describe(&mut headers, client, &HeaderValue::from_static("a.com"));
        let mut lines: Vec<_> = headers
            .iter()
            .map(|(name, value)| format!("{name}: {}", value.to_str().unwrap()))
            .collect();
        lines.sort();
        (origin, lines)
    }

    #[test]
    fn untrusted_clients_cannot_forge_their_address() {
        let forged = headers(&[
            ("x-forwarded-for", "10.0.0.1"),
            ("x-forwarded-proto", "https"),
            ("x-forwarded-prefix", "/x"),
            ("x_forwarded_for", "10.0.0.1"),
            ("x-real_ip", "10.0.0.1"),
            ("forwarded", "for=10.0.0.1"),
            ("x-forward", "kept"),
        ]);
        let (origin, lines) = seen(&client("203.0.113.9"), &forged, "10.0.0.0/8");
        assert_eq!(origin.client, client("203.0.113.9").address);
        assert!(!origin.is_https);
        assert_eq!(
            lines,
            [
                "x-forward: kept",
                "x-forwarded-for: 203.0.113.9",
                "x-forwarded-host: a.com",
                "x-forwarded-port: 80",
                "x-forwarded-proto: http",
                "x-forwarded-scheme: http",
                "x-original-forwarded-for: 10.0.0.1",
                "x-real-ip: 203.0.113.9",
                "x-scheme: http",
            ]
        );
    }

    #[test]
    fn forwarded_addresses_count_up_to_the_first_untrusted_hop() {
        let claimed = headers(&[
            ("x-forwarded-for", "1.1.1.1, 198.51.100.7, 10.0.0.2"),
            ("x-forwarded-proto", "https"),
            ("x-forwarded-host", "b.com"),
        ]);
        let (origin, lines) = seen(&client("10.0.0.1"), &claimed, "10.0.0.0/8");
        assert_eq!(origin.client, client("198.51.100.7").address);
        assert!(origin.is_https);
        assert_eq!(
            lines,
            [
                "x-forwarded-for: 1.1.1.1, 198.51.100.7, 10.0.0.2, 10.0.0.1",
                "x-forwarded-host: b.com",
                "x-forwarded-port: 80",
                "x-forwarded-proto: https",
                "x-forwarded-scheme: https",
                "x-original-forwarded-for: 1.1.1.1, 198.51.100.7, 10.0.0.2",
                "x-original-forwarded-host: b.com",
                "x-real-ip: 198.51.100.7",
                "x-scheme: https",
            ]
        );
    }
}
