//! [`Cloudflare`]: adds and removes TXT records through version 4 of Cloudflare's API.

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header};
use serde_json::{Value, json};
use skep_api::{AcmeCloudflare, Secret};
use skep_http::Options;

use super::{DnsError, Settings};

const TIMEOUT: Duration = Duration::from_secs(30);

/// The error codes for a record that exists already, as after an order that was cut off.
const RECORD_EXISTS: [u64; 2] = [81057, 81058];

const PERMISSIONS: &str = "the token needs the permissions Zone:Read and DNS:Edit for the zone";

/// The API with a login.
#[derive(Clone, Debug)]
pub(super) struct Cloudflare {
    url: String,
    headers: HeaderMap,
}

impl Cloudflare {
    /// `secret` is the one that the login names, if it exists.
    pub(super) fn new(
        settings: &Settings,
        login: &AcmeCloudflare,
        secret: Option<&Secret>,
    ) -> Result<Self, DnsError> {
        let mut headers = HeaderMap::new();
        let (name, scheme, entry) = match (&login.api_token_secret_ref, &login.api_key_secret_ref) {
            (Some(token), None) => ("authorization", "Bearer ", token),
            (None, Some(key)) => {
                headers.insert(
                    "x-auth-email",
                    login.email.parse().map_err(|_| DnsError::Invalid)?,
                );
                ("x-auth-key", "", key)
            }
            _ => return Err(DnsError::Invalid),
        };
        let mut value = secret
            .and_then(|secret| secret.text(&entry.key))
            .and_then(|text| HeaderValue::from_bytes(format!("{scheme}{}", text.trim()).as_bytes()).ok())
            .ok_or_else(|| DnsError::CloudflareLogin {
                secret: entry.name.clone(),
                entry: entry.key.clone(),
            })?;
        value.set_sensitive(true);
        headers.insert(name, value);
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let url = settings.cloudflare_api.clone();
        Ok(Self { url, headers })
    }

    /// The id of the nearest zone of the account. The site's resolvers are not asked: they may have a private zone in between.
    pub(super) async fn zone_of(&self, name: &str) -> Result<String, DnsError> {
        if !name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
        {
            return Err(DnsError::Name(name.to_owned()));
        }
        let mut domain = name.strip_prefix("_acme-challenge.").unwrap_or(name);
        while let Some((_, parent)) = domain.split_once('.') {
            let zones = self
                .call(Method::GET, &format!("zones?name={domain}"), None)
                .await?;
            if let Some(id) = zones[0]["id"].as_str() {
                return Ok(id.to_owned());
            }
            domain = parent;
        }
        Err(DnsError::Cloudflare(format!(
            "no zone of this login has {name}: {PERMISSIONS}"
        )))
    }

    /// Idempotent.
    pub(super) async fn add(
        &self,
        zone: &str,
        name: &str,
        text: &str,
        ttl_secs: u32,
    ) -> Result<(), DnsError> {
        let record = json!({"type": "TXT", "name": name, "content": format!("\"{text}\""), "ttl": ttl_secs});
        self.call(Method::POST, &format!("zones/{zone}/dns_records"), Some(record))
            .await
            .map(drop)
    }

    /// Leaves the name's records with other texts.
    pub(super) async fn delete(&self, zone: &str, name: &str, text: &str) -> Result<(), DnsError> {
        let path = format!("zones/{zone}/dns_records");
        let records = self
            .call(
                Method::GET,
                &format!("{path}?type=TXT&name={name}&per_page=1000"),
                None,
            )
            .await?;
        for record in records.as_array().into_iter().flatten() {
            if let (Some(id), Some(content)) = (record["id"].as_str(), record["content"].as_str())
                && content.trim_matches('"') == text
            {
                self.call(Method::DELETE, &format!("{path}/{id}"), None).await?;
            }
        }
        Ok(())
    }

    async fn call(&self, method: Method, path: &str, body: Option<Value>) -> Result<Value, DnsError> {
        let body = Bytes::from(body.as_ref().map_or_default(Value::to_string));
        let request = Request::builder()
            .method(method)
            .uri(format!("{}/{path}", self.url))
            .body(body);
        let mut request = request.map_err(|error| DnsError::Cloudflare(error.to_string()))?;
        request.headers_mut().clone_from(&self.headers);
        let options = Options {
            timeout: TIMEOUT,
            ..Options::default()
        };
        let response = skep_http::fetch(request, &options).await.map_err(|error| {
            DnsError::Cloudflare(format!(
                "{error}; the cluster's servers have to reach {}",
                self.url
            ))
        })?;
        result(response.status(), response.body()).map_err(DnsError::Cloudflare)
    }
}

/// The `result` of a response, or its first error.
fn result(status: StatusCode, body: &[u8]) -> Result<Value, String> {
    let answer: Value = serde_json::from_slice(body).unwrap_or_default();
    let error = &answer["errors"][0];
    let code = error["code"].as_u64().unwrap_or_default();
    if status.is_success() && answer["success"] != false && answer.is_object()
        || RECORD_EXISTS.contains(&code)
    {
        return Ok(answer["result"].clone());
    }
    let message = error["message"]
        .as_str()
        .unwrap_or("no reason given")
        .escape_debug();
    Err(match status {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => format!("{status}: {message}; {PERMISSIONS}"),
        _ => format!("{status}: {message}"),
    })
}
