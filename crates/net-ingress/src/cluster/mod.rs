//! Builds routes from objects, incrementally: only hosts and services that depend on a changed object are updated.

mod classes;
mod gateways;
mod guards;
mod host;
mod locations;
mod mesh;
mod rules;
mod secrets;
mod services;
#[cfg(test)]
mod tests;
mod warnings;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    mem,
    sync::Arc,
};

use rustls::sign::CertifiedKey;
use skep_api::marks::ACME_CHALLENGE as CHALLENGE;
use skep_api::{ConfigMap, Ingress, Kind, Object, ObjectKey};
use skep_net_gateway::{Name, Plan};

pub(crate) use self::mesh::MeshTables;
use self::{
    classes::Classes,
    gateways::Gateways,
    host::HostBuilder,
    rules::{Dependency, Rules},
    secrets::Secrets,
    services::Services,
    warnings::{Warnings, warning},
};
use crate::{
    annotations::Warning,
    report::Notice,
    routes::{General, Host, Router},
};

/// The namespace in which servers write them. A response is served for all hosts, so its author could get their certificates.
const CHALLENGE_NAMESPACE: &str = "kube-system";

/// The objects that routes are made from.
pub(crate) struct Cluster {
    router: Arc<Router>,
    classes: Classes,
    ingresses: HashMap<ObjectKey, Arc<Rules>>,
    gateways: Gateways,
    services: Services,
    secrets: Secrets,
    challenges: HashMap<ObjectKey, (String, String)>,
    /// The Ingresses that depend on a host, service or secret.
    users: HashMap<Dependency, BTreeSet<ObjectKey>>,
    /// The changed dependencies since routes were last built.
    touched: HashSet<Dependency>,
    general_touched: bool,
    default_certificate: Option<ObjectKey>,
    /// Conflicts between Ingresses, by host.
    conflicts: HashMap<String, Warnings>,
    reported: BTreeMap<ObjectKey, BTreeSet<Notice>>,
    /// The fallback certificate.
    self_signed: Arc<CertifiedKey>,
}

impl Cluster {
    /// An empty cluster that updates the routes of `router`.
    pub(crate) fn new(router: Arc<Router>) -> Self {
        Self {
            self_signed: Arc::clone(&router.general().certificate),
            router,
            classes: Classes::default(),
            ingresses: HashMap::new(),
            gateways: Gateways::default(),
            services: Services::default(),
            secrets: Secrets::default(),
            challenges: HashMap::new(),
            users: HashMap::new(),
            touched: HashSet::new(),
            general_touched: true,
            default_certificate: None,
            conflicts: HashMap::new(),
            reported: BTreeMap::new(),
        }
    }

    /// An empty cluster for the next snapshot. Routes change when [`Self::settle`] is called on it.
    pub(crate) fn successor(&self) -> Self {
        Self {
            touched: self.users.keys().cloned().collect(),
            reported: self.reported.clone(),
            self_signed: Arc::clone(&self.self_signed),
            ..Self::new(Arc::clone(&self.router))
        }
    }

    /// Inserts or replaces an object; kinds that do not affect routes are ignored.
    pub(crate) fn put(&mut self, object: Object) {
        match object {
            Object::Ingress(ingress) => self.put_ingress(*ingress),
            Object::IngressClass(class) => {
                self.classes.0.insert(class.metadata.name.clone(), *class);
                self.touch_all();
            }
            Object::Service(service) => {
                self.services.put(&service);
                self.touched.insert(Dependency::Service(service.metadata.key()));
            }
            Object::EndpointSlice(slice) => {
                let services = self.services.put_slice(&slice);
                self.touched.extend(services.into_iter().map(Dependency::Service));
            }
            Object::Secret(secret) => {
                self.touched.insert(Dependency::Secret(secret.metadata.key()));
                self.secrets.put(*secret);
            }
            Object::ConfigMap(map) => self.put_challenge(&map),
            Object::Node(node) => self.gateways.put_node(&node),
            other => {
                if let Some((name, plan)) = Plan::from_object(&other) {
                    self.gateways.put(name, Some(plan));
                }
            }
        }
    }

    /// Removes an object.
    pub(crate) fn remove(&mut self, kind: Kind, key: &ObjectKey) {
        match kind {
            Kind::Ingress => self.remove_ingress(key),
            Kind::IngressClass => {
                self.classes.0.remove(&key.name);
                self.touch_all();
            }
            Kind::Service => {
                self.services.remove(key);
                self.touched.insert(Dependency::Service(key.clone()));
            }
            Kind::EndpointSlice => {
                let service = self.services.remove_slice(key);
                self.touched.extend(service.map(Dependency::Service));
            }
            Kind::Secret => {
                self.secrets.remove(key);
                self.touched.insert(Dependency::Secret(key.clone()));
            }
            Kind::ConfigMap => self.general_touched |= self.challenges.remove(key).is_some(),
            _ if kind == Plan::kind() => Name::from_key(key)
                .into_iter()
                .for_each(|name| self.gateways.put(name, None)),
            _ => {}
        }
    }

    /// Updates the routes after changes, and returns new problems.
    pub(crate) fn settle(&mut self) -> Vec<Notice> {
        let mut touched = mem::take(&mut self.touched);
        let aliases = self
            .services
            .aliases(|service| touched.contains(&Dependency::Service(service.clone())));
        touched.extend(aliases.into_iter().map(Dependency::Service));
        let mut affected: BTreeSet<ObjectKey> = BTreeSet::new();
        let mut hosts: BTreeSet<String> = BTreeSet::new();
        for need in &touched {
            let users = self.users.get(need);
            affected.extend(users.into_iter().flatten().cloned());
            match need {
                Dependency::Host(name) => {
                    hosts.insert(name.clone());
                }
                Dependency::Service(_) => {}
                Dependency::Secret(_) => {
                    let rules = users
                        .into_iter()
                        .flatten()
                        .filter_map(|user| self.ingresses.get(user));
                    hosts.extend(rules.flat_map(|rules| rules.hosts()));
                }
            }
        }
        let made = hosts.into_iter().map(|name| self.make(name)).collect();
        let general = self.general(&touched);
        self.router.replace(made, general);
        let mut notices = self.gateways.settle(&mut self.services, &self.router);
        // After the replacement, so that old routes have released their services.
        for need in &touched {
            if let Dependency::Service(service) = need {
                self.services.refresh(service);
            }
        }
        self.reported.retain(|key, _| self.ingresses.contains_key(key));
        notices.extend(affected.into_iter().flat_map(|key| self.new_notices(&key)));
        notices
    }

    /// The failures of the Gateways' routes that are due to be reported.
    pub(crate) fn take_failures(&self) -> Vec<Notice> {
        self.gateways.take_failures().collect()
    }

    fn put_ingress(&mut self, ingress: Ingress) {
        let rules = Rules::read(ingress);
        let key = rules.key.clone();
        self.remove_ingress(&key);
        for need in rules.needs() {
            self.users.entry(need.clone()).or_default().insert(key.clone());
            self.touched.insert(need);
        }
        self.ingresses.insert(key, Arc::new(rules));
    }

    fn remove_ingress(&mut self, key: &ObjectKey) {
        let Some(rules) = self.ingresses.remove(key) else {
            return;
        };
        for need in rules.needs() {
            if let Some(users) = self.users.get_mut(&need) {
                users.remove(key);
                if users.is_empty() {
                    self.users.remove(&need);
                }
            }
            self.touched.insert(need);
        }
    }

    fn put_challenge(&mut self, map: &ConfigMap) {
        let key = map.metadata.key();
        let entry = |name: &str| map.data.get(name).cloned();
        let is_challenge =
            key.namespace == CHALLENGE_NAMESPACE && map.metadata.labels.contains_key(CHALLENGE);
        self.general_touched |= match entry("token").zip(entry("answer")).filter(|_| is_challenge) {
            Some(challenge) => self.challenges.insert(key, challenge.clone()) != Some(challenge),
            None => self.challenges.remove(&key).is_some(),
        };
    }

    /// A changed class may affect every Ingress.
    fn touch_all(&mut self) {
        self.touched.extend(self.users.keys().cloned());
        self.general_touched = true;
    }

    fn make(&mut self, name: String) -> (String, Option<Host>) {
        let users = self.users.get(&Dependency::Host(name.clone()));
        let mut rules: Vec<_> = users
            .into_iter()
            .flatten()
            .filter_map(|user| self.ingresses.get(user))
            .filter(|rules| self.classes.serves(rules))
            .cloned()
            .collect();
        if rules.is_empty() {
            self.conflicts.remove(&name);
            return (name, None);
        }
        rules.sort_by(|a, b| a.age.cmp(&b.age));
        let old = self.router.host(&name);
        let builder = HostBuilder::new(&name, &mut self.services, &self.secrets, old.as_deref());
        let (host, warnings) = builder.make(&rules);
        self.conflicts.insert(name.clone(), warnings);
        (name, Some(host))
    }

    fn general(&mut self, touched: &HashSet<Dependency>) -> Option<General> {
        let is_renewed = || {
            let secret = self.default_certificate.clone();
            secret.is_some_and(|secret| touched.contains(&Dependency::Secret(secret)))
        };
        if !self.general_touched && !is_renewed() {
            return None;
        }
        self.general_touched = false;
        let settings = self.classes.settings();
        self.default_certificate = settings.default_certificate;
        let certificate =
            self.default_certificate
                .as_ref()
                .and_then(|secret| match self.secrets.certificate(secret) {
                    Ok(certificate) => Some(certificate),
                    Err(error) => {
                        tracing::warn!("the default certificate is not served: {error}");
                        None
                    }
                });
        Some(General {
            trusted: settings.trusted,
            access_log: settings.access_log,
            certificate: certificate.unwrap_or_else(|| Arc::clone(&self.self_signed)),
            challenges: self.challenges.values().cloned().collect(),
        })
    }

    /// The problems of an Ingress that were not reported yet.
    fn new_notices(&mut self, key: &ObjectKey) -> Vec<Notice> {
        let Some(rules) = self.ingresses.get(key).cloned() else {
            return Vec::new();
        };
        let notices: BTreeSet<Notice> = self
            .warnings(&rules)
            .into_iter()
            .map(|warning| Notice::about(None, key, &rules.uid, warning.reason, warning.message))
            .collect();
        let reported = self
            .reported
            .insert(key.clone(), notices.clone())
            .unwrap_or_default();
        notices.difference(&reported).cloned().collect()
    }

    fn warnings(&self, rules: &Rules) -> Vec<Warning> {
        if !self.classes.serves(rules) {
            let missing = self.classes.missing(rules);
            let message =
                |class: &str| format!("there is no IngressClass `{class}`: nobody serves this Ingress");
            return missing
                .map(|class| warning("Class", message(class)))
                .into_iter()
                .collect();
        }
        let mut warnings = rules.warnings.clone();
        for host in rules.hosts() {
            let conflicts = self.conflicts.get(&host).into_iter().flatten();
            let own = conflicts.filter(|(ingress, _)| *ingress == rules.key);
            warnings.extend(own.map(|(_, warning)| warning.clone()));
        }
        let paths = rules.spec.rules.iter().filter_map(|rule| rule.http.as_ref());
        let backends = paths.flat_map(|http| &http.paths).map(|path| &path.backend);
        for backend in backends.chain(&rules.spec.default_backend) {
            if let (Some(service), Some(named)) = (rules.service(backend), &backend.service) {
                let problem = self.services.problem(&service, &named.port);
                warnings.extend(problem.map(|problem| warning("Backend", problem)));
            }
        }
        let others = host::option_backends(rules).into_iter().flatten();
        let problems = others.filter_map(|(service, port)| self.services.problem(&service, &port));
        warnings.extend(problems.map(|problem| warning("Backend", problem)));
        warnings
    }
}
