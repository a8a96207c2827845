//! The hosts of all Ingresses, and the Gateways with their listeners.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use skep_api::{Ingress, ObjectKey};

use super::{Notes, document, options};
use crate::{GROUP, GatewayKind};

/// The schema allows 64 listeners, and a host may need two.
const HOSTS_MAX: usize = 32;

/// The hosts by name; the empty one stands for all others.
pub(super) struct Hosts {
    all: BTreeMap<String, Host>,
    gateway: ObjectKey,
}

#[derive(Default)]
struct Host {
    /// The index of its Gateway.
    gateway: usize,
    namespaces: BTreeSet<String>,
    secret: Option<ObjectKey>,
    aliases: BTreeSet<String>,
    has_rules: bool,
    is_passed_through: bool,
    requests_client_certificates: bool,
}

/// The hosts of its rules; the empty one for a default backend alone.
pub(super) fn of_rules(ingress: &Ingress) -> BTreeSet<String> {
    let hosts = ingress
        .spec
        .rules
        .iter()
        .map(|rule| rule.host.to_ascii_lowercase());
    hosts
        .chain(ingress.spec.rules.is_empty().then(String::new))
        .collect()
}

impl Hosts {
    pub(super) fn of(ingresses: &[&Ingress], gateway: &ObjectKey, notes: &mut Notes) -> Self {
        let mut all: BTreeMap<String, Host> = BTreeMap::new();
        for (ingress, name) in ingresses
            .iter()
            .flat_map(|ingress| of_rules(ingress).into_iter().map(move |name| (ingress, name)))
        {
            let is_passed_through = !name.is_empty() && options::is_on(ingress, "ssl-passthrough");
            let host = all.entry(name).or_default();
            host.has_rules = true;
            host.is_passed_through |= is_passed_through;
            host.requests_client_certificates |= ingress.option("auth-tls-secret").is_some();
            host.namespaces.insert(ingress.metadata.namespace.clone());
        }
        for alias in ingresses.iter().flat_map(|ingress| ingress.aliases()) {
            if !all.contains_key(&alias.name) {
                let host = all.entry(alias.host).or_default();
                host.aliases
                    .extend((!alias.redirects).then(|| alias.name.clone()));
                let namespaces = host.namespaces.clone();
                all.insert(
                    alias.name,
                    Host {
                        namespaces,
                        ..Host::default()
                    },
                );
            }
        }
        for (index, (name, host)) in all.iter_mut().enumerate() {
            host.gateway = index / HOSTS_MAX;
            let own = ingresses
                .iter()
                .filter(|ingress| host.namespaces.contains(&ingress.metadata.namespace));
            host.secret = own.filter_map(|ingress| secret(ingress, name, notes)).next();
        }
        Self {
            all,
            gateway: gateway.clone(),
        }
    }

    /// A host and its aliases.
    pub(super) fn names_of<'a>(&'a self, host: &'a str) -> impl Iterator<Item = &'a str> {
        [host]
            .into_iter()
            .chain(self.all[host].aliases.iter().map(String::as_str))
    }

    /// True if there are other hosts than the empty one.
    pub(super) fn has_names(&self) -> bool {
        self.all.keys().any(|name| !name.is_empty())
    }

    pub(super) fn has_rules(&self, host: &str) -> bool {
        self.all[host].has_rules
    }

    pub(super) fn has_certificate(&self, host: &str) -> bool {
        self.all[host].secret.is_some()
    }

    pub(super) fn is_passed_through(&self, host: &str) -> bool {
        self.all[host].is_passed_through
    }

    /// True if one Ingress of the host guards all its paths with client certificates.
    pub(super) fn requests_client_certificates(&self, host: &str) -> bool {
        self.all[host].requests_client_certificates
    }

    /// The URL schemes of the host's listeners.
    pub(super) fn schemes(&self, host: &str) -> &'static [&'static str] {
        match self.has_certificate(host) || self.is_passed_through(host) {
            true => &["http", "https"],
            false => &["http"],
        }
    }

    /// The entry of `parentRefs` for a route in this namespace.
    pub(super) fn parent(&self, host: &str, scheme: &str, namespace: &str) -> Value {
        let key = self.key(self.all[host].gateway);
        let mut parent = json!({ "name": key.name, "sectionName": listener_name(scheme, host) });
        if key.namespace != namespace {
            parent["namespace"] = key.namespace.into();
        }
        parent
    }

    /// The Gateways, and the grants for their certificates.
    pub(super) fn objects(&self, ingresses: &[&Ingress], notes: &mut Notes) -> Vec<Value> {
        let hosts = Vec::from_iter(&self.all);
        let annotations = self.annotations(ingresses, notes);
        let mut objects = Vec::new();
        for (index, hosts) in hosts.chunks(HOSTS_MAX).enumerate() {
            let listeners = hosts.iter().flat_map(|(name, host)| {
                self.schemes(name)
                    .iter()
                    .map(|scheme| self.listener(name, host, scheme))
            });
            let spec = json!({ "gatewayClassName": "skep", "listeners": Vec::from_iter(listeners) });
            let mut gateway = document(GatewayKind::Gateway, &self.key(index), spec);
            if !annotations.is_empty() {
                gateway["metadata"]["annotations"] = annotations.clone().into();
            }
            objects.push(gateway);
        }
        if objects.len() > 1 {
            notes.0.insert(format!(
                "a Gateway takes {HOSTS_MAX} hosts, so there are {}: each needs an address of an AddressPool",
                objects.len()
            ));
        }
        let secrets = BTreeSet::from_iter(self.all.values().filter_map(|host| host.secret.as_ref()));
        for secret in secrets
            .into_iter()
            .filter(|secret| secret.namespace != self.gateway.namespace)
        {
            let spec = json!({
                "from": [{ "group": GROUP, "kind": "Gateway", "namespace": self.gateway.namespace }],
                "to": [{ "group": "", "kind": "Secret", "name": secret.name }],
            });
            objects.push(document(GatewayKind::ReferenceGrant, secret, spec));
        }
        objects
    }

    fn key(&self, index: usize) -> ObjectKey {
        match index {
            0 => self.gateway.clone(),
            _ => ObjectKey::new(
                &self.gateway.namespace,
                format!("{}-{}", self.gateway.name, index + 1),
            ),
        }
    }

    fn listener(&self, name: &str, host: &Host, scheme: &str) -> Value {
        let mut listener = json!({ "name": listener_name(scheme, name), "port": 80, "protocol": "HTTP" });
        if !name.is_empty() {
            listener["hostname"] = name.into();
        }
        if scheme == "https" {
            let (protocol, tls) = match host.secret.as_ref().filter(|_| !host.is_passed_through) {
                Some(secret) if secret.namespace == self.gateway.namespace => {
                    ("HTTPS", json!({ "certificateRefs": [{ "name": secret.name }] }))
                }
                Some(secret) => (
                    "HTTPS",
                    json!({ "certificateRefs": [{ "name": secret.name, "namespace": secret.namespace }] }),
                ),
                None => ("TLS", json!({ "mode": "Passthrough" })),
            };
            (listener["port"], listener["protocol"], listener["tls"]) = (443.into(), protocol.into(), tls);
        }
        if host
            .namespaces
            .iter()
            .any(|namespace| *namespace != self.gateway.namespace)
        {
            let among =
                json!({ "key": "kubernetes.io/metadata.name", "operator": "In", "values": host.namespaces });
            listener["allowedRoutes"] =
                json!({ "namespaces": { "from": "Selector", "selector": { "matchExpressions": [among] } } });
        }
        listener
    }

    /// An issuer applies to all certificates of a Gateway, and only in its namespace.
    fn annotations(&self, ingresses: &[&Ingress], notes: &mut Notes) -> Map<String, Value> {
        let issuer = |ingress: &Ingress| -> Map<String, Value> {
            let all = ingress.metadata.annotations.iter();
            all.filter(|(key, _)| options::is_for_issuer(key))
                .map(|(key, value)| (key.clone(), value.as_str().into()))
                .collect()
        };
        let secure = Vec::from_iter(ingresses.iter().filter(|ingress| !ingress.spec.tls.is_empty()));
        let mut annotations = secure.first().map_or_default(|first| issuer(first));
        if secure.iter().any(|ingress| {
            ingress.metadata.namespace != self.gateway.namespace || issuer(ingress) != annotations
        }) {
            annotations.clear();
            for ingress in secure.iter().filter(|ingress| !issuer(ingress).is_empty()) {
                notes.add(ingress, "its Certificates end with it, as the Gateway has no issuer for all its Secrets: write Certificate objects for them");
            }
        }
        if ingresses.iter().any(|ingress| options::wants_log(ingress)) {
            annotations.insert(options::ACCESS_LOG.to_owned(), "true".into());
        }
        annotations
    }
}

/// An entry of `spec.tls` without hosts is for those of the rules.
fn secret(ingress: &Ingress, host: &str, notes: &mut Notes) -> Option<ObjectKey> {
    let wildcard = host.find('.').map(|dot| format!("*{}", &host[dot..]));
    let covers = |name: &String| name.eq_ignore_ascii_case(host) || Some(name) == wildcard.as_ref();
    let mut entries = ingress.spec.tls.iter();
    let tls = entries.find(|tls| {
        tls.hosts.iter().any(covers) || tls.hosts.is_empty() && of_rules(ingress).contains(host)
    })?;
    if tls.secret_name.is_empty() {
        notes.add(ingress, format!("{host} gets no listener for HTTPS, as a Gateway has no default certificate: name a secretName"));
        return None;
    }
    Some(ObjectKey::new(&ingress.metadata.namespace, &tls.secret_name))
}

/// `http.shop.example`, and `http-any.example` for `*.example`.
fn listener_name(scheme: &str, host: &str) -> String {
    match host.strip_prefix('*') {
        Some(domain) => format!("{scheme}-any{domain}"),
        None if host.is_empty() => scheme.to_owned(),
        None => format!("{scheme}.{host}"),
    }
}
