//! [`Authorizer`]: the server's means of authentication, its decisions on requests, and its audit log.

use std::sync::Arc;

use skep_access::fingerprint;
use tokio::sync::Semaphore;

use super::{oidc::Provider, token_cache::TokenCache, token_file::WatchedTokenFile};
use crate::{
    AccessConfig, ServerConfig, ServerError,
    audit::Audit,
    replica::Replica,
    shares::{PerKey, Tenant},
};

pub(crate) struct Authorizer {
    pub replica: Arc<Replica>,
    pub audit: Option<Arc<Audit>>,
    /// Fingerprint of the token in the server's configuration.
    pub(super) own_token: Option<String>,
    pub(super) token_file: Option<WatchedTokenFile>,
    pub oidc: Option<Provider>,
    pub(super) cache: TokenCache,
    pub(super) allowances: PerKey<Tenant, Allowance>,
}

/// The share of one tenant, in bytes of request bodies.
pub(super) struct Allowance {
    pub buffered: Arc<Semaphore>,
    pub decoded: Arc<Semaphore>,
}

impl Authorizer {
    /// Reads the token file and opens the audit log.
    pub(crate) fn open(config: &ServerConfig, replica: Arc<Replica>) -> Result<Self, ServerError> {
        let AccessConfig {
            token_file,
            oidc,
            audit,
            ..
        } = config.access.clone();
        Ok(Self {
            replica,
            token_file: token_file
                .map(WatchedTokenFile::open)
                .transpose()
                .map_err(ServerError::Config)?,
            audit: audit
                .map(Audit::open)
                .transpose()
                .map_err(ServerError::Config)?
                .map(Arc::new),

            own_token: (!config.token.is_empty()).then(|| fingerprint(&config.token)),
            oidc: oidc.map(Provider::new),
            cache: TokenCache::default(),
            allowances: PerKey::default(),
        })
    }

    /// True for the token in the server's configuration, which is as good as its Unix socket.
    pub(crate) fn is_own_token(&self, token: &str) -> bool {
        self.own_token
            .as_ref()
            .is_some_and(|own| *own == fingerprint(token))
    }
}
