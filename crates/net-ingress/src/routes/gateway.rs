//! The routing tables of Gateways: for each socket its listeners, and for each listener its rules.

use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{Arc, RwLock},
    time::Duration,
};

use rustls::ServerConfig;
use skep_api::ObjectKey;
use skep_net_gateway::{
    RequestHead, Table, hostname,
    plan::Protocol,
    spec::{Cors, Redirect, Rewrite},
};
use skep_sys::RwLocked;

use super::Route;
use crate::upstream::Upstream;

/// The ports of all Gateways.
pub(crate) type Ports = HashMap<SocketId, Arc<Port>>;

/// The rules of a listener. Routes are added and removed in place, so a change costs the same among thousands.
pub(crate) type Rules = Arc<RwLock<Table<Arc<Rule>>>>;

/// A socket of the proxy for a Gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SocketId {
    pub(crate) address: SocketAddr,
    pub(crate) is_udp: bool,
}

/// A port of a Gateway.
#[derive(Debug)]
pub(crate) struct Port {
    pub(crate) gateway: ObjectKey,
    pub(crate) gateway_uid: String,
    /// The one that clients connect to.
    pub(crate) number: u16,
    pub(crate) access_log: bool,
    /// At least one; all with TLS, or all of one protocol.
    pub(crate) listeners: Vec<Listener>,
}

/// A listener of a Gateway.
#[derive(Debug)]
pub(crate) struct Listener {
    pub(crate) identity: Arc<Identity>,
    pub(crate) hostname: String,
    /// `None` without a usable certificate.
    pub(crate) tls: Option<Arc<ServerConfig>>,
    pub(crate) rules: Rules,
}

/// The properties that a connection was accepted with. It gets no requests served by a listener with others.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) name: String,
    pub(crate) protocol: Protocol,
    pub(crate) client_authorities: Option<String>,
}

/// A rule of a route.
#[derive(Debug)]
pub(crate) struct Rule {
    pub(crate) filters: Vec<Filter>,
    /// At least one.
    pub(crate) backends: Vec<Backend>,
    pub(crate) timeout: Option<Duration>,
}

/// A share of a rule's traffic.
#[derive(Debug)]
pub(crate) struct Backend {
    pub(crate) weight: u32,
    pub(crate) filters: Vec<Filter>,
    /// Its options record whether it is refused.
    pub(crate) route: Arc<Route>,
}

/// See [`skep_net_gateway::plan::Filter`].
#[derive(Debug)]
pub(crate) enum Filter {
    RequestHeaders(Vec<HeaderEdit>),
    ResponseHeaders(Vec<HeaderEdit>),
    Redirect(Redirect),
    Rewrite(Rewrite),
    Mirror(Arc<Route>, (u32, u32)),
    Cors(Cors),
    Fail(String),
}

/// Sets a header, removes it with an empty value, or adds to it.
#[derive(Debug)]
pub(crate) struct HeaderEdit {
    pub(crate) name: http::HeaderName,
    pub(crate) value: http::HeaderValue,
    pub(crate) adds: bool,
}

impl Port {
    /// The protocol of its first listener.
    pub(crate) fn protocol(&self) -> Protocol {
        self.listeners[0].identity.protocol
    }

    /// The one listener for a host: a request never falls to the routes of a less specific one.
    pub(crate) fn listener(&self, host: &str) -> Option<&Listener> {
        hostname::closest(&self.listeners, |listener| &listener.hostname, host)
    }
}

impl Listener {
    /// The rule for a request, and the length of the path that it has matched.
    pub(crate) fn find(&self, request: RequestHead<'_>) -> Option<(Arc<Rule>, usize)> {
        let rules = self.rules.read_locked();
        rules
            .find(request)
            .map(|(rule, length)| (Arc::clone(rule), length))
    }

    /// The rule for a connection or a flow of datagrams.
    pub(crate) fn rule_for(&self, host: &str) -> Option<Arc<Rule>> {
        let headers = &http::HeaderMap::new();
        Some(
            self.find(RequestHead {
                host,
                path: "/",
                query: "",
                method: "",
                headers,
            })?
            .0,
        )
    }

    /// A backend of that rule; `None` if its share is refused.
    pub(crate) fn backend_for(&self, host: &str) -> Option<Arc<Route>> {
        Some(Arc::clone(&self.rule_for(host)?.choose().route)).filter(|route| route.options.refused.is_none())
    }
}

impl Rule {
    /// True if one of its backends is this port of a Service.
    pub(crate) fn has(&self, upstream: &Arc<Upstream>) -> bool {
        self.backends
            .iter()
            .any(|backend| Arc::ptr_eq(&backend.route.upstream, upstream))
    }

    /// A backend at random, by weight.
    pub(crate) fn choose(&self) -> &Backend {
        let [first, others @ ..] = &self.backends[..] else {
            unreachable!("a plan's rule has a backend")
        };
        if others.is_empty() {
            return first;
        }
        let mut lot = rand::random_range(
            0..self
                .backends
                .iter()
                .map(|backend| u64::from(backend.weight))
                .sum::<u64>(),
        );
        let is_drawn = |backend: &&Backend| {
            lot.checked_sub(backend.weight.into())
                .map(|rest| lot = rest)
                .is_none()
        };
        others.iter().find(is_drawn).unwrap_or(first)
    }
}
