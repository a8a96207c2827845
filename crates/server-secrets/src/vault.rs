//! A client for the KV secrets engines of Vault and OpenBao.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{Request, Response, StatusCode, request::Builder};
use serde_json::{Value, json};
use skep_api::{ObjectKey, VaultSource};
use tokio::sync::Mutex;

const MESSAGE_CHARS_MAX: usize = 200;

/// The server's means to reach a provider.
#[async_trait::async_trait]
pub trait Transport: Send + Sync {
    /// The response, whatever its status; redirects are not followed. `ca_bundle` is PEM, or empty for the machine's CAs.
    async fn send(&self, request: Request<Bytes>, ca_bundle: Vec<u8>) -> Result<Response<Bytes>, String>;

    /// A short-lived token of a ServiceAccount, for the API if there are no audiences.
    fn account_token(&self, account: &ObjectKey, audiences: &[String]) -> Result<String, String>;
}

/// The client of one SecretSource or store.
pub(crate) struct Vault {
    pub(crate) settings: VaultSettings,
    /// The token of the last login.
    pub(crate) session: Mutex<Option<String>>,
}

#[derive(PartialEq, Eq)]
pub(crate) struct VaultSettings {
    pub server: String,
    pub namespace: String,
    /// PEM, or empty for the machine's CAs.
    pub ca_bundle: Vec<u8>,
    pub login: Login,
}

/// An auth method. An empty `mount` stands for the method's name.
#[derive(PartialEq, Eq)]
pub(crate) enum Login {
    Token(String),
    AppRole {
        mount: String,
        role_id: String,
        secret_id: String,
    },
    Kubernetes {
        mount: String,
        role: String,
        account: ObjectKey,
        audiences: Vec<String>,
    },
}

struct VaultResponse {
    status: StatusCode,
    body: Value,
}

impl VaultSettings {
    /// `credential` is a token, or the secret ID of the AppRole.
    pub(crate) fn of_source(source: &VaultSource, credential: String) -> Self {
        Self {
            server: source.server.clone(),
            namespace: source.namespace.clone(),
            ca_bundle: STANDARD.decode(&source.ca_bundle).unwrap_or_default(),
            login: match &source.app_role {
                None => Login::Token(credential),
                Some(role) => Login::AppRole {
                    mount: role.mount.clone(),
                    role_id: role.role_id.clone(),
                    secret_id: credential,
                },
            },
        }
    }
}

impl Vault {
    /// The fields of a secret in an engine of version 2, as a JSON object.
    pub(crate) async fn read(
        &self,
        http: &dyn Transport,
        mount: &str,
        path: &str,
        version: Option<i64>,
    ) -> Result<Vec<u8>, String> {
        let query = version.map_or_default(|version| format!("?version={version}"));
        let path = format!("{}/data/{path}{query}", or(mount, "secret"));
        self.get(http, &path).await?.fields("/data/data")
    }

    /// As [`Vault::read`], in an engine of version 1.
    pub(crate) async fn read_unversioned(
        &self,
        http: &dyn Transport,
        mount: &str,
        path: &str,
    ) -> Result<Vec<u8>, String> {
        self.get(http, &format!("{mount}/{path}")).await?.fields("/data")
    }

    async fn get(&self, http: &dyn Transport, path: &str) -> Result<VaultResponse, String> {
        let url = self.url(path);
        let get = |token: &str| Request::get(&url).header("x-vault-token", token.as_bytes());
        let token = self.token(http).await?;
        let mut answer = self.send(http, get(&token), Bytes::new()).await?;
        if answer.status == StatusCode::FORBIDDEN && self.forget_if_expired(http, &token).await? {
            let token = self.token(http).await?;
            answer = self.send(http, get(&token), Bytes::new()).await?;
        }
        Ok(answer)
    }

    async fn token(&self, http: &dyn Transport) -> Result<String, String> {
        let mut session = self.session.lock().await;
        match &*session {
            Some(token) => Ok(token.clone()),
            None => Ok(session.insert(self.log_in(http).await?).clone()),
        }
    }

    /// A path that the policy forbids gets the same 403 as an expired token, and must not use up the secret ID with logins.
    async fn forget_if_expired(&self, http: &dyn Transport, token: &str) -> Result<bool, String> {
        if matches!(self.settings.login, Login::Token(_)) {
            return Ok(false);
        }
        let lookup =
            Request::get(self.url("auth/token/lookup-self")).header("x-vault-token", token.as_bytes());
        let has_expired = self.send(http, lookup, Bytes::new()).await?.status == StatusCode::FORBIDDEN;
        self.session
            .lock()
            .await
            .take_if(|current| has_expired && current == token);
        Ok(has_expired)
    }

    async fn log_in(&self, http: &dyn Transport) -> Result<String, String> {
        let (mount, body) = match &self.settings.login {
            Login::Token(token) => return Ok(token.clone()),
            Login::AppRole {
                mount,
                role_id,
                secret_id,
            } => (
                or(mount, "approle"),
                json!({ "role_id": role_id, "secret_id": secret_id }),
            ),
            Login::Kubernetes {
                mount,
                role,
                account,
                audiences,
            } => {
                let jwt = http.account_token(account, audiences)?;
                (or(mount, "kubernetes"), json!({ "role": role, "jwt": jwt }))
            }
        };
        let request = Request::post(self.url(&format!("auth/{mount}/login")))
            .header("content-type", "application/json");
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
        if !self.settings.namespace.is_empty() {
            request = request.header("x-vault-namespace", self.settings.namespace.as_bytes());
        }
        let request = request
            .body(body)
            .map_err(|_| "the token is not one line of text")?;
        let response = http.send(request, self.settings.ca_bundle.clone()).await?;
        let mut body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        // Errors may quote the request.
        if let Some(Value::String(error)) = body.pointer_mut("/errors/0")
            && let Login::Token(credential)
            | Login::AppRole {
                secret_id: credential,
                ..
            } = &self.settings.login
        {
            *error = error.replace(credential, "<credential>");
        }
        Ok(VaultResponse {
            status: response.status(),
            body,
        })
    }

    fn url(&self, path: &str) -> String {
        format!("{}/v1/{path}", self.settings.server.trim_end_matches('/'))
    }
}

impl VaultResponse {
    /// A deleted or destroyed version comes with the status 404 and its metadata.
    fn fields(&self, pointer: &str) -> Result<Vec<u8>, String> {
        let fields = self.body.pointer(pointer).unwrap_or(&Value::Null);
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
