//! A parsed Ingress and its dependencies.

use std::{collections::BTreeSet, sync::Arc};

use skep_api::{Ingress, IngressAlias, IngressBackend, IngressSpec, ObjectKey, PathCompiler, Time};

use crate::annotations::{Options, Warning};

/// An Ingress.
pub(super) struct Rules {
    pub(super) key: ObjectKey,
    pub(super) uid: String,
    /// If two Ingresses claim a path, the older one gets it.
    pub(super) age: (Option<Time>, ObjectKey),
    pub(super) class: Option<String>,
    pub(super) spec: IngressSpec,
    pub(super) aliases: Vec<IngressAlias>,
    /// True if it has an option for client certificates, valid or not.
    pub(super) requests_client_certificates: bool,
    /// The Services of its backends and options.
    services: BTreeSet<ObjectKey>,
    pub(super) compiler: PathCompiler,
    pub(super) options: Arc<Options>,
    pub(super) warnings: Vec<Warning>,
}

/// A dependency of routes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Dependency {
    /// The host of a rule; empty for all hosts.
    Host(String),
    Service(ObjectKey),
    Secret(ObjectKey),
}

impl Rules {
    pub(super) fn read(ingress: Ingress) -> Self {
        let key = ingress.metadata.key();
        let (options, warnings) = Options::read(&ingress);
        let class = ingress.class().map(str::to_owned);
        let aliases = ingress.aliases();
        let services = ingress.services();
        let is_off = ingress.option("auth-tls-verify-client").map(str::trim) == Some("off");
        let requests_client_certificates = !is_off
            && ingress
                .option("auth-tls-secret")
                .is_some_and(|name| !name.trim().is_empty());
        let mut spec = ingress.spec;
        for rule in &mut spec.rules {
            rule.host.make_ascii_lowercase();
        }
        for host in spec.tls.iter_mut().flat_map(|tls| &mut tls.hosts) {
            host.make_ascii_lowercase();
        }
        Self {
            age: (ingress.metadata.creation_timestamp, key.clone()),
            uid: ingress.metadata.uid,
            class,
            aliases,
            requests_client_certificates,
            services,
            compiler: PathCompiler::of(&spec),
            key,
            spec,
            options: Arc::new(options),
            warnings,
        }
    }

    /// Its dependencies.
    pub(super) fn needs(&self) -> BTreeSet<Dependency> {
        let services = self.services.iter().cloned().map(Dependency::Service);
        let secrets = self.spec.tls.iter().filter(|tls| !tls.secret_name.is_empty());
        let auth = &self.options.auth;
        let logins = auth.basic.iter().map(|basic| &basic.secret);
        let logins = logins.chain(auth.certificates.as_ref().map(|options| &options.secret));
        let secrets = secrets
            .map(|tls| self.sibling(&tls.secret_name))
            .chain(logins.cloned())
            .map(Dependency::Secret);
        let hosts = self.hosts().into_iter().map(Dependency::Host);
        hosts.chain(services).chain(secrets).collect()
    }

    /// The hosts of its rules, certificates and aliases; the empty host if it has no rules.
    pub(super) fn hosts(&self) -> BTreeSet<String> {
        let of_rules = self.spec.rules.iter().map(|rule| &rule.host);
        let of_tls = self.spec.tls.iter().flat_map(|tls| &tls.hosts);
        let every = self.spec.rules.is_empty().then(String::new);
        let aliases = self.aliases.iter().map(|alias| &alias.name);
        of_rules
            .chain(of_tls)
            .chain(aliases)
            .cloned()
            .chain(every)
            .collect()
    }

    /// The service of a backend.
    pub(super) fn service(&self, backend: &IngressBackend) -> Option<ObjectKey> {
        Some(self.sibling(&backend.service.as_ref()?.name))
    }

    /// The secret for the certificate of a host. A TLS entry without hosts applies to the hosts of the rules.
    pub(super) fn secret(&self, host: &str) -> Option<Option<ObjectKey>> {
        let is_ruled = self.spec.rules.iter().any(|rule| rule.host == host);
        let tls = self.spec.tls.iter().find(|tls| {
            let is_covered = || tls.hosts.iter().any(|name| covers(name, host));
            if tls.hosts.is_empty() {
                is_ruled
            } else {
                is_covered()
            }
        })?;
        Some((!tls.secret_name.is_empty()).then(|| self.sibling(&tls.secret_name)))
    }

    /// An object of the same namespace.
    pub(super) fn sibling(&self, name: &str) -> ObjectKey {
        ObjectKey::new(&self.key.namespace, name)
    }
}

/// True if a name matches the host; `*.example.com` matches one label.
fn covers(name: &str, host: &str) -> bool {
    let parent = || host.find('.').map(|dot| &host[dot..]);
    name == host || name.strip_prefix('*').is_some_and(|name| Some(name) == parent())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_matches_one_label() {
        assert!(covers("a.com", "a.com"));
        assert!(covers("*.a.com", "x.a.com"));
        assert!(covers("*.a.com", "*.a.com"));
        for other in ["a.com", "x.y.a.com", "xa.com", ""] {
            assert!(!covers("*.a.com", other), "{other}");
        }
    }
}
