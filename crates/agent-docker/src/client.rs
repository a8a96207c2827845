//! The connection to the Docker API.

use std::time::Duration;

use bollard::{API_DEFAULT_VERSION, BollardRequest, Docker as Client};
use http::HeaderValue;
use skep_agent_runtime::RuntimeError;
use skep_sys::Locked;

use super::{Docker, error};

/// Timeout for the beginning of an answer; streams may last longer.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The header with registry credentials.
const REGISTRY_AUTH: &str = "x-registry-auth";

impl Docker {
    /// The client, with the newest API version that both sides support.
    pub(super) async fn client(&self) -> Result<Client, RuntimeError> {
        let known = self.client.locked().clone();
        match known {
            Some(client) => Ok(client),
            None => Box::pin(self.negotiate()).await,
        }
    }

    /// Agrees on the API version anew: another release of the engine may have taken over the socket.
    pub(super) async fn negotiate(&self) -> Result<Client, RuntimeError> {
        let new = self.connect().await?;
        let mut known = self.client.locked();
        known.take_if(|old| old.client_version() != new.client_version());
        Ok(known.get_or_insert(new).clone())
    }

    async fn connect(&self) -> Result<Client, RuntimeError> {
        let timeout = TIMEOUT.as_secs();
        let client = if self.host.starts_with("unix://") {
            Client::connect_with_unix(&self.host, timeout, API_DEFAULT_VERSION)
        } else if self.host.starts_with("tcp://") || self.host.starts_with("http://") {
            Client::connect_with_http(&self.host, timeout, API_DEFAULT_VERSION)
        } else {
            return Err(RuntimeError::Engine(format!(
                "cannot reach an engine at {}: write unix://PATH or tcp://HOST:PORT",
                self.host
            )));
        };
        let client = client
            .map_err(error::from)?
            .negotiate_version()
            .await
            .map_err(error::from)?;
        Ok(client.with_request_modifier(with_url_safe_credentials))
    }
}

fn with_url_safe_credentials(mut request: BollardRequest) -> BollardRequest {
    if let Some(auth) = request.headers_mut().get_mut(REGISTRY_AUTH) {
        *auth = url_safe(auth);
    }
    request
}

/// bollard encodes credentials in plain base64. The engine expects base64url, and silently ignores invalid ones.
fn url_safe(auth: &HeaderValue) -> HeaderValue {
    let bytes = auth.as_bytes().iter().map(|byte| match byte {
        b'+' => b'-',
        b'/' => b'_',
        other => *other,
    });
    let mut safe = HeaderValue::from_bytes(&bytes.collect::<Vec<_>>()).unwrap_or_else(|_| auth.clone());
    safe.set_sensitive(true);
    safe
}
