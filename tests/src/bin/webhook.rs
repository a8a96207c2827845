//! A webhook for tests, whose behaviour is chosen by the URL's path; for requests without a body, an extension server.
//!
//! It listens on `ADDRESS` with `CERTIFICATE` and `KEY` (PEM) from the environment, and prints the address that it got.
//! Clients may present a certificate of `CLIENT_CA`.

use std::{
    env,
    error::Error,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rustls::{
    RootCertStore, ServerConfig, ServerConnection, StreamOwned,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::WebPkiClientVerifier,
};
use serde_json::{Value, json};

type Outcome = Result<(), Box<dyn Error + Send + Sync>>;

fn main() -> Outcome {
    let certificate = CertificateDer::from_pem_slice(env::var("CERTIFICATE")?.as_bytes())?;
    let key = PrivateKeyDer::from_pem_slice(env::var("KEY")?.as_bytes())?;
    let clients = match env::var("CLIENT_CA") {
        Ok(pem) => {
            let mut roots = RootCertStore::empty();
            roots.add(CertificateDer::from_pem_slice(pem.as_bytes())?)?;
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), skep_http::crypto_provider())
                .allow_unauthenticated()
                .build()?
        }
        Err(_) => WebPkiClientVerifier::no_client_auth(),
    };
    let config = Arc::new(
        ServerConfig::builder_with_provider(skep_http::crypto_provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(clients)
            .with_single_cert(vec![certificate], key)?,
    );
    let listener = TcpListener::bind(env::var("ADDRESS")?)?;
    println!("{}", listener.local_addr()?);
    loop {
        let config = config.clone();
        let (socket, _) = listener.accept()?;
        thread::spawn(move || serve(config, socket));
    }
}

fn serve(config: Arc<ServerConfig>, socket: TcpStream) -> Outcome {
    let mut stream = BufReader::new(StreamOwned::new(ServerConnection::new(config)?, socket));
    let head: Vec<String> = stream
        .by_ref()
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let path = head
        .first()
        .and_then(|line| line.split([' ', '?']).nth(1))
        .ok_or("no request")?;
    let body = match head.iter().find_map(|line| line.strip_prefix("content-length: ")) {
        Some(length) => {
            let review: Value = serde_json::from_reader(stream.by_ref().take(length.parse()?))?;
            let mut response = respond(path, &review["request"]);
            if path != "/no-uid" {
                response["uid"] = review["request"]["uid"].clone();
            }
            json!({ "apiVersion": review["apiVersion"], "kind": review["kind"], "response": response })
        }
        None if path.contains("/namespaces/attic/") => attic(path, head[0].starts_with("DELETE")),
        None => page(path, &head, stream.get_ref().conn.peer_certificates().is_some()),
    };
    if path != "/hang" {
        let body = body.to_string();
        let answer = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        stream.get_mut().write_all(answer.as_bytes())?;
    }
    // Until the server hangs up.
    stream.read_to_end(&mut Vec::new())?;
    Ok(())
}

/// A discovery document, an OpenAPI index, a list of metrics, or the request itself.
fn page(path: &str, head: &[String], is_certified: bool) -> Value {
    match path.split('/').collect::<Vec<_>>()[..] {
        ["", "apis", group, version] => json!({
            "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": format!("{group}/{version}"),
            "resources": [
                { "name": "toys", "singularName": "toy", "kind": "Toy", "namespaced": true, "verbs": ["get", "list", "delete"] },
                { "name": "games", "singularName": "game", "kind": "Game", "namespaced": true, "verbs": ["list", "delete", "deletecollection"] },
            ],
        }),
        ["", "openapi", "v3"] => json!({ "paths": { "apis/toys.example.com/v1": {} } }),
        ["", "apis", "external.metrics.k8s.io", ..] => json!({ "items": [{ "value": "2" }] }),
        _ => json!({ "request": head, "certified": is_certified }),
    }
}

/// The namespace `attic` has one toy and one game, until they are deleted. The game outlasts its first deletion.
fn attic(path: &str, is_deletion: bool) -> Value {
    static STORED: Mutex<[(&str, u8); 2]> = Mutex::new([("/toys/%C3%A4ltere%20Puppe", 1), ("/games", 2)]);
    let mut items = Vec::new();
    for (end, deletions_left) in &mut *STORED.lock().unwrap() {
        if is_deletion && path.ends_with(*end) {
            *deletions_left = deletions_left.saturating_sub(1);
        } else if *deletions_left > 0 && path.ends_with(end.trim_end_matches("/%C3%A4ltere%20Puppe")) {
            items.push(json!({ "metadata": { "name": "ältere Puppe" } }));
        }
    }
    json!({ "items": items })
}

/// Version `v1` has `spec.size` and `status.size`, which `v2` calls `count`.
fn converted(object: &Value, api_version: &Value) -> Value {
    let is_v2 = api_version
        .as_str()
        .is_some_and(|version| version.ends_with("/v2"));
    let (old, new) = if is_v2 {
        ("size", "count")
    } else {
        ("count", "size")
    };
    let mut object = object.clone();
    object["apiVersion"] = api_version.clone();
    for part in ["spec", "status"] {
        if let Some(value) = object
            .get_mut(part)
            .and_then(|part| part.as_object_mut()?.remove(old))
        {
            object[part][new] = value;
        }
    }
    object
}

fn respond(path: &str, request: &Value) -> Value {
    let add = |path: &str, value: Value| {
        let patch = json!([{ "op": "add", "path": path, "value": value }]);
        json!({ "allowed": true, "patchType": "JSONPatch", "patch": STANDARD.encode(patch.to_string()) })
    };
    let object = &request["object"];
    match path {
        "/sidecar" => add(
            "/spec/containers/-",
            json!({ "name": "sidecar", "image": object["spec"]["containers"][0]["image"] }),
        ),
        "/stamp" => add("/data/stamp", "stamped".into()),
        "/copy" => add("/data/copy", object["data"]["stamp"].clone()),
        "/target" => add(
            "/spec/targetCPUUtilizationPercentage",
            json!(
                object["spec"]["targetCPUUtilizationPercentage"]
                    .as_u64()
                    .map(|percent| percent / 2)
            ),
        ),
        "/audit" => json!({ "allowed": true, "auditAnnotations": { "verdict": "harmless", "no key": "a" } }),
        "/size" => add("/spec/size", 3.into()),
        "/move" => add("/metadata/namespace", "kube-system".into()),
        "/convert" => {
            let objects = request["objects"].as_array().into_iter().flatten();
            let objects: Value = objects
                .map(|object| converted(object, &request["desiredAPIVersion"]))
                .collect();
            json!({ "result": { "status": "Success" }, "convertedObjects": objects })
        }
        "/deny" => {
            json!({ "allowed": false, "status": { "code": 403, "message": summary(request) }, "warnings": ["ask first"] })
        }
        _ => json!({ "allowed": true, "warnings": [summary(request)] }),
    }
}

/// `UPDATE Scale deployments/scale web old=true dry=false`.
fn summary(request: &Value) -> String {
    let [operation, kind, resource, subresource, name] = [
        "/operation",
        "/kind/kind",
        "/resource/resource",
        "/subResource",
        "/name",
    ]
    .map(|pointer| {
        request
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
    });
    let has_old = request["oldObject"].is_object();
    let dry_run = &request["dryRun"];
    format!("{operation} {kind} {resource}/{subresource} {name} old={has_old} dry={dry_run}")
}
