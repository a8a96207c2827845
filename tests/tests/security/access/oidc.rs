//! ID tokens of a provider that the test runs on loopback.

use std::{
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    sync::Arc,
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivatePkcs8KeyDer};
use serde_json::json;
use skep_testkit::start;
use skep_trust::{Ca, Certificate};

use super::Site;

/// Serves one document that is both the discovery and the key set; returns the URL and the server's certificate.
fn provider(signer: &Ca) -> (String, String) {
    skep_trust::install_crypto();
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

#[test]
fn an_id_token_needs_the_key_of_the_provider_and_the_right_audience() {
    let signer = Ca::create(start());
    let (url, certificate) = provider(&signer);
    let ca_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&ca_file, certificate).unwrap();
    let flags = format!(
        "--oidc-issuer-url {url} --oidc-client-id skep --oidc-groups-claim groups --oidc-ca-file {}",
        ca_file.path().display()
    );
    let site = Site::start(&super::words(&flags));
    site.ok("create rolebinding readers --clusterrole view --group readers -n shop");
    let verdict = |signer: &Ca, audience: &str, line: &str| {
        let claims = json!({ "iss": url, "aud": audience, "sub": "reader", "exp": u32::MAX, "groups": ["readers", "system:masters"] });
        let signed = [json!({ "alg": "ES256" }), claims]
            .map(|part| BASE64.encode(part.to_string()))
            .join(".");
        let token = format!("{signed}.{}", BASE64.encode(signer.sign_token(signed.as_bytes())));
        site.verdict(&site.with_token("reader", &token), line)
    };
    assert_eq!(verdict(&signer, "skep", "get pods"), "yes");
    assert_eq!(verdict(&signer, "skep", "get secrets"), "no");
    assert_eq!(verdict(&signer, "other", "get pods"), "401");
    assert_eq!(verdict(&Ca::create(start()), "skep", "get pods"), "401");
}
