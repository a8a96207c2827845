//! Parses the ends of a connection, such as `pod/web-0` and `service/db:5432`.

use std::{fmt, net::IpAddr};

use skep_api::{ObjectKey, Protocol, names};

/// The client of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Client {
    /// A pod.
    Pod(ObjectKey),
    /// A process of a node.
    Node(String),
    /// An IP address.
    Address(IpAddr),
}

/// The server of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Server {
    /// A pod.
    Pod(ObjectKey),
    /// The endpoints of a service.
    Service(ObjectKey),
    /// The routes of a Gateway.
    Gateway(ObjectKey),
    /// A node: its processes, and the services that have ports of all nodes.
    Node(String),
    /// An IP address.
    Address(IpAddr),
    /// A host by its DNS name.
    Host(String),
}

/// A port by its number, or by the name that the service or pod has for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Port {
    /// 1 to 65535.
    Number(u16),
    /// Such as `http`.
    Name(String),
}

/// Server, port and protocol of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// The server.
    pub server: Server,
    /// The port; optional for services with a single port.
    pub port: Option<Port>,
    /// TCP, UDP or SCTP.
    pub protocol: Protocol,
}

/// The text does not name an end of a connection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is {problem}")]
pub struct ParseEndError {
    text: String,
    problem: &'static str,
}

impl Client {
    /// Reads `pod/NAME`, `pod/NAMESPACE/NAME`, `node/NAME` or an IP address.
    ///
    /// # Errors
    /// The text is invalid; the error lists the accepted forms.
    pub fn parse(text: &str, namespace: &str) -> Result<Self, ParseEndError> {
        match server(text, namespace) {
            Some(Server::Pod(key)) => Ok(Self::Pod(key)),
            Some(Server::Node(name)) => Ok(Self::Node(name)),
            Some(Server::Address(address)) => Ok(Self::Address(address)),
            _ => Err(ParseEndError {
                text: text.to_owned(),
                problem: "no client; write pod/NAME, node/NAME or an IP address",
            }),
        }
    }
}

impl Destination {
    /// As [`Self::parse`], also for a URL, whose path and query come with it.
    ///
    /// # Errors
    /// The text is invalid.
    pub fn parse_with_target(text: &str, namespace: &str) -> Result<(Self, Option<String>), ParseEndError> {
        let Some((scheme, rest)) = text.split_once("://") else {
            return Ok((Self::parse(text, namespace)?, None));
        };
        let port = match scheme {
            "http" => 80,
            "https" => 443,
            _ => {
                let text = text.to_owned();
                let problem = "no URL of http or https; write HOST:PORT for other protocols";
                return Err(ParseEndError { text, problem });
            }
        };
        let rest = rest.split('#').next().unwrap_or_default();
        let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let mut to = Self::parse(authority, namespace)?;
        to.port.get_or_insert(Port::Number(port));
        Ok((
            to,
            Some(format!("/{}", target.strip_prefix('/').unwrap_or(target))),
        ))
    }

    /// Reads `pod/NAME:PORT`, `service/NAME:PORT`, `gateway/NAME:PORT`, `node/NAME:PORT`, `IP:PORT` or `HOST:PORT`; names of pods and services may
    /// have their namespace and a slash before them, and `/udp` or `/sctp` may follow the port, which is a number or a name.
    ///
    /// # Errors
    /// The text is invalid.
    pub fn parse(text: &str, namespace: &str) -> Result<Self, ParseEndError> {
        let error = |problem| ParseEndError {
            text: text.to_owned(),
            problem,
        };
        let (who, port) = text
            .rsplit_once(':')
            .map_or((text, None), |(who, port)| (who, Some(port)));
        let (port, protocol) = match port {
            None => (None, Protocol::Tcp),
            Some(port) => {
                let (port, protocol) = port.split_once('/').unwrap_or((port, "tcp"));
                let protocol = match protocol.to_ascii_lowercase().as_str() {
                    "tcp" => Protocol::Tcp,
                    "udp" => Protocol::Udp,
                    "sctp" => Protocol::Sctp,
                    _ => {
                        return Err(error(
                            "of no known protocol; write tcp, udp or sctp after the port",
                        ));
                    }
                };
                let port = Port::parse(port).ok_or_else(|| {
                    error("without a valid port; write 1 to 65535, or a port's name, after the colon")
                })?;
                (Some(port), protocol)
            }
        };
        let wrong = "no destination; write pod/NAME, service/NAME, gateway/NAME, node/NAME, an IP address or a host name";
        let server = server(who, namespace).ok_or_else(|| error(wrong))?;
        Ok(Self {
            server,
            port,
            protocol,
        })
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pod(key) => write!(f, "Pod {key}"),
            Self::Service(key) => write!(f, "Service {key}"),
            Self::Gateway(key) => write!(f, "Gateway {key}"),
            Self::Node(name) => write!(f, "Node {name}"),
            Self::Address(address) => address.fmt(f),
            Self::Host(name) => f.write_str(name),
        }
    }
}

impl Port {
    fn parse(text: &str) -> Option<Self> {
        match text.parse() {
            Ok(0) => None,
            Ok(number) => Some(Self::Number(number)),
            Err(_) => {
                let is_name = names::dns_label(text).is_none() && text.contains(char::is_alphabetic);
                is_name.then(|| Self::Name(text.to_owned()))
            }
        }
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Name(name) => f.write_str(name),
        }
    }
}

fn server(text: &str, namespace: &str) -> Option<Server> {
    let Some((kind, name)) = text.split_once('/') else {
        let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']'));
        return Some(match bare.unwrap_or(text).parse() {
            Ok(address) => Server::Address(address),
            Err(_) if text.is_empty() => return None,
            Err(_) => Server::Host(text.to_ascii_lowercase()),
        });
    };
    if matches!(kind, "node" | "nodes" | "no") {
        return Some(Server::Node(name.to_owned()));
    }
    let (namespace, name) = name.split_once('/').unwrap_or((namespace, name));
    let key = ObjectKey::new(namespace, name);
    match kind {
        "pod" | "pods" | "po" => Some(Server::Pod(key)),
        "service" | "services" | "svc" => Some(Server::Service(key)),
        "gateway" | "gateways" | "gtw" => Some(Server::Gateway(key)),
        _ => None,
    }
}
