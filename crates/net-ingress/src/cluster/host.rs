//! Builds the routes of a host from all Ingresses that refer to it.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use http::StatusCode;
use skep_api::{IngressBackend, ObjectKey, PathPattern, PathType, Service, ServiceBackendPort};

use super::{
    guards::Guards,
    locations::{self, Locations},
    rules::Rules,
    secrets::Secrets,
    services::Services,
    warnings::{Warnings, warning},
};
use crate::{
    annotations::{Options, Template},
    certificates,
    routes::{Counters, Host, Location, Route},
    upstream::{Endpoints, Upstream},
};

/// A host under construction.
pub(super) struct HostBuilder<'a> {
    name: &'a str,
    services: &'a mut Services,
    secrets: &'a Secrets,
    guards: Guards<'a>,
    /// The counters of its previous routes.
    counters: HashMap<(ObjectKey, Box<str>), Arc<Counters>>,
    /// By namespace and path: a canary gets no requests of another namespace.
    canaries: BTreeMap<(String, String), Canary>,
    /// See [`Locations::further`].
    further: Vec<(Location, Arc<Route>)>,
    host: Host,
    warnings: Warnings,
}

struct Canary {
    ingress: ObjectKey,
    options: Arc<Options>,
    upstream: Arc<Upstream>,
    is_used: bool,
}

impl<'a> HostBuilder<'a> {
    pub(super) fn new(
        name: &'a str,
        services: &'a mut Services,
        secrets: &'a Secrets,
        old: Option<&Host>,
    ) -> Self {
        let counters = old.into_iter().flat_map(Host::routes).map(|route| {
            let name = (route.ingress.clone(), route.path.clone());
            (name, Arc::clone(&route.counters))
        });
        Self {
            name,
            services,
            secrets,
            guards: Guards::new(name, secrets, &[]),
            counters: counters.collect(),
            canaries: BTreeMap::new(),
            further: Vec::new(),
            host: Host::default(),
            warnings: Vec::new(),
        }
    }

    /// Builds the host from these Ingresses, the oldest first.
    pub(super) fn make(mut self, ingresses: &[Arc<Rules>]) -> (Host, Warnings) {
        let (canaries, others): (Vec<_>, Vec<_>) =
            ingresses.iter().partition(|rules| rules.options.canary.enabled);
        for rules in canaries
            .into_iter()
            .filter(|rules| rules.options.refused.is_none())
        {
            self.add_canary(rules);
        }
        let is_regex_host = others
            .iter()
            .any(|rules| paths(rules, self.name).any(|(path, ..)| locations::uses_regex(rules, path)));
        self.guards = Guards::new(self.name, self.secrets, &others);
        self.host.client_check = self.guards.client_check();
        for rules in &others {
            self.add_certificate(rules);
            self.add_routes(rules, is_regex_host);
        }
        others.into_iter().for_each(|rules| self.add_alias(rules));
        for (location, route) in self.further {
            // A path of its own comes first.
            drop(self.host.add(location, &route));
        }
        for ((_, path), canary) in &self.canaries {
            if !canary.is_used {
                let message = format!(
                    "no other Ingress of its namespace has path {path} of host `{}`: this canary gets no requests for it",
                    self.name
                );
                self.warnings
                    .push((canary.ingress.clone(), warning("Conflict", message)));
            }
        }
        (self.host, self.warnings)
    }

    fn add_canary(&mut self, rules: &Rules) {
        for (path, _, backend) in paths(rules, self.name) {
            let Some(upstream) = self.upstream(rules, backend) else {
                continue;
            };
            let name = (rules.key.namespace.clone(), path.to_owned());
            self.canaries.entry(name).or_insert_with(|| Canary {
                ingress: rules.key.clone(),
                options: Arc::clone(&rules.options),
                upstream,
                is_used: false,
            });
        }
    }

    fn add_certificate(&mut self, rules: &Rules) {
        let Some(Some(secret)) = rules.secret(self.name) else {
            return;
        };
        let message = match self.secrets.certificate(&secret) {
            Ok(certificate) => {
                let is_covered = self.name.is_empty() || certificates::covers(&certificate, self.name);
                self.host.certificate.get_or_insert(certificate);
                if is_covered {
                    return;
                }
                format!(
                    "the certificate in secret {secret} is not for host {}: clients will refuse it",
                    self.name
                )
            }
            Err(error) => format!(
                "{error}: host `{}` is served with the default certificate",
                self.name
            ),
        };
        self.warnings
            .push((rules.key.clone(), warning("Certificate", message)));
    }

    fn add_routes(&mut self, rules: &Rules, is_regex_host: bool) {
        let has_certificate = rules.secret(self.name).is_some();
        for (path, path_type, backend) in paths(rules, self.name) {
            let Some(mut route) = self.route(rules, path, backend, has_certificate) else {
                continue;
            };
            match Locations::of(rules, path, path_type, is_regex_host) {
                Ok(locations) => {
                    route.pattern = captures(&locations.main);
                    self.add_route(route, locations);
                }
                Err(error) => self.add_unreadable(rules, route, &error),
            }
        }
        let has_rule = rules.spec.rules.iter().any(|rule| rule.host == self.name);
        let is_ruled = has_rule || rules.spec.rules.is_empty();
        self.host.has_rules |= has_rule;
        if let Some(backend) = rules.spec.default_backend.as_ref().filter(|_| is_ruled)
            && self.host.fallback.is_none()
        {
            self.host.fallback = self.route(rules, "", backend, has_certificate).map(Arc::new);
        }
    }

    /// Makes the host another name of one of this Ingress, if that asks for it and the name is vacant.
    fn add_alias(&mut self, rules: &Rules) {
        let Some(alias) = rules.aliases.iter().find(|alias| alias.name == self.name) else {
            return;
        };
        let is_vacant = !self.host.has_rules && self.host.fallback.is_none();
        if !is_vacant || self.host.alias.as_ref().is_some_and(|other| *other != alias.host) {
            // Several Ingresses of a host may each ask for the redirect.
            if self.host.has_rules || !alias.redirects {
                let message = format!(
                    "host `{}` is served otherwise: it does not lead to `{}`",
                    self.name, alias.host
                );
                self.warnings
                    .push((rules.key.clone(), warning("Conflict", message)));
            }
        } else if alias.redirects {
            let target = Template::lenient(&format!("$scheme://{}$request_uri", alias.host)).0;
            let options = Options::redirecting(StatusCode::PERMANENT_REDIRECT, target);
            let nowhere = Arc::new(Upstream::new(ServiceBackendPort::default()));
            self.host.fallback = Some(Arc::new(self.plain_route(rules, "", Arc::new(options), nowhere)));
        } else {
            self.host.alias = Some(alias.host.clone());
        }
    }

    fn add_route(&mut self, route: Route, locations: Locations) {
        let route = Arc::new(route);
        let Err(taken) = self.host.add(locations.main, &route) else {
            if route.options.passes_through && (self.host.passthrough.is_none() || &*route.path == "/") {
                self.host.passthrough = Some(Arc::clone(&route));
            }
            let further = locations.further.into_iter();
            self.further
                .extend(further.map(|location| (location, Arc::clone(&route))));
            return;
        };
        let message = format!(
            "path {} of host `{}` belongs to Ingress {} already, which is older: this one gets no requests for it",
            route.path, self.name, taken.ingress
        );
        self.warnings
            .push((route.ingress.clone(), warning("Conflict", message)));
    }

    /// A path that cannot be matched is left out, unless its requests would then pass a guard.
    fn add_unreadable(&mut self, rules: &Rules, mut route: Route, error: &str) {
        let path = &route.path;
        let mut problem = warning(
            "Ignored",
            format!("path {path} is no regular expression that skep knows: {error}"),
        );
        if let Some(location) = locations::around(rules, path).filter(|_| rules.options.is_guarded()) {
            problem.reason = "Refused";
            problem.message += ": paths that begin like it are not served, as the Ingress guards it";
            route.options = Arc::new(rules.options.to_closed(&problem.message));
            self.further.push((location, Arc::new(route)));
        }
        self.warnings.push((rules.key.clone(), problem));
    }

    fn route(
        &mut self,
        rules: &Rules,
        path: &str,
        backend: &IngressBackend,
        has_certificate: bool,
    ) -> Option<Route> {
        let upstream = self.upstream(rules, backend)?;
        let name = (rules.key.namespace.clone(), path.to_owned());
        let canary = self.canaries.get_mut(&name).map(|canary| {
            canary.is_used = true;
            (Arc::clone(&canary.options), Arc::clone(&canary.upstream))
        });
        let (options, passwords) = match self.guards.of(rules, &mut self.warnings) {
            Ok(passwords) => (Arc::clone(&rules.options), passwords),
            Err(why) => (Arc::new(rules.options.to_closed(&why)), None),
        };
        let [errors, login] = option_backends(rules)
            .map(|backend| backend.map(|(service, port)| self.services.upstream(&service, &port)));
        let outside = || {
            let external = rules.options.auth.external.as_ref()?;
            let upstream = Upstream::new(ServiceBackendPort::default());
            upstream.replace(Endpoints::named(external.host.as_ref()?, external.port));
            Some(Arc::new(upstream))
        };
        Some(Route {
            redirects_to_https: options.force_https_redirect || options.https_redirect && has_certificate,
            service: backend.service.clone()?,
            error_upstream: errors,
            login_upstream: login.or_else(outside),
            passwords,
            client_check: self.host.client_check.clone(),
            canary,
            ..self.plain_route(rules, path, options, upstream)
        })
    }

    fn plain_route(
        &self,
        rules: &Rules,
        path: &str,
        options: Arc<Options>,
        upstream: Arc<Upstream>,
    ) -> Route {
        let counters = self.counters.get(&(rules.key.clone(), path.into()));
        Route {
            host: self.name.into(),
            path: path.into(),
            counters: counters.cloned().unwrap_or_default(),
            ..Route::plain(&rules.key, &rules.uid, options, upstream)
        }
    }

    fn upstream(&mut self, rules: &Rules, backend: &IngressBackend) -> Option<Arc<Upstream>> {
        let port = &backend.service.as_ref()?.port;
        Some(self.services.upstream(&rules.service(backend)?, port))
    }
}

/// The paths of an Ingress for a host. A rule without paths uses the default backend.
fn paths<'a>(rules: &'a Rules, host: &str) -> impl Iterator<Item = (&'a str, PathType, &'a IngressBackend)> {
    rules
        .spec
        .rules
        .iter()
        .filter(move |rule| rule.host == host)
        .filter_map(|rule| rule.http.as_ref())
        .flat_map(|http| &http.paths)
        .map(|path| {
            let text = if path.path.is_empty() {
                "/"
            } else {
                path.path.as_str()
            };
            (text, path.path_type, &path.backend)
        })
}

/// The services of `default-backend` and of `auth-url`, with their ports.
pub(super) fn option_backends(rules: &Rules) -> [Option<(ObjectKey, ServiceBackendPort)>; 2] {
    let options = &rules.options;
    let login = options.auth.external.as_ref().and_then(|external| {
        let port = ServiceBackendPort {
            number: external.port.into(),
            ..ServiceBackendPort::default()
        };
        Some((Service::of_host(external.host.as_ref()?)?, port))
    });
    let errors = options.error_service.as_ref();
    [
        errors.map(|name| (rules.sibling(name), ServiceBackendPort::default())),
        login,
    ]
}

/// The pattern whose groups the variables `$1` to `$9` are.
fn captures(location: &Location) -> Option<PathPattern> {
    match location {
        Location::Pattern(_, pattern) => Some(pattern.clone()),
        _ => None,
    }
}
