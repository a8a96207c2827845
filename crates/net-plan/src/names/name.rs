//! Parses cluster names.

use std::net::IpAddr;

use skep_api::{ObjectKey, Protocol};

use super::{reverse, services::PortName};

/// A parsed cluster name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Name<'a> {
    /// An empty non-terminal: the cluster domain, or `svc` or `pod` below it.
    Branch,
    /// `dns-version`: the version of the specification.
    Version,
    /// A namespace below `svc` or `pod`, also an empty non-terminal.
    Namespace(&'a str),
    /// A pod by its address: `10-1-2-3.default.pod`.
    Pod { namespace: &'a str, address: IpAddr },
    /// A service: `web.default.svc`.
    Service(ObjectKey),
    /// An endpoint of a service: `web-0.web.default.svc`.
    Host { service: ObjectKey, host: &'a str },
    /// `_tcp.web.default.svc`: the parent of a service's SRV names.
    Ports(ObjectKey),
    /// A port: `_http._tcp.web.default.svc`.
    Port { service: ObjectKey, port: PortName<'a> },
    /// An address, by its name below `in-addr.arpa` or `ip6.arpa`.
    Address(IpAddr),
    /// A node whose name is a single label.
    Node(&'a str),
    /// Names of this form do not exist.
    Unknown,
}

impl<'a> Name<'a> {
    /// Parses the labels below the cluster domain, in lower case.
    pub(super) fn parse(below: &'a str) -> Self {
        let mut labels = below.rsplit('.');
        let mut next = || labels.next();
        match [next(), next(), next(), next(), next(), next()] {
            [Some("svc" | "pod"), None, ..] => Self::Branch,
            [Some("dns-version"), None, ..] => Self::Version,
            [Some("svc" | "pod"), Some(namespace), None, ..] => Self::Namespace(namespace),
            [Some("pod"), Some(namespace), Some(address), None, ..] => {
                reverse::dashed(address).map_or(Self::Unknown, |address| Self::Pod { namespace, address })
            }
            [Some("svc"), Some(namespace), Some(name), below, more, None] => {
                Self::of_service(ObjectKey::new(namespace, name), below, more)
            }
            _ => Self::Unknown,
        }
    }

    /// A service, or an endpoint or port of it if there are more labels.
    fn of_service(service: ObjectKey, below: Option<&'a str>, more: Option<&'a str>) -> Self {
        let Some(host) = below else {
            return Self::Service(service);
        };
        match (more, protocol(host)) {
            (None, Some(_)) => Self::Ports(service),
            (None, None) => Self::Host { service, host },
            (Some(name), Some(protocol)) if name.starts_with('_') => Self::Port {
                service,
                port: PortName {
                    name: &name[1..],
                    protocol,
                },
            },
            _ => Self::Unknown,
        }
    }
}

fn protocol(label: &str) -> Option<Protocol> {
    match label {
        "_tcp" => Some(Protocol::Tcp),
        "_udp" => Some(Protocol::Udp),
        "_sctp" => Some(Protocol::Sctp),
        _ => None,
    }
}
