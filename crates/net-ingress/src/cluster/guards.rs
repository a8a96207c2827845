//! The guards that need more than the annotations of one Ingress: a secret, or the other Ingresses of the host.

use std::sync::Arc;

use skep_api::ObjectKey;

use super::{
    rules::Rules,
    secrets::Secrets,
    warnings::{Warnings, warning},
};
use crate::{passwords::Passwords, routes::ClientCheck};

/// The guards of a host.
pub(super) struct Guards<'a> {
    host: &'a str,
    secrets: &'a Secrets,
    /// That of the oldest Ingress that asks for client certificates, or why the whole host is closed.
    client_check: Option<Result<Arc<ClientCheck>, String>>,
    /// The Ingresses of the host that have a guard.
    guarded: Vec<ObjectKey>,
}

impl<'a> Guards<'a> {
    /// The Ingresses are those that name the host, the oldest first.
    pub(super) fn new(host: &'a str, secrets: &'a Secrets, ingresses: &[&Arc<Rules>]) -> Self {
        let ruling = || {
            ingresses
                .iter()
                .filter(|rules| rules.spec.rules.iter().any(|rule| rule.host == host))
        };
        let client_check = ruling()
            .find(|rules| rules.requests_client_certificates)
            .map(|rules| {
                let invalid = || {
                    format!(
                        "Ingress {} asks for client certificates, and has an invalid guard",
                        rules.key
                    )
                };
                let options = rules.options.auth.certificates.clone().ok_or_else(invalid)?;
                let authorities = secrets.authorities(&options.secret)?;
                Ok(Arc::new(ClientCheck {
                    host: host.into(),
                    options,
                    authorities,
                }))
            });
        let guarded = ruling().filter(|rules| rules.options.is_guarded());
        Self {
            host,
            secrets,
            client_check,
            guarded: guarded.map(|rules| rules.key.clone()).collect(),
        }
    }

    pub(super) fn client_check(&self) -> Option<Arc<ClientCheck>> {
        self.client_check.clone()?.ok()
    }

    /// The users of an Ingress that asks for a password.
    ///
    /// # Errors
    /// Why its routes on this host are closed, which is also added to the warnings.
    pub(super) fn of(
        &self,
        rules: &Rules,
        warnings: &mut Warnings,
    ) -> Result<Option<Arc<Passwords>>, String> {
        let basic = rules.options.auth.basic.as_ref();
        let passwords = basic
            .map(|basic| self.secrets.passwords(&basic.secret, basic.is_map))
            .transpose();
        let result = self.obstacle(rules).map_or(passwords, Err);
        let problem = match &result {
            Ok(users) => users
                .as_ref()
                .and_then(|users| users.problems.first())
                .map(|first| warning("Passwords", first.clone())),
            Err(why) => Some(warning("Refused", format!("{why}: its routes are not served"))),
        };
        warnings.extend(problem.map(|problem| (rules.key.clone(), problem)));
        result
    }

    fn obstacle(&self, rules: &Rules) -> Option<String> {
        let options = &rules.options;
        let host = self.host;
        match (&self.client_check, &options.auth.certificates) {
            (Some(Err(why)), _) => return Some(why.clone()),
            (Some(Ok(check)), Some(own)) if !own.is_like(&check.options) => {
                return Some(format!(
                    "an older Ingress of host `{host}` asks for other client certificates"
                ));
            }
            (None, Some(_)) => return Some("client certificates need a rule".to_owned()),
            _ => {}
        }
        // The proxy sees no request in a connection that it passes through.
        let other = self.guarded.iter().find(|other| **other != rules.key);
        match other {
            _ if !options.passes_through || options.refused.is_some() => None,
            _ if host.is_empty() => Some("ssl-passthrough needs a rule with a host".to_owned()),
            _ if options.guards_requests() => {
                Some("ssl-passthrough excludes logins and rate limits".to_owned())
            }
            Some(other) => Some(format!(
                "ssl-passthrough would open the paths of host `{host}` that Ingress {other} guards"
            )),
            None => None,
        }
    }
}
