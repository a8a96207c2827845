//! ID tokens of a provider that the test runs on loopback.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    process::Command,
    sync::Arc,
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivatePkcs8KeyDer};
use serde_json::{Value, json};
use skep_pki::{Ca, Certificate};
use skep_test_kit::start;
use skep_tests::{Outcome, assert_contains, kubernetes::in_repository, skep_binary};

use super::Site;

/// Serves one document that is both the discovery and the key set; returns the URL and the server's certificate.
fn provider(signer: &Ca) -> (String, String) {
    skep_pki::install_crypto();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let point = Certificate::from_der(signer.certificate().clone())
        .unwrap()
        .public_key();
    let key = json!({ "kty": "EC", "crv": "P-256", "x": BASE64.encode(&point[1..33]), "y": BASE64.encode(&point[33..]) });
    let body = json!({ "issuer": url, "jwks_uri": format!("{url}/keys"), "keys": [key] }).to_string();
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let private = PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
    let tls = ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(vec![own.cert.der().clone()], private.into());
    let tls = Arc::new(tls.unwrap());
    std::thread::spawn(move || {
        for tcp in listener.incoming() {
            let mut stream = StreamOwned::new(ServerConnection::new(tls.clone()).unwrap(), tcp.unwrap());
            BufReader::new(&mut stream)
                .lines()
                .map(Result::unwrap)
                .find(String::is_empty)
                .unwrap();
            write!(
                stream,
                "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            )
            .unwrap();
        }
    });
    (url, own.cert.pem())
}

/// A server that accepts the tokens of a new provider; returns the provider's URL too.
fn trusting(signer: &Ca, more: &str) -> (Site, String) {
    let (url, certificate) = provider(signer);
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
    let (site, url) = trusting(&signer, "--oidc-groups-claim groups");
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

/// The subjects are those that the two services document. A file stands in for GitHub's endpoint for tokens.
#[test]
fn the_scripts_of_the_ci_examples_deploy_from_the_bound_branch_alone() {
    let signer = Ca::create(start());
    let (site, url) = trusting(&signer, "--oidc-username-prefix ci:");
    let document = |path| {
        skep_api::yaml::documents(&fs::read_to_string(path).unwrap())
            .unwrap()
            .remove(0)
    };
    let cluster = document(site.0.config())["clusters"][0]["cluster"].take();
    fs::create_dir(site.0.path("deploy")).unwrap();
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
                .env(
                    "PATH",
                    format!("{}:/usr/bin:/bin", skep_binary().with_file_name("").display()),
                )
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
