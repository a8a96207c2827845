//! TLS: certificates by name, redirects, and answers for those who issue certificates.

use std::sync::Arc;

use base64::{Engine, prelude::BASE64_STANDARD};
use rustls::{ClientConfig, RootCertStore, pki_types::ServerName};
use serde_json::{Value, json};
use skep_net_ingress::Report;
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::harness::{Proxy, echo, fetch_on, ingress, service};

/// A certificate for a host, and the secret that holds it.
fn certificate(host: &str) -> (rcgen::Certificate, Value) {
    let made = rcgen::generate_simple_self_signed(vec![host.to_owned()]).unwrap();
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
        "metadata": { "name": host, "namespace": "shop" },
        "data": {
            "tls.crt": BASE64_STANDARD.encode(made.cert.pem()),
            "tls.key": BASE64_STANDARD.encode(made.signing_key.serialize_pem()),
        },
    });
    (made.cert, secret)
}

fn with_tls(mut ingress: Value, host: &str) -> Value {
    ingress["spec"]["tls"] = json!([{ "hosts": [host], "secretName": host }]);
    ingress
}

async fn connect(
    proxy: &Proxy,
    host: &str,
    trusted: &rcgen::Certificate,
) -> std::io::Result<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    roots.add(trusted.der().clone()).unwrap();
    let config = ClientConfig::builder_with_provider(skep_http::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let stream = TcpStream::connect(proxy.https).await?;
    let name = ServerName::try_from(host.to_owned()).unwrap();
    TlsConnector::from(Arc::new(config)).connect(name, stream).await
}

#[tokio::test]
async fn each_host_has_its_certificate_and_sends_clients_to_https() {
    let (a, a_secret) = certificate("a.com");
    let (b, b_secret) = certificate("b.com");
    let objects = [
        service("web", &[echo("web").await]),
        vec![a_secret, b_secret],
        vec![with_tls(ingress("a.com", "web", &[]), "a.com")],
        vec![with_tls(ingress("b.com", "web", &[]), "b.com")],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    for (host, certificate) in [("a.com", &a), ("b.com", &b)] {
        let stream = connect(&proxy, host, certificate).await.unwrap();
        let answer = fetch_on(stream, &format!("GET /x {host}")).await;
        assert!(answer.contains("x-forwarded-proto: https"), "{answer}");
        let redirect = proxy.fetch(&format!("GET /x?y {host}")).await;
        let location = format!("location: https://{host}:{}/x?y\r\n", proxy.https.port());
        assert!(
            redirect.starts_with("HTTP/1.1 308 ") && redirect.contains(&location),
            "{redirect}"
        );
    }
    assert!(connect(&proxy, "a.com", &b).await.is_err());
}

#[tokio::test]
async fn acme_challenges_are_not_redirected_to_https() {
    let (_, secret) = certificate("a.com");
    let challenge = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": { "name": "c", "namespace": "kube-system", "labels": { "skep.io/acme-challenge": "" } },
        "data": { "token": "t0ken", "answer": "t0ken.key" },
    });
    let objects = [
        service("web", &[echo("web").await]),
        vec![secret, challenge, with_tls(ingress("a.com", "web", &[]), "a.com")],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let answer = proxy.fetch("GET /.well-known/acme-challenge/t0ken a.com").await;
    assert!(
        answer.starts_with("HTTP/1.1 200 ") && answer.ends_with("\r\n\r\nt0ken.key"),
        "{answer}"
    );
    let other = proxy.fetch("GET /.well-known/acme-challenge/else a.com").await;
    assert!(
        other.starts_with("HTTP/1.1 200 ") && other.contains("web\nGET /.well-known"),
        "{other}"
    );
}

#[tokio::test]
async fn a_renewed_certificate_is_served_and_a_wrong_one_is_reported() {
    let (old, secret) = certificate("a.com");
    let objects = [
        service("web", &[echo("web").await]),
        vec![secret, with_tls(ingress("a.com", "web", &[]), "a.com")],
    ];
    let mut proxy = Proxy::start(&objects.concat()).await;
    assert!(connect(&proxy, "a.com", &old).await.is_ok());
    let (new, secret) = certificate("a.com");
    proxy.put(&[secret]).await;
    while connect(&proxy, "a.com", &new).await.is_err() {}
    let (_, mut secret) = certificate("a.com");
    secret["data"]["tls.crt"] = json!(BASE64_STANDARD.encode("no certificate"));
    proxy.put(&[secret]).await;
    let notice = proxy
        .report(|report| match report {
            Report::Notice(notice) => Some(notice),
            _ => None,
        })
        .await;
    assert_eq!(notice.reason, "Certificate");
    assert!(
        notice.message.contains("`tls.crt` holds no certificate"),
        "{}",
        notice.message
    );
}
