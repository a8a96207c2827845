//! [`Solver`]: an issuer's `dns01` solver, with its key read and its program allowed.

use std::sync::Arc;

use skep_api::{AcmeDns01, CnameStrategy, Secret};
use skep_net_dns::client::NameServer;
use tokio::sync::OwnedMutexGuard;

use super::{
    Dns01, DnsError, Settings, cloudflare::Cloudflare, hook::Hook, lookup::Lookup, rfc2136::Primary,
};

/// Writes the records of challenges.
#[derive(Clone, Debug)]
pub struct Solver {
    shared: Arc<Dns01>,
    resolvers: Vec<NameServer>,
    pub(super) provider: Provider,
    pub(super) follows_cnames: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Provider {
    Rfc2136(Primary),
    Cloudflare(Cloudflare),
    Hook(Hook),
}

impl Solver {
    /// `secret` returns the issuer's secret of a name.
    pub(in crate::acme) fn new<'a>(
        shared: &Arc<Dns01>,
        spec: &AcmeDns01,
        secret: impl Fn(&str) -> Option<&'a Secret>,
    ) -> Result<Self, DnsError> {
        let secret = spec.credential().and_then(|entry| secret(&entry.name));
        let provider = match (&spec.rfc2136, &spec.cloudflare, &spec.hook) {
            (Some(server), None, None) => Provider::Rfc2136(Primary::new(server, secret)?),
            (None, Some(login), None) => {
                Provider::Cloudflare(Cloudflare::new(&shared.settings, login, secret)?)
            }
            (None, None, Some(hook)) => Provider::Hook(Hook::new(&shared.settings, &hook.program)?),
            _ => return Err(DnsError::Invalid),
        };
        Ok(Self {
            shared: shared.clone(),
            resolvers: shared.resolvers(),
            provider,
            follows_cnames: spec.cname_strategy == Some(CnameStrategy::Follow),
        })
    }

    /// Waits until no other order of the account is under way for the domain.
    pub(in crate::acme) async fn lock(&self, account: &str, domain: &str) -> OwnedMutexGuard<()> {
        self.shared.lock(account, domain).await
    }

    pub(super) fn settings(&self) -> &Settings {
        &self.shared.settings
    }

    pub(super) fn lookup(&self) -> Lookup<'_> {
        let primary = match &self.provider {
            Provider::Rfc2136(primary) => Some(primary),
            Provider::Cloudflare(_) | Provider::Hook(_) => None,
        };
        let resolvers = &self.resolvers;
        Lookup { primary, resolvers }
    }
}
