//! A server that answers as Vault's HTTP API does, over TLS: the KV secret `shop/db`, AppRole logins and token lookups.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Read, Write},
    net::TcpListener,
    sync::{Arc, Mutex, MutexGuard},
    thread,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivateKeyDer};
use serde_json::{Value, json};

pub(super) const SECRET_ID: &str = "the-secret-id";

pub(super) struct Vault {
    /// The fields of a SecretSource that lead here, in YAML's flow style.
    pub(super) location: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) versions: Vec<Version>,
    pub(super) tokens: Vec<String>,
    /// Status and body of every response.
    pub(super) outage: Option<(u16, &'static str)>,
    pub(super) logins: usize,
    pub(super) reads: usize,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Version {
    Password(&'static str),
    Deleted,
    Destroyed,
}

impl Vault {
    pub(super) fn start() -> Self {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
        let tls = ServerConfig::builder_with_provider(skep_http::crypto_provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![identity.cert.der().clone()], key);
        let tls = Arc::new(tls.unwrap());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let ca = STANDARD.encode(identity.cert.pem());
        let state = Arc::new(Mutex::new(State {
            versions: vec![Version::Password("first")],
            ..State::default()
        }));
        let shared = state.clone();
        thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                serve(
                    StreamOwned::new(ServerConnection::new(tls.clone()).unwrap(), socket),
                    &shared,
                );
            }
        });
        Self {
            location: format!("server: 'https://{address}', caBundle: {ca}, namespace: team"),
            state,
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

fn serve(mut stream: impl Read + Write, state: &Mutex<State>) -> Option<()> {
    let mut reader = BufReader::new(&mut stream);
    let head: Vec<_> = reader
        .by_ref()
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let headers: BTreeMap<_, _> = head.iter().filter_map(|line| line.split_once(": ")).collect();
    let length = headers
        .get("content-length")
        .map_or(0, |length| length.parse().unwrap());
    let body = serde_json::from_reader(reader.take(length)).unwrap_or_default();
    let mut state = state.lock().unwrap();
    let (status, body) = match state.outage {
        Some((status, body)) => (status, body.to_owned()),
        None => {
            let (status, body) = state.answer(head.first()?.strip_suffix(" HTTP/1.1")?, &headers, &body);
            (status, body.to_string())
        }
    };
    write!(
        stream,
        "HTTP/1.1 {status} \r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
    .ok()?;
    stream.flush().ok()
}

impl State {
    fn answer(&mut self, request: &str, headers: &BTreeMap<&str, &str>, body: &Value) -> (u16, Value) {
        let denied = (
            403,
            json!({ "errors": ["1 error occurred:\n\t* permission denied\n\n"] }),
        );
        let has_token = self
            .tokens
            .iter()
            .any(|token| headers.get("x-vault-token") == Some(&token.as_str()));
        let (request, version) = request.split_once("?version=").unwrap_or((request, ""));
        match request {
            _ if headers.get("x-vault-namespace") != Some(&"team") => denied,
            "POST /v1/auth/approle/login" => self.log_in(body),
            _ if !has_token => denied,
            "GET /v1/auth/token/lookup-self" => (200, json!({ "data": { "ttl": 60 } })),
            "GET /v1/secret/data/shop/db" => self.read(version.parse().unwrap_or(self.versions.len())),
            _ => denied,
        }
    }

    fn log_in(&mut self, body: &Value) -> (u16, Value) {
        if *body != json!({ "role_id": "skep", "secret_id": SECRET_ID }) {
            return (400, json!({ "errors": ["invalid role or secret ID"] }));
        }
        self.logins += 1;
        self.tokens.push(format!("token-{}", self.logins));
        (
            200,
            json!({ "auth": { "client_token": self.tokens.last(), "lease_duration": 60, "renewable": true } }),
        )
    }

    fn read(&mut self, number: usize) -> (u16, Value) {
        self.reads += 1;
        let Some(&version) = self.versions.get(number - 1) else {
            return (404, json!({ "errors": [] }));
        };
        let (status, data, deleted) = match version {
            Version::Password(password) => (200, json!({ "user": "app", "password": password }), ""),
            Version::Deleted => (404, Value::Null, "2026-01-01T00:00:00Z"),
            Version::Destroyed => (404, Value::Null, ""),
        };
        let metadata = json!({ "version": number, "deletion_time": deleted, "destroyed": version == Version::Destroyed });
        (status, json!({ "data": { "data": data, "metadata": metadata } }))
    }
}
