//! The routing table: routes by host and path, with certificates and options. Hosts are replaced atomically while requests are
//! served.

pub(crate) mod gateway;
mod host;
mod name;
pub(crate) mod path;
mod rewrite;
mod traffic;

use std::{
    collections::HashMap,
    sync::{Arc, RwLock},
};

pub(crate) use host::{Host, Location};
pub(crate) use name::bare;
pub(crate) use rewrite::Rewrite;
use rustls::{
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use skep_api::{Cidr, IngressServiceBackend, ObjectKey, PathPattern};
use skep_net_gateway::GatewayKind;
use skep_sys::RwLocked;
pub(crate) use traffic::Counters;

use self::gateway::{Port, Ports, SocketId};
use crate::{
    annotations::{ClientCertificates, Options},
    certificates,
    client_certificates::Authorities,
    passwords::Passwords,
    upstream::Upstream,
};

/// A route: a path of a host and its backend.
#[derive(Debug)]
pub(crate) struct Route {
    /// `None` if an Ingress defines it.
    pub(crate) kind: Option<GatewayKind>,
    /// The Ingress, or the route of the Gateway API, that defines it.
    pub(crate) ingress: ObjectKey,
    pub(crate) ingress_uid: Box<str>,
    /// The host of the rule; empty for all hosts.
    pub(crate) host: Box<str>,
    /// The path of the rule.
    pub(crate) path: Box<str>,
    /// The path as a regular expression, for the variables `$1` to `$9`.
    pub(crate) pattern: Option<PathPattern>,
    /// Redirects HTTP to HTTPS.
    pub(crate) redirects_to_https: bool,
    pub(crate) options: Arc<Options>,
    pub(crate) service: IngressServiceBackend,
    pub(crate) upstream: Arc<Upstream>,
    /// That of `default-backend`.
    pub(crate) error_upstream: Option<Arc<Upstream>>,
    /// That of `auth-url`, unless it is on the request's host.
    pub(crate) login_upstream: Option<Arc<Upstream>>,
    /// That of its host.
    pub(crate) client_check: Option<Arc<ClientCheck>>,
    /// The users of basic authentication.
    pub(crate) passwords: Option<Arc<Passwords>>,
    /// The canary: the options that select requests, and their backend.
    pub(crate) canary: Option<(Arc<Options>, Arc<Upstream>)>,
    pub(crate) counters: Arc<Counters>,
}

impl Route {
    /// A route for all hosts and paths, without guards.
    pub(crate) fn plain(
        ingress: &ObjectKey,
        uid: &str,
        options: Arc<Options>,
        upstream: Arc<Upstream>,
    ) -> Self {
        Self {
            kind: None,
            ingress: ingress.clone(),
            ingress_uid: uid.into(),
            host: Box::default(),
            path: Box::default(),
            pattern: None,
            redirects_to_https: false,
            options,
            service: IngressServiceBackend::default(),
            upstream,
            error_upstream: None,
            login_upstream: None,
            passwords: None,
            client_check: None,
            canary: None,
            counters: Arc::default(),
        }
    }
}

/// The check of client certificates for a host.
#[derive(Debug)]
pub(crate) struct ClientCheck {
    /// As in its rules.
    pub(crate) host: Box<str>,
    pub(crate) options: Arc<ClientCertificates>,
    pub(crate) authorities: Arc<Authorities>,
}

/// Global settings.
#[derive(Debug)]
pub(crate) struct General {
    /// Trusted proxies, whose `X-Forwarded-*` headers are accepted.
    pub(crate) trusted: Vec<Cidr>,
    pub(crate) access_log: bool,
    /// The fallback certificate.
    pub(crate) certificate: Arc<CertifiedKey>,
    /// Responses to ACME challenges, by token.
    pub(crate) challenges: HashMap<String, String>,
}

/// The routing table.
#[derive(Debug)]
pub(crate) struct Router(RwLock<State>);

#[derive(Debug)]
struct State {
    /// By name; `*.example.com` as `.example.com`, and all hosts as the empty name.
    hosts: HashMap<Box<str>, Arc<Host>>,
    general: Arc<General>,
    ports: Arc<Ports>,
    has_gateways: bool,
}

impl Default for General {
    fn default() -> Self {
        Self {
            trusted: Vec::new(),
            access_log: false,
            certificate: certificates::self_signed(),
            challenges: HashMap::new(),
        }
    }
}

impl Default for Router {
    fn default() -> Self {
        Self(RwLock::new(State {
            hosts: HashMap::new(),
            general: Arc::default(),
            ports: Arc::default(),
            has_gateways: false,
        }))
    }
}

impl Router {
    /// Global settings.
    pub(crate) fn general(&self) -> Arc<General> {
        Arc::clone(&self.read().general)
    }

    /// Finds the route of a request in the closest host that has rules: the name itself, its wildcard, or all hosts. Without a
    /// path there, it is that host's default backend, or the one for all hosts.
    pub(crate) fn find(&self, host: &str, path: &str) -> Option<Arc<Route>> {
        let state = self.read();
        let host = state.serving(host)?;
        let last = state.hosts.get("").and_then(|all| all.fallback.clone());
        drop(state);
        host.find(path).or(host.fallback.as_ref()).cloned().or(last)
    }

    /// The host whose routes serve a name.
    pub(crate) fn serving(&self, name: &str) -> Option<Arc<Host>> {
        self.read().serving(name)
    }

    /// The host of this name in a rule, such as `*.example.com`.
    pub(crate) fn host(&self, name: &str) -> Option<Arc<Host>> {
        self.read().hosts.get(key(name)).cloned()
    }

    /// Replaces hosts atomically; `None` removes one.
    pub(crate) fn replace(&self, hosts: Vec<(String, Option<Host>)>, general: Option<General>) {
        let mut state = self.0.write_locked();
        for (name, host) in hosts {
            match host {
                Some(host) => state.hosts.insert(key(&name).into(), Arc::new(host)),
                None => state.hosts.remove(key(&name)),
            };
        }
        if let Some(general) = general {
            state.general = Arc::new(general);
        }
    }

    /// The port of a Gateway that a socket serves.
    pub(crate) fn port(&self, id: SocketId) -> Option<Arc<Port>> {
        self.read().ports.get(&id).cloned()
    }

    /// The ports of all Gateways.
    pub(crate) fn ports(&self) -> Arc<Ports> {
        Arc::clone(&self.read().ports)
    }

    pub(crate) fn replace_ports(&self, ports: Ports, has_gateways: bool) {
        let mut state = self.0.write_locked();
        (state.ports, state.has_gateways) = (Arc::new(ports), has_gateways);
    }

    /// False while it has only Gateways, which may want the machine's ports for HTTP and HTTPS themselves.
    pub(crate) fn needs_ingress_ports(&self) -> bool {
        let state = self.read();
        !state.has_gateways || !state.hosts.is_empty() || !state.general.challenges.is_empty()
    }

    /// All hosts.
    pub(crate) fn hosts(&self) -> Vec<Arc<Host>> {
        self.read().hosts.values().cloned().collect()
    }

    fn read(&self) -> std::sync::RwLockReadGuard<'_, State> {
        self.0.read_locked()
    }
}

impl State {
    fn serving(&self, name: &str) -> Option<Arc<Host>> {
        let is_served = |host: &&Arc<Host>| host.has_rules || host.fallback.is_some() || host.alias.is_some();
        let host = self.of_name(name).find(is_served)?;
        Some(Arc::clone(self.aliased(host).unwrap_or(host)))
    }

    /// The host that an alias stands for. It serves all of its paths: those of one Ingress alone would lack the guards of others.
    fn aliased(&self, host: &Host) -> Option<&Arc<Host>> {
        self.hosts.get(key(host.alias.as_ref()?))
    }

    /// The hosts that match a name, the most specific first.
    fn of_name<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Arc<Host>> {
        let parent = name.find('.').map(|dot| &name[dot..]);
        [Some(name).filter(|name| !name.is_empty()), parent, Some("")]
            .into_iter()
            .flatten()
            .filter_map(|name| self.hosts.get(name))
    }
}

impl ResolvesServerCert for Router {
    fn resolve(&self, client: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let state = self.read();
        let name = bare(client.server_name().unwrap_or_default());
        let certificate = state.of_name(&name).find_map(|host| {
            host.certificate
                .as_ref()
                .or_else(|| state.aliased(host)?.certificate.as_ref())
        });
        Some(Arc::clone(certificate.unwrap_or(&state.general.certificate)))
    }
}

/// The name of a rule's host in the table: a wildcard without its star.
fn key(name: &str) -> &str {
    name.strip_prefix('*').unwrap_or(name)
}
