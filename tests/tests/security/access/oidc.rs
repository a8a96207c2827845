//! ID tokens of a provider that the test runs on loopback.

use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::TcpListener,
    process::Command,
    sync::{Arc, Mutex},
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivatePkcs8KeyDer};
use serde_json::{Value, json};
use skep_pki::{Ca, Certificate};
use skep_test_kit::start;
use skep_tests::{Outcome, assert_contains, kubernetes::in_repository, skep_binary};

use super::Site;

/// The status and the body with which the token endpoint answers.
type TokenAnswer = Arc<Mutex<(u16, String)>>;

/// Serves the token endpoint, and one document that is both the discovery and the key set; returns the URL and the server's certificate.
fn provider(signer: &Ca, answer: TokenAnswer) -> (String, String) {
    skep_pki::install_crypto();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let point = Certificate::from_der(signer.certificate().clone())
        .unwrap()
        .public_key();
    let key = json!({ "kty": "EC", "crv": "P-256", "x": BASE64.encode(&point[1..33]), "y": BASE64.encode(&point[33..]) });
    let discovery = json!({
        "issuer": url,
        "jwks_uri": format!("{url}/keys"),
        "authorization_endpoint": format!("{url}/authorize"),
        "token_endpoint": format!("{url}/token"),
        "keys": [key],
    });
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let private = PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
    let tls = ServerConfig::builder_with_provider(skep_http::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![own.cert.der().clone()], private.into());
    let tls = Arc::new(tls.unwrap());
    std::thread::spawn(move || {
        for tcp in listener.incoming() {
            let mut stream = StreamOwned::new(ServerConnection::new(tls.clone()).unwrap(), tcp.unwrap());
            let (status, body) = if read_request(&mut stream).starts_with("POST /token") {
                answer.lock().unwrap().clone()
            } else {
                (200, discovery.to_string())
            };
            write!(
                stream,
                "HTTP/1.1 {status} \r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            )
            .unwrap();
        }
    });
    (url, own.cert.pem())
}

/// Returns the request line.
fn read_request(stream: impl Read) -> String {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map(Result::unwrap);
    let mut head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    reader.read_exact(&mut body).unwrap();
    head.remove(0)
}

/// A server that accepts the tokens of a new provider; returns the provider's URL too.
fn trusting(signer: &Ca, more: &str, answer: TokenAnswer) -> (Site, String) {
    let (url, certificate) = provider(signer, answer);
    let ca_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&ca_file, certificate).unwrap();
    let flags = format!(
        "--oidc-issuer-url {url} --oidc-client-id skep {more} --oidc-ca-file {}",
        ca_file.path().display()
    );
    (Site::start(&super::words(&flags)), url)
}

fn token(signer: &Ca, claims: Value) -> String {
    let signed = [json!({ "alg": "ES256" }), claims]
        .map(|part| BASE64.encode(part.to_string()))
        .join(".");
    format!("{signed}.{}", BASE64.encode(signer.sign_token(signed.as_bytes())))
}

#[test]
fn an_id_token_needs_the_key_of_the_provider_and_the_right_audience() {
    let signer = Ca::create(start());
    let (site, url) = trusting(&signer, "--oidc-groups-claim groups", TokenAnswer::default());
    site.ok("create rolebinding readers --clusterrole view --group readers -n shop");
    let decision = |signer: &Ca, audience: &str, line: &str| {
        let claims = json!({ "iss": url, "aud": audience, "sub": "reader", "exp": u32::MAX, "groups": ["readers", "system:masters"] });
        site.decision(&site.with_token("reader", &token(signer, claims)), line)
    };
    assert_eq!(decision(&signer, "skep", "get pods"), "yes");
    assert_eq!(decision(&signer, "skep", "get secrets"), "no");
    assert_eq!(decision(&signer, "other", "get pods"), "401");
    assert_eq!(decision(&Ca::create(start()), "skep", "get pods"), "401");
}

impl Site {
    fn oidc_step(&self, step: &str, mut form: Value) -> Value {
        form["redirectUri"] = "https://skep.example.com/dashboard/".into();
        let args = ["-H", "content-type: application/json", "-d", &form.to_string()];
        self.call(0, &format!("session/{step}"), &args)
    }
}

#[test]
fn an_unverified_address_is_refused_with_remedies_that_work() {
    let signer = Ca::create(start());
    let sign_in = |claim: &str, is_verified: bool| {
        let answer = TokenAnswer::default();
        let (site, url) = trusting(&signer, &format!("--oidc-username-claim {claim}"), answer.clone());
        let begun = site.oidc_step("oidc-begin", json!({}));
        let mut query = begun["url"].as_str().unwrap().split('&');
        let nonce = query.find_map(|field| field.strip_prefix("nonce="));
        let claims = json!({
            "iss": url, "aud": "skep", "exp": u32::MAX, "nonce": nonce,
            "sub": "7", "email": "ann@example.com", "email_verified": is_verified,
        });
        *answer.lock().unwrap() = (200, json!({ "id_token": token(&signer, claims) }).to_string());
        site.oidc_step("oidc", json!({ "code": "c", "verifier": begun["verifier"] }))
    };
    let refused = sign_in("email", false);
    assert_eq!(refused["code"], 401);
    assert_contains(
        refused["message"].as_str().unwrap(),
        "--oidc-username-claim, such as sub",
    );
    assert!(sign_in("email", true)["token"].is_string());
    assert!(sign_in("sub", false)["token"].is_string());
}

#[test]
fn a_refusal_of_the_provider_has_its_reason_and_advises_a_retry_only_if_that_can_help() {
    let answer = TokenAnswer::default();
    let secret = tempfile::NamedTempFile::new().unwrap();
    fs::write(&secret, "swordfish\n").unwrap();
    let flags = format!("--oidc-client-secret-file {}", secret.path().display());
    let (site, _) = trusting(&Ca::create(start()), &flags, answer.clone());
    let refusal = |status: u16, body: String| {
        *answer.lock().unwrap() = (status, body);
        let refused = site.oidc_step("oidc", json!({ "code": "c", "verifier": "v" }));
        refused["message"].as_str().unwrap().to_owned()
    };
    let error = |error: &str, text: &str| json!({ "error": error, "error_description": text }).to_string();
    let long = format!("a\r\n`b`\u{1b}\u{202e} c{}", "é".repeat(5000));
    for (status, body, reason, is_passing) in [
        (
            401,
            error("unauthorized_client", "Bad secret"),
            "Bad secret): an administrator has to check --oidc-client-id",
            false,
        ),
        (
            401,
            error("invalid_client", "not swordfish"),
            "(invalid_client: not ***)",
            false,
        ),
        (
            400,
            error("invalid_request", "AADSTS9002327"),
            "(invalid_request: AADSTS9002327)",
            false,
        ),
        (400, error("unheard_of", &long), "(unheard_of: a b céé", false),
        (404, "<html>".to_owned(), "404 Not Found", false),
        (200, "{}".to_owned(), "no ID token", false),
        (400, error("invalid_grant", "Code expired"), "Code expired", true),
        (400, error("temporarily_unavailable", "Busy"), "Busy", true),
        (502, "<html>".to_owned(), "502 Bad Gateway", true),
    ] {
        let message = refusal(status, body);
        assert_contains(&message, reason);
        assert_eq!(message.contains("try again"), is_passing, "{message}");
        assert!(message.chars().count() < 600, "{message}");
    }
}

/// The subjects are those that the two services document. A file stands in for GitHub's endpoint for tokens.
#[test]
fn the_scripts_of_the_ci_examples_deploy_from_the_bound_branch_alone() {
    let signer = Ca::create(start());
    let (site, url) = trusting(&signer, "--oidc-username-prefix ci:", TokenAnswer::default());
    let document = |path| {
        skep_api::yaml::documents(&fs::read_to_string(path).unwrap())
            .unwrap()
            .remove(0)
    };
    let cluster = document(site.0.config())["clusters"][0]["cluster"].take();
    fs::create_dir(site.0.path("deploy")).unwrap();
    // `SKEP_BIN` may have another name.
    fs::create_dir(site.0.path("bin")).unwrap();
    std::os::unix::fs::symlink(skep_binary(), site.0.path("bin/skep")).unwrap();
    for (name, pointer, subject) in [
        (
            "github-actions",
            "/jobs/deploy/steps/1/run",
            "repo:example/shop:ref:refs/heads/",
        ),
        (
            "gitlab-ci",
            "/deploy/script/0",
            "project_path:example/shop:ref_type:branch:ref:",
        ),
    ] {
        site.ok(&format!(
            "create rolebinding {name} --clusterrole edit --user ci:{subject}main -n shop"
        ));
        fs::write(
            site.0.path("deploy/a.yaml"),
            format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}"),
        )
        .unwrap();
        let example = document(in_repository(&format!("examples/ci/{name}.yml")));
        let run = |branch: &str| {
            let token = token(
                &signer,
                json!({ "iss": url, "aud": "skep", "sub": format!("{subject}{branch}"), "exp": u32::MAX }),
            );
            fs::write(
                site.0.path("token&audience=skep"),
                json!({ "value": token }).to_string(),
            )
            .unwrap();
            let mut shell = Command::new("bash");
            shell
                .args(["-ec", example.pointer(pointer).unwrap().as_str().unwrap()])
                .current_dir(site.0.path(""));
            shell
                .env("PATH", format!("{}:/usr/bin:/bin", site.0.path("bin").display()))
                .env("SKEP_CONFIG", "skep.conf");
            shell
                .env("SKEP_SERVER_URL", cluster["server"].as_str().unwrap())
                .env(
                    "SKEP_CA_BASE64",
                    cluster["certificate-authority-data"].as_str().unwrap(),
                );
            shell.env(
                "ACTIONS_ID_TOKEN_REQUEST_URL",
                format!("file://{}", site.0.path("token").display()),
            );
            Outcome::from(
                shell
                    .envs((name == "gitlab-ci").then_some(("ID_TOKEN", token)))
                    .output()
                    .unwrap(),
            )
        };
        assert_contains(&run("feature").stdout, "forbidden");
        let outcome = run("main");
        assert_eq!(outcome.code, 0, "{outcome:?}");
        site.ok(&format!("get configmap {name} -n shop"));
    }
}
