//! Fetches the keys and endpoints of the OpenID Connect provider when a token or a sign-in needs them.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use serde_json::Value;
use skep_access::{
    jwt::{Claims, Jwt, PublicKey},
    oidc::OidcConfig,
};
use skep_sys::Locked;
use tokio::time::Instant;

use crate::failure::Failure;

/// Keys are fetched again after this time, so that withdrawn ones stop working.
const KEYS_AGE_MAX: Duration = Duration::from_secs(3600);

/// The shortest interval between fetches: anybody can send a token with an unknown key.
const FETCH_INTERVAL: Duration = Duration::from_secs(10);

const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
const DOCUMENT_BYTES_MAX: usize = 1 << 20;
const KEYS_MAX: usize = 32;

pub(crate) struct Provider {
    pub config: OidcConfig,
    /// The last keys that were received, and when.
    keys: Mutex<Option<(Instant, Arc<[PublicKey]>)>>,
    /// The last discovery document that was received.
    discovery: Mutex<Option<Arc<Value>>>,
    /// The last attempt; locked during a fetch.
    attempted: tokio::sync::Mutex<Option<Instant>>,
}

impl Provider {
    pub(super) fn new(config: OidcConfig) -> Self {
        Self {
            config,
            keys: Mutex::default(),
            discovery: Mutex::default(),
            attempted: tokio::sync::Mutex::default(),
        }
    }

    /// Verifies a token's signature. While the provider is unreachable, its last keys stay in use.
    pub(crate) async fn verify(&self, token: &Jwt<'_>) -> Result<Claims, Failure> {
        let fresh = self
            .keys()
            .filter(|(fetched, _)| fetched.elapsed() < KEYS_AGE_MAX);
        if let Some(claims) = fresh.and_then(|(_, keys)| token.verify(&keys).ok()) {
            return Ok(claims);
        }
        self.refresh().await;
        let (_, keys) = self.keys().ok_or_else(|| {
            Failure::Unavailable(format!(
                "the keys of {} cannot be fetched: the server's log says why",
                self.config.issuer
            ))
        })?;
        Ok(token.verify(&keys)?)
    }

    /// The provider's discovery document.
    pub(crate) async fn discovery(&self) -> Result<Arc<Value>, Failure> {
        if self
            .keys()
            .is_none_or(|(fetched, _)| fetched.elapsed() >= KEYS_AGE_MAX)
        {
            self.refresh().await;
        }
        self.discovery.locked().clone().ok_or_else(|| {
            Failure::Unavailable(format!(
                "{} does not answer: the server's log says why",
                self.config.issuer
            ))
        })
    }

    /// For requests to the provider.
    pub(crate) fn http_options(&self) -> skep_http::Options {
        skep_http::Options {
            trust: skep_http::Trust::of_bundle(self.config.ca_bundle.clone()),
            timeout: FETCH_TIMEOUT,
            body_bytes_max: DOCUMENT_BYTES_MAX,
        }
    }

    fn keys(&self) -> Option<(Instant, Arc<[PublicKey]>)> {
        self.keys.locked().clone()
    }

    async fn refresh(&self) {
        let mut attempted = self.attempted.lock().await;
        if attempted.is_some_and(|last| last.elapsed() < FETCH_INTERVAL) {
            return;
        }
        match self.fetch_keys().await {
            Ok(keys) => *self.keys.locked() = Some((Instant::now(), keys)),
            Err(why) => tracing::warn!(why, "cannot fetch the keys of the OpenID Connect provider"),
        }
        *attempted = Some(Instant::now());
    }

    async fn fetch_keys(&self) -> Result<Arc<[PublicKey]>, String> {
        let issuer = &self.config.issuer;
        let discovery = self
            .get(&format!(
                "{}/.well-known/openid-configuration",
                issuer.trim_end_matches('/')
            ))
            .await?;
        if discovery["issuer"] != *issuer {
            return Err(format!(
                "the provider calls itself {}: write that in --oidc-issuer-url",
                discovery["issuer"]
            ));
        }
        *self.discovery.locked() = Some(Arc::new(discovery.clone()));
        let url = discovery["jwks_uri"]
            .as_str()
            .filter(|url| url.starts_with("https://"));
        let set = self
            .get(url.ok_or("the provider's jwks_uri is no https URL")?)
            .await?;
        let keys = set["keys"]
            .as_array()
            .ok_or("the provider's key set has no `keys`")?;
        Ok(keys
            .iter()
            .filter_map(PublicKey::from_jwk)
            .take(KEYS_MAX)
            .collect())
    }

    async fn get(&self, url: &str) -> Result<Value, String> {
        let options = self.http_options();
        let request = http::Request::get(url)
            .body(Bytes::new())
            .map_err(|error| format!("{url}: {error}"))?;
        let response = skep_http::fetch(request, &options)
            .await
            .map_err(|error| format!("{url}: {error}"))?;
        if !response.status().is_success() {
            return Err(format!("{url}: {}", response.status()));
        }
        serde_json::from_slice(response.body()).map_err(|error| format!("{url}: {error}"))
    }
}
