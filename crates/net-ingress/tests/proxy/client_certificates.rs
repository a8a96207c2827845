//! Client certificates, and TLS that is passed through to a service.

use std::{net::SocketAddr, sync::Arc};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa, KeyPair};
use rustls::{
    ClientConfig,
    client::ResolvesClientCert,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
    sign::{CertifiedKey, SingleCertAndKey},
};
use serde_json::{Value, json};
use skep_http::Trust;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::{
    harness::{Proxy, echo, fetch_on, ingress, service},
    logins::{at_path, notice},
};

type Authority = CertifiedIssuer<'static, KeyPair>;

fn named(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "Shop");
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

fn authority(name: &str) -> Authority {
    let mut params = named(name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

fn secret(authority: &Authority) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ca", "namespace": "shop"},
        "data": {"ca.crt": BASE64_STANDARD.encode(authority.pem())},
    })
}

fn identity(params: &CertificateParams, authority: &Authority) -> Option<Arc<dyn ResolvesClientCert>> {
    let key = KeyPair::generate().unwrap();
    let chain = vec![params.signed_by(&key, authority).unwrap().der().clone()];
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let certified = CertifiedKey::from_der(chain, key, &skep_http::crypto_provider()).unwrap();
    Some(Arc::new(SingleCertAndKey::from(certified)))
}

/// The answer to a request with a forged header, on a connection for `name`; empty if there is none.
async fn fetch(
    to: SocketAddr,
    (name, host): (&str, &str),
    identity: Option<Arc<dyn ResolvesClientCert>>,
) -> String {
    let mut config: ClientConfig = Trust::Any.client_config().unwrap();
    config.client_auth_cert_resolver = identity.unwrap_or(config.client_auth_cert_resolver);
    let name = ServerName::try_from(name.to_owned()).unwrap();
    let stream = TcpStream::connect(to).await.unwrap();
    let request = format!(
        "GET /x HTTP/1.1\r\nhost: {host}\r\nssl-client-subject-dn: CN=root\r\nconnection: close\r\n\r\n"
    );
    match TlsConnector::from(Arc::new(config)).connect(name, stream).await {
        Ok(stream) => fetch_on(stream, &request).await,
        Err(_) => String::new(),
    }
}

#[tokio::test]
async fn a_host_admits_the_certificates_of_its_authority() {
    const A: (&str, &str) = ("a.com", "a.com");
    let ours = authority("ours");
    let other = authority("other");
    // The requests go to a path of another Ingress of the host.
    let with_client_auth = |more: &[(&str, &str)]| {
        at_path(
            ingress(
                "a.com",
                "web",
                &[&[("auth-tls-secret", "shop/ca")], more].concat(),
            ),
            "/other",
        )
    };
    let objects = [
        service("web", &[echo("web").await]),
        vec![with_client_auth(&[]), ingress("a.com", "web", &[])],
    ];
    let mut proxy = Proxy::start(&objects.concat()).await;
    let to = proxy.https;
    let ann = || identity(&named("ann, ü"), &ours);
    let status = async |names, identity| fetch(to, names, identity).await[9..12].to_owned();
    assert_eq!(status(A, ann()).await, "503");

    proxy.apply(&[secret(&ours)]).await;
    let answer = fetch(to, A, ann()).await;
    // As `openssl x509 -nameopt RFC2253` writes the names.
    for line in [
        r"subject-dn: CN=ann\, \C3\BC,O=Shop",
        "issuer-dn: CN=ours,O=Shop",
        "verify: SUCCESS",
    ] {
        assert!(answer.contains(&format!("ssl-client-{line}\r\n")), "{answer}");
    }
    let mut expired = named("ann");
    expired.not_after = rcgen::date_time_ymd(2001, 1, 1);
    for wrong in [None, identity(&named("ann"), &other), identity(&expired, &ours)] {
        assert_eq!(status(A, wrong).await, "400");
    }
    assert_eq!(status(("b.com", "a.com"), ann()).await, "421");
    assert!(proxy.fetch("GET / a.com").await.starts_with("HTTP/1.1 400 "));

    proxy
        .apply(&[with_client_auth(&[
            ("auth-tls-match-cn", "CN=bob,"),
            ("auth-tls-error-page", "https://b.com/"),
        ])])
        .await;
    assert_eq!([status(A, ann()).await, status(A, None).await], ["403", "302"]);
    assert_eq!(status(A, identity(&named("bob"), &ours)).await, "200");

    proxy
        .apply(&[with_client_auth(&[("auth-tls-verify-client", "optional")])])
        .await;
    let answer = fetch(to, A, None).await;
    assert!(
        answer.contains("ssl-client-verify: NONE") && !answer.contains("CN=root"),
        "{answer}"
    );
    assert_eq!(status(A, identity(&named("ann"), &other)).await, "400");

    let passing = [
        ("auth-tls-verify-client", "optional_no_ca"),
        ("auth-tls-pass-certificate-to-upstream", "true"),
    ];
    proxy.apply(&[with_client_auth(&passing)]).await;
    let answer = fetch(to, A, identity(&named("ann"), &other)).await;
    assert!(
        answer.contains("verify: FAILED:") && answer.contains("cert: -----BEGIN%20CERTIFICATE-----%0A"),
        "{answer}"
    );
}

#[tokio::test]
async fn certificates_of_version_1_are_checked_too() {
    const PEM: &str = include_str!("version_1.pem");
    let end = PEM.find("-----END CERTIFICATE-----").unwrap();
    let authority = format!("{}-----END CERTIFICATE-----\n", &PEM[..end]);
    let mut secret = secret(&self::authority("unused"));
    secret["data"] =
        json!({"ca.crt": BASE64_STANDARD.encode(authority), "ca.crl": BASE64_STANDARD.encode(PEM)});
    let objects = [
        service("web", &[echo("web").await]),
        vec![secret, ingress("a.com", "web", &[("auth-tls-secret", "ca")])],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let answer = async |certificate: &CertificateDer<'static>, key: PrivateKeyDer<'static>| {
        let key = skep_http::crypto_provider()
            .key_provider
            .load_private_key(key)
            .unwrap();
        let identity = SingleCertAndKey::from(CertifiedKey::new(vec![certificate.clone()], key));
        fetch(proxy.https, ("a.com", "a.com"), Some(Arc::new(identity))).await
    };
    let certificates = Vec::from_iter(CertificateDer::pem_slice_iter(PEM.as_bytes()).flatten().skip(1));
    let mut statuses = Vec::new();
    for certificate in &certificates {
        let key = PrivateKeyDer::from_pem_slice(PEM.as_bytes()).unwrap();
        statuses.push(answer(certificate, key).await[9..12].to_owned());
    }
    assert_eq!(statuses, ["200", "400", "400", "400"]);
    let other_key = KeyPair::generate().unwrap().serialize_der().try_into().unwrap();
    assert_eq!(answer(&certificates[0], other_key).await, "");
}

#[tokio::test]
async fn a_connection_is_passed_through_unless_that_would_skip_a_guard() {
    const A: (&str, &str) = ("a.com", "a.com");
    // The service is another proxy, which sees the client's certificate only if the connection is the client's own.
    let ours = authority("ours");
    let inner = [
        service("web", &[echo("web").await]),
        vec![
            secret(&ours),
            ingress("a.com", "web", &[("auth-tls-secret", "ca")]),
        ],
    ];
    let inner = Proxy::start(&inner.concat()).await;
    let passing =
        |more: &[(&str, &str)]| ingress("a.com", "inner", &[&[("ssl-passthrough", "true")], more].concat());
    let mut proxy = Proxy::start(&[service("inner", &[inner.https]), vec![passing(&[])]].concat()).await;
    let to = proxy.https;
    let ann = || identity(&named("ann"), &ours);
    assert!(
        fetch(to, A, ann())
            .await
            .contains("ssl-client-subject-dn: CN=ann,")
    );
    assert!(
        fetch(to, ("b.com", "b.com"), ann())
            .await
            .starts_with("HTTP/1.1 404 ")
    );

    proxy
        .apply(&[passing(&[("allowlist-source-range", "192.0.2.1")])])
        .await;
    assert_eq!(fetch(to, A, ann()).await, "");

    let guarded = at_path(
        ingress("a.com", "inner", &[("allowlist-source-range", "192.0.2.1")]),
        "/admin",
    );
    proxy.apply(&[passing(&[]), guarded]).await;
    assert!(
        notice(&mut proxy, "Refused")
            .await
            .contains("that Ingress shop/admin guards")
    );
    assert!(fetch(to, A, ann()).await.starts_with("HTTP/1.1 503 "));
}
