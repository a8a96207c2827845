//! A client for AWS Secrets Manager, with Signature Version 4. It has only the credentials that it is given: neither the
//! environment nor the machine's role counts, since users of namespaces choose what it reads.

use std::{collections::BTreeMap, time::UNIX_EPOCH};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{Request, Response};
use ring::hmac;
use serde_json::{Value, json};
use skep_api::{AwsSource, Time};

use crate::{Transport, hex};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const CODE_CHARS_MAX: usize = 60;

/// A client of AWS Secrets Manager for one account and region.
pub(crate) struct Aws {
    pub region: String,
    /// Empty for that of the region.
    pub endpoint: String,
    pub access_key_id: String,
    pub secret_access_key: String,
    pub session_token: Option<String>,
}

/// Headers by their names in lower case, which is the order in which they are signed.
type Headers<'a> = BTreeMap<&'a str, &'a str>;

impl Aws {
    /// The value of a secret. `version` is a staging label, `uuid/ID`, or empty for the current one.
    pub(crate) async fn read(
        &self,
        http: &dyn Transport,
        name: &str,
        version: &str,
    ) -> Result<Vec<u8>, String> {
        let body = match version.strip_prefix("uuid/") {
            Some(id) => json!({"SecretId": name, "VersionId": id}),
            None if version.is_empty() => json!({"SecretId": name}),
            None => json!({"SecretId": name, "VersionStage": version}),
        };
        let headers = [
            ("content-type", "application/x-amz-json-1.1"),
            ("x-amz-target", "secretsmanager.GetSecretValue"),
        ];
        let answer = self
            .post(http, "secretsmanager", headers.into(), body.to_string())
            .await?;
        let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
        let text = answer["SecretString"].as_str().map(Vec::from);
        text.or_else(|| STANDARD.decode(answer["SecretBinary"].as_str()?).ok())
            .ok_or_else(|| "the answer is not that of Secrets Manager: check the endpoint".to_owned())
    }

    /// The client with the temporary credentials of a role.
    pub(crate) async fn assume_role(
        self,
        http: &dyn Transport,
        role: &str,
        external_id: &str,
    ) -> Result<Self, String> {
        let fields = [
            ("Action", "AssumeRole"),
            ("Version", "2011-06-15"),
            ("RoleArn", role),
            ("RoleSessionName", "skep"),
            ("ExternalId", external_id),
        ];
        let body = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields.iter().filter(|(_, value)| !value.is_empty()))
            .finish();
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        let answer = self
            .post(http, "sts", headers.into(), body)
            .await
            .map_err(|problem| format!("cannot assume the role: {problem}"))?;
        let field = |name| {
            element(&answer, name)
                .map(str::to_owned)
                .ok_or("the answer is not that of STS: check the endpoint")
        };
        Ok(Self {
            access_key_id: field("AccessKeyId")?,
            secret_access_key: field("SecretAccessKey")?,
            session_token: Some(field("SessionToken")?),
            ..self
        })
    }

    async fn post(
        &self,
        http: &dyn Transport,
        service: &str,
        headers: Headers<'_>,
        body: String,
    ) -> Result<Bytes, String> {
        let request = self
            .signed(service, &headers, body)
            .map_err(|_| "a credential is not one line of text")?;
        let response = http.send(request, Vec::new()).await?;
        if !response.status().is_success() {
            return Err(problem(&response));
        }
        Ok(response.into_body())
    }

    fn signed(&self, service: &str, headers: &Headers<'_>, body: String) -> http::Result<Request<Bytes>> {
        let url = AwsSource::url(service, &self.region, &self.endpoint);
        let now = Time::from_secs(0).plus(UNIX_EPOCH.elapsed().unwrap_or_default());
        let time = now.whole_secs().to_string().replace(['-', ':'], "");
        let mut headers = headers.clone();
        headers.insert("host", url.split_once("://").unwrap_or_default().1);
        headers.insert("x-amz-date", &time);
        headers.extend(
            self.session_token
                .as_deref()
                .map(|token| ("x-amz-security-token", token)),
        );
        let request = Request::post(format!("{url}/")).header(
            "authorization",
            self.authorization(service, &time, &headers, &body),
        );
        headers
            .into_iter()
            .fold(request, |request, (name, value)| request.header(name, value))
            .body(body.into())
    }

    /// `time` is like `20260131T080000Z`.
    fn authorization(&self, service: &str, time: &str, headers: &Headers<'_>, body: &str) -> String {
        let names = Vec::from_iter(headers.keys().copied()).join(";");
        let lines = String::from_iter(headers.iter().map(|(name, value)| format!("{name}:{value}\n")));
        let canonical = format!("POST\n/\n\n{lines}\n{names}\n{}", hex::sha256(body.as_bytes()));
        let scope = format!("{time:.8}/{}/{service}/aws4_request", self.region);
        let to_sign = format!(
            "{ALGORITHM}\n{time}\n{scope}\n{}",
            hex::sha256(canonical.as_bytes())
        );
        let mut key = format!("AWS4{}", self.secret_access_key).into_bytes();
        // The parts of the scope derive the signing key, and the last round is the signature.
        for message in scope.split('/').chain([to_sign.as_str()]) {
            key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), message.as_bytes())
                .as_ref()
                .to_vec();
        }
        format!(
            "{ALGORITHM} Credential={}/{scope}, SignedHeaders={names}, Signature={}",
            self.access_key_id,
            hex::encode(&key)
        )
    }
}

/// Only the error's code is passed on: the message about a wrong signature quotes the session token.
fn problem(response: &Response<Bytes>) -> String {
    let json: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let code = json["__type"]
        .as_str()
        .or_else(|| element(response.body(), "Code"))
        .or(response.status().canonical_reason());
    let code = code.and_then(|code| code.rsplit('#').next()).unwrap_or_default();
    let code = String::from_iter(
        code.chars()
            .filter(char::is_ascii_alphanumeric)
            .take(CODE_CHARS_MAX),
    );
    let remedy = match code.trim_end_matches("Exception") {
        "ResourceNotFound" => "check the name, the version and the region",
        "InvalidRequest" => "the secret may be marked for deletion",
        "AccessDenied" | "DecryptionFailure" => {
            "check the policies of the access key, and of the secret's KMS key"
        }
        "InvalidSignature" | "SignatureDoesNotMatch" => {
            "check the secret access key, and the servers' clocks"
        }
        "UnrecognizedClient" | "InvalidClientTokenId" | "ExpiredToken" => {
            "the access key is unknown or has expired"
        }
        "Throttling" | "TooManyRequests" | "RequestLimitExceeded" => {
            "it limits the rate of requests: raise the refresh intervals; the read is repeated"
        }
        _ if response.status().is_server_error() => "the fault is its own; the read is repeated",
        _ => "check the region and the endpoint",
    };
    format!("AWS answers {} {code}: {remedy}", response.status().as_u16())
}

/// The text of the first XML element with this name.
fn element<'a>(xml: &'a [u8], name: &str) -> Option<&'a str> {
    let (_, rest) = str::from_utf8(xml).ok()?.split_once(&format!("<{name}>"))?;
    Some(rest.split_once('<')?.0.trim())
}
