//! [`Login`]: the credentials for one host.

use std::collections::BTreeMap;

use base64::{Engine, prelude::BASE64_STANDARD};
use skep_deploy_pull_plan::PullSpec;
use skep_image_registry::{Auth, Credentials, Remote};

/// The default has none.
#[derive(Clone, Copy, Default)]
pub(super) struct Login<'a> {
    /// The texts of a Secret, by key.
    secret: Option<&'a BTreeMap<String, String>>,
    /// A site logs in to its channel with its name.
    site: &'a str,
    /// True to use the logins that Git and Docker have for the user of this process.
    pub is_personal: bool,
}

impl<'a> Login<'a> {
    /// That of `secretName`.
    pub(super) fn of(spec: &'a PullSpec) -> Self {
        Self {
            secret: Some(&spec.credentials),
            site: &spec.source.site,
            is_personal: false,
        }
    }

    /// That of `chart.secretName`.
    pub(super) fn of_chart(spec: &'a PullSpec) -> Self {
        Self {
            secret: Some(&spec.chart_credentials),
            ..Self::default()
        }
    }

    /// Falls back on the user's logins, if that `is_allowed`.
    pub(super) fn or_personal(self, is_allowed: bool) -> Self {
        let is_personal = is_allowed && self.text("password").or(self.text("identity")).is_none();
        Self { is_personal, ..self }
    }

    /// For a location that this login's host has pointed to. Any other host only shares the CA.
    pub(super) fn registry_at(self, own: &str, location: &str) -> Remote {
        if is_same_host(own, location) {
            return self.registry();
        }
        let anonymous = Self::default().or_personal(self.is_personal).registry();
        anonymous.with_ca(self.text("ca.crt").unwrap_or_default().to_owned())
    }

    pub(super) fn text(self, key: &str) -> Option<&'a str> {
        self.secret?.get(key).map(String::as_str)
    }

    /// `username` and `password`, without the line break with which files end.
    pub(super) fn password(self) -> Option<(&'a str, &'a str)> {
        let line = |key| Some(self.text(key)?.trim_end_matches(['\r', '\n']));
        let site = Some(self.site).filter(|site| !site.is_empty());
        Some((site.or(line("username")).unwrap_or("git"), line("password")?))
    }

    /// The value of the header `Authorization`.
    pub(super) fn authorization(self) -> Option<String> {
        let (username, password) = self.password()?;
        Some(format!(
            "Basic {}",
            BASE64_STANDARD.encode(format!("{username}:{password}"))
        ))
    }

    /// The machine's CAs, and that of the Secret.
    pub(super) fn trust(self) -> skep_http::Trust {
        let ca = self.text("ca.crt");
        ca.map_or_default(|pem| skep_http::Trust::MachineAnd(vec![pem.as_bytes().to_vec()]))
    }

    pub(super) fn registry(self) -> Remote {
        let auth = match self.password() {
            Some((username, password)) => Auth::Given(Credentials {
                username: username.to_owned(),
                password: password.to_owned(),
            }),
            None if self.is_personal => Auth::Machine,
            None => Auth::Anonymous,
        };
        Remote::new(auth).with_ca(self.text("ca.crt").unwrap_or_default().to_owned())
    }
}

/// Compares the protocol, the user, the host and the port.
pub(super) fn is_same_host(a: &str, b: &str) -> bool {
    origin(a) == origin(b)
}

/// Of a URL, of Git's `USER@HOST:PATH`, or of an artifact's name.
fn origin(location: &str) -> (&str, &str) {
    let (scheme, rest) = location.split_once("://").unwrap_or(("", location));
    let authority = rest.split('/').next().unwrap_or_default();
    match scheme {
        "" if authority.contains('@') && !authority.contains('[') => {
            ("ssh", authority.split(':').next().unwrap_or_default())
        }
        "" => ("oci", authority),
        _ => (scheme, authority),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_stays_with_its_protocol_host_and_port() {
        for (a, b) in [
            ("https://h/a", "https://h"),
            ("git@h:a/b", "ssh://git@h/c"),
            ("h:5000/a:1", "oci://h:5000/b"),
        ] {
            assert!(is_same_host(a, b), "{a} {b}");
        }
        for other in [
            "http://h/a",
            "https://h:8443/a",
            "https://h.example/a",
            "https://h@example/a",
            "oci://h/a",
        ] {
            assert!(!is_same_host("https://h/a", other), "{other}");
        }
    }
}
