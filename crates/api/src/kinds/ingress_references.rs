//! The references in an Ingress's options, beyond its spec: further hosts, Services, secrets, and a URL. Admission and the proxy read
//! them here, so that both mean the same.

use std::collections::BTreeSet;

use base64::{Engine as _, engine::general_purpose::STANDARD};

use crate::{Ingress, ObjectKey, Secret, Service, ServiceType, names};

/// A further name of a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IngressAlias {
    /// The further name, in lower case.
    pub name: String,
    /// The host of a rule.
    pub host: String,
    /// True if its requests are redirected to the host, false if they are served like the host's.
    pub redirects: bool,
}

/// The parts of `auth-url`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthUrl<'a> {
    /// True for `https`.
    pub is_tls: bool,
    /// `None` for the host of the request.
    pub host: Option<&'a str>,
    /// The stated port, or that of the scheme.
    pub port: u16,
    /// Path and query, which may have variables; may be empty.
    pub target: &'a str,
}

impl<'a> AuthUrl<'a> {
    /// Splits a URL.
    ///
    /// # Errors
    /// The error explains the syntax.
    pub fn parse(url: &'a str) -> Result<Self, String> {
        let wrong = || {
            "write a URL such as http://login.shop.svc.cluster.local/check or https://$host/oauth2/auth"
                .to_owned()
        };
        let (is_tls, rest) = match url.trim().split_once("://") {
            Some(("http", rest)) => (false, rest),
            Some(("https", rest)) => (true, rest),
            _ => return Err(wrong()),
        };
        let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (host, port) = match authority.split_once(':') {
            Some((host, port)) => (host, port.parse().map_err(|_| wrong())?),
            None => (authority, if is_tls { 443 } else { 80 }),
        };
        let is_plain = |sign: char| sign.is_ascii_alphanumeric() || "-._".contains(sign);
        let host = match host {
            "$host" | "$http_host" | "$best_http_host" => None,
            _ if !host.is_empty() && host.chars().all(is_plain) => Some(host),
            _ => return Err(wrong()),
        };
        Ok(Self {
            is_tls,
            host,
            port,
            target,
        })
    }
}

impl Ingress {
    /// The hosts of `server-alias`, which stand for that of the first rule, and those of `from-to-www-redirect`. Invalid names are
    /// left out.
    pub fn aliases(&self) -> Vec<IngressAlias> {
        let hosts = self.spec.rules.iter().map(|rule| rule.host.to_ascii_lowercase());
        let hosts: Vec<String> = hosts.filter(|host| !host.is_empty()).collect();
        let stated = self.option("server-alias").unwrap_or_default().split(',');
        let stated =
            stated.filter_map(|name| Some((name.trim().to_ascii_lowercase(), hosts.first()?, false)));
        let wants_www = self.option("from-to-www-redirect").map(str::trim) == Some("true");
        let www = hosts.iter().filter(|_| wants_www).map(|host| {
            let other = host
                .strip_prefix("www.")
                .map_or_else(|| format!("www.{host}"), str::to_owned);
            (other, host, true)
        });
        stated
            .chain(www)
            .filter(|(name, ..)| !name.is_empty() && names::host_pattern(name).is_none())
            .map(|(name, host, redirects)| IngressAlias {
                name,
                host: host.clone(),
                redirects,
            })
            .collect()
    }

    /// The options that name a secret: of passwords, and of the authorities of client certificates.
    pub const SECRET_OPTIONS: [&'static str; 2] = ["auth-secret", "auth-tls-secret"];

    /// The secret that an option names; `None` also if that is in another namespace.
    pub fn secret(&self, option: &str) -> Option<ObjectKey> {
        let own = &self.metadata.namespace;
        let stated = self.option(option)?.trim();
        let (namespace, name) = stated.split_once('/').unwrap_or((own, stated));
        (namespace == own && !name.is_empty()).then(|| ObjectKey::new(own, name))
    }

    /// The host of `auth-url`, unless it is that of the request.
    pub fn auth_host(&self) -> Option<&str> {
        AuthUrl::parse(self.option("auth-url")?).ok()?.host
    }

    /// The Services that it sends requests to: its backends, `default-backend`, and that of `auth-url`.
    pub fn services(&self) -> BTreeSet<ObjectKey> {
        let paths = self.spec.rules.iter().filter_map(|rule| rule.http.as_ref());
        let backends = paths.flat_map(|http| &http.paths).map(|path| &path.backend);
        let backends = backends.chain(&self.spec.default_backend);
        let names = backends.filter_map(|backend| Some(backend.service.as_ref()?.name.as_str()));
        names
            .chain(self.option("default-backend").map(str::trim))
            .map(|name| ObjectKey::new(&self.metadata.namespace, name))
            .chain(self.auth_host().and_then(Service::of_host))
            .collect()
    }
}

impl Secret {
    /// The key of a file of `htpasswd` in the secret of `auth-secret`.
    pub const PASSWORD_FILE: &'static str = "auth";

    /// The keys of the certificates and of the revocation list in the secret of `auth-tls-secret`.
    pub const AUTHORITY_KEYS: [&'static str; 2] = ["ca.crt", "ca.crl"];

    /// The decoded entries that basic authentication may use: that file, and values that begin like hashes.
    pub fn passwords(&self) -> impl Iterator<Item = (&str, Vec<u8>)> {
        let decoded = self
            .data
            .iter()
            .filter_map(|(key, value)| Some((key.as_str(), STANDARD.decode(value).ok()?)));
        decoded.filter(|(key, value)| {
            let starts = ["$", "{SHA}", "{SSHA}", "{PLAIN}"];
            *key == Self::PASSWORD_FILE || starts.iter().any(|start| value.starts_with(start.as_bytes()))
        })
    }
}

impl Service {
    /// The Service that a host name such as `web.shop.svc` or `web.shop.svc.cluster.local` stands for.
    pub fn of_host(host: &str) -> Option<ObjectKey> {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let short = host.strip_suffix(".cluster.local").unwrap_or(&host);
        let (name, namespace) = short.strip_suffix(".svc")?.split_once('.')?;
        (!namespace.contains('.')).then(|| ObjectKey::new(namespace, name))
    }

    /// The name that a Service of the type ExternalName stands for.
    pub fn external_name(&self) -> Option<&str> {
        (self.spec.r#type == ServiceType::ExternalName).then_some(self.spec.external_name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fixed_host_or_that_of_the_request_is_used_for_logins() {
        let parts = |url| {
            AuthUrl::parse(url)
                .map(|url| (url.host, url.port, url.target))
                .ok()
        };
        assert_eq!(
            parts("https://$host/oauth2/auth"),
            Some((None, 443, "/oauth2/auth"))
        );
        assert_eq!(
            parts("http://a.b:4180?x=$host"),
            Some((Some("a.b"), 4180, "?x=$host"))
        );
        for wrong in [
            "a.b/x",
            "http:///x",
            "http://$http_x/",
            "http://a@b/",
            "http://a.b$uri",
            "http://a:x/",
        ] {
            assert_eq!(parts(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn a_service_has_a_long_and_a_short_host_name() {
        for host in ["web.shop.svc", "Web.shop.svc.cluster.local."] {
            assert_eq!(Service::of_host(host), Some(ObjectKey::new("shop", "web")));
        }
        for other in ["web.shop", "pod.web.shop.svc", "web.shop.svc.example.com"] {
            assert_eq!(Service::of_host(other), None, "{other}");
        }
    }
}
