//! A client for the KV secrets engine, version 2, of Vault and OpenBao.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{Request, Response, StatusCode, request::Builder};
use serde_json::{Value, json};
use skep_api::{VaultAppRole, VaultSource};
use tokio::sync::Mutex;

const MESSAGE_CHARS_MAX: usize = 200;

/// Sends HTTP requests, without following redirects.
#[async_trait::async_trait]
pub trait Transport: Send + Sync {
    /// The response, whatever its status. `ca_bundle` is PEM, or empty for the machine's CAs.
    async fn send(&self, request: Request<Bytes>, ca_bundle: Vec<u8>) -> Result<Response<Bytes>, String>;
}

/// The client of one SecretSource.
pub(crate) struct Vault {
    pub(crate) source: VaultSource,
    /// A token, or the secret ID of the AppRole.
    pub(crate) credential: String,
    /// The token of the last login.
    pub(crate) session: Mutex<Option<String>>,
}

struct VaultResponse {
    status: StatusCode,
    body: Value,
}

impl Vault {
    /// The fields of a secret, as a JSON object.
    pub(crate) async fn read(
        &self,
        http: &dyn Transport,
        path: &str,
        version: Option<i64>,
    ) -> Result<Vec<u8>, String> {
        let query = version
            .map(|version| format!("?version={version}"))
            .unwrap_or_default();
        let url = self.url(&format!(
            "{}/data/{path}{query}",
            or(&self.source.mount, "secret")
        ));
        let get = |token: &str| Request::get(&url).header("x-vault-token", token);
        let token = self.token(http).await?;
        let mut answer = self.send(http, get(&token), Bytes::new()).await?;
        if answer.status == StatusCode::FORBIDDEN && self.forget_if_expired(http, &token).await? {
            let token = self.token(http).await?;
            answer = self.send(http, get(&token), Bytes::new()).await?;
        }
        answer.fields()
    }

    async fn token(&self, http: &dyn Transport) -> Result<String, String> {
        let Some(role) = &self.source.app_role else {
            return Ok(self.credential.clone());
        };
        let mut session = self.session.lock().await;
        match &*session {
            Some(token) => Ok(token.clone()),
            None => Ok(session.insert(self.log_in(http, role).await?).clone()),
        }
    }

    /// A path that the policy forbids gets the same 403 as an expired token, and must not use up the secret ID with logins.
    async fn forget_if_expired(&self, http: &dyn Transport, token: &str) -> Result<bool, String> {
        if self.source.app_role.is_none() {
            return Ok(false);
        }
        let lookup = Request::get(self.url("auth/token/lookup-self")).header("x-vault-token", token);
        let has_expired = self.send(http, lookup, Bytes::new()).await?.status == StatusCode::FORBIDDEN;
        self.session
            .lock()
            .await
            .take_if(|current| has_expired && current == token);
        Ok(has_expired)
    }

    async fn log_in(&self, http: &dyn Transport, role: &VaultAppRole) -> Result<String, String> {
        let url = self.url(&format!("auth/{}/login", or(&role.mount, "approle")));
        let request = Request::post(url).header("content-type", "application/json");
        let body = json!({ "role_id": role.role_id, "secret_id": self.credential });
        let answer = self.send(http, request, body.to_string().into()).await?;
        let token = answer.body["auth"]["client_token"].as_str().map(str::to_owned);
        token.ok_or_else(|| format!("the login has failed: {}", answer.problem()))
    }

    async fn send(
        &self,
        http: &dyn Transport,
        mut request: Builder,
        body: Bytes,
    ) -> Result<VaultResponse, String> {
        if !self.source.namespace.is_empty() {
            request = request.header("x-vault-namespace", &self.source.namespace);
        }
        let request = request
            .body(body)
            .map_err(|_| "the token is not one line of text")?;
        let ca_bundle = STANDARD.decode(&self.source.ca_bundle).unwrap_or_default();
        let response = http.send(request, ca_bundle).await?;
        let mut body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        // Errors may quote the request.
        if let Some(Value::String(error)) = body.pointer_mut("/errors/0") {
            *error = error.replace(&self.credential, "<credential>");
        }
        Ok(VaultResponse {
            status: response.status(),
            body,
        })
    }

    fn url(&self, path: &str) -> String {
        format!("{}/v1/{path}", self.source.server.trim_end_matches('/'))
    }
}

impl VaultResponse {
    /// A deleted or destroyed version comes with the status 404 and its metadata.
    fn fields(&self) -> Result<Vec<u8>, String> {
        let fields = &self.body["data"]["data"];
        let metadata = &self.body["data"]["metadata"];
        let problem = match (
            self.status.as_u16(),
            fields.as_object(),
            metadata["version"].as_u64(),
        ) {
            (200, Some(map), _) if map.is_empty() => "has no properties".to_owned(),
            (200, Some(_), _) => return Ok(fields.to_string().into_bytes()),
            (200 | 404, None, Some(version)) if metadata["destroyed"] == true => {
                format!("version {version} is destroyed in Vault: write a new one")
            }
            (200 | 404, None, Some(version)) => {
                format!("version {version} is deleted in Vault: undelete it, or write a new one")
            }
            (200, ..) => {
                "the answer is not that of a KV engine of version 2: check server and mount".to_owned()
            }
            (404, ..) => {
                "is not in Vault: check the version, and write the path without the mount and `data/`"
                    .to_owned()
            }
            (403, ..) => format!(
                "{}; the token has expired, or its policy does not allow the path",
                self.problem()
            ),
            (300..400, ..) => format!(
                "{}; redirects are not followed: name the active server",
                self.problem()
            ),
            _ => self.problem(),
        };
        Err(problem)
    }

    fn problem(&self) -> String {
        let error = self.body["errors"][0]
            .as_str()
            .or(self.status.canonical_reason())
            .unwrap_or_default();
        let line = error.split_whitespace().collect::<Vec<_>>().join(" ");
        let line: String = line
            .chars()
            .filter(|c| !c.is_control())
            .take(MESSAGE_CHARS_MAX)
            .collect();
        format!("Vault answers {}: {line}", self.status.as_u16())
    }
}

fn or<'a>(text: &'a str, default: &'a str) -> &'a str {
    if text.is_empty() { default } else { text }
}
