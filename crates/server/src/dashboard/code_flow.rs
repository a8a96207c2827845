//! OpenID Connect's authorization code flow with PKCE (RFC 7636). The page keeps the state and the verifier, so any server can
//! finish a sign-in that another has begun.

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use skep_access::{User, jwt::Jwt};

use super::provider_refusal::ProviderRefusal;
use crate::{DashboardConfig, authorize::Provider, clock::now, failure::Failure};

pub(super) struct CodeFlow<'a> {
    pub provider: &'a Provider,
    pub config: &'a DashboardConfig,
    /// The page's own address. The provider checks it against those of the client.
    pub redirect_uri: &'a str,
}

impl CodeFlow<'_> {
    /// The provider's page, and the values that the browser needs when it comes back.
    pub(super) async fn begin(&self) -> Result<Value, Failure> {
        let discovery = self.provider.discovery().await?;
        let endpoint = endpoint(&discovery, "authorization_endpoint")?;
        let state = random_text();
        let verifier = random_text();
        let scope = format!("openid {}", self.config.oidc_scopes.join(" "));
        let query = encode(&[
            ("response_type", "code"),
            ("client_id", &self.provider.config.client_id),
            ("redirect_uri", self.redirect_uri),
            ("scope", scope.trim()),
            ("state", &state),
            ("nonce", &nonce(&verifier)),
            ("code_challenge", &digest(&verifier)),
            ("code_challenge_method", "S256"),
        ]);
        let separator = if endpoint.contains('?') { '&' } else { '?' };
        Ok(json!({ "url": format!("{endpoint}{separator}{query}"), "state": state, "verifier": verifier }))
    }

    /// Exchanges the code for an ID token, and returns its user.
    pub(super) async fn finish(&self, code: &str, verifier: &str) -> Result<User, Failure> {
        let secret = self.client_secret().await?;
        let request = self.token_request(code, verifier, secret.as_deref()).await?;
        let response = skep_http::fetch(request, &self.provider.http_options())
            .await
            .map_err(|error| {
                Failure::Unavailable(format!("the identity provider does not answer: {error}"))
            })?;
        let answer: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let Some(token) = answer["id_token"].as_str().and_then(Jwt::parse) else {
            let refusal = ProviderRefusal::of(response.status(), &answer, secret.as_deref());
            tracing::warn!(%refusal, "a sign-in through the OpenID Connect provider has failed");
            return Err(refusal.into());
        };
        let claims = self.provider.verify(&token).await?;
        if token.issuer() != self.provider.config.issuer || claims.nonce() != nonce(verifier) {
            return Err(Failure::Unauthenticated(
                "the ID token belongs to another sign-in: try again".to_owned(),
            ));
        }
        Ok(User::clone(&self.provider.config.caller(&claims, now())?.user))
    }

    async fn token_request(
        &self,
        code: &str,
        verifier: &str,
        secret: Option<&str>,
    ) -> Result<http::Request<Bytes>, Failure> {
        let discovery = self.provider.discovery().await?;
        let client_id = self.provider.config.client_id.as_str();
        let mut request = http::Request::post(endpoint(&discovery, "token_endpoint")?)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .header(ACCEPT, "application/json");
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", self.redirect_uri),
        ];
        let methods = discovery["token_endpoint_auth_methods_supported"].as_array();
        let takes_basic = methods.is_none_or(|methods| methods.contains(&json!("client_secret_basic")));
        match secret {
            Some(secret) if takes_basic => request = request.header(AUTHORIZATION, basic(client_id, secret)),
            Some(secret) => fields.extend([("client_id", client_id), ("client_secret", secret)]),
            None => fields.push(("client_id", client_id)),
        }
        request
            .body(encode(&fields).into())
            .map_err(|error| Failure::Unavailable(format!("the provider's token_endpoint: {error}")))
    }

    async fn client_secret(&self) -> Result<Option<String>, Failure> {
        let Some(path) = &self.config.oidc_secret_file else {
            return Ok(None);
        };
        let unreadable = |why: String| Failure::Internal(format!("--oidc-client-secret-file: {why}"));
        let bytes = tokio::fs::read(path)
            .await
            .map_err(|error| unreadable(error.to_string()))?;
        let text = skep_api::yaml::decode(&bytes).map_err(unreadable)?;
        Ok(Some(text.trim().to_owned()))
    }
}

fn endpoint<'a>(discovery: &'a Value, name: &str) -> Result<&'a str, Failure> {
    let url = discovery[name].as_str().filter(|url| url.starts_with("https://"));
    url.ok_or_else(|| {
        Failure::BadRequest(format!(
            "the identity provider has no {name} with https: sign in with a password"
        ))
    })
}

/// Binds the ID token to the browser, also if the provider ignores PKCE.
fn nonce(verifier: &str) -> String {
    digest(&format!("nonce {verifier}"))
}

fn digest(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(text))
}

fn random_text() -> String {
    URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
}

/// RFC 6749, 2.3.1.
fn basic(client_id: &str, secret: &str) -> String {
    let parts =
        [client_id, secret].map(|part| String::from_iter(form_urlencoded::byte_serialize(part.as_bytes())));
    format!("Basic {}", STANDARD.encode(parts.join(":")))
}

fn encode(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields)
        .finish()
}
