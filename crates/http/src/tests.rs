//! The client against the small server, a TLS server and a proxy, all on loopback.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{Request, Response, Uri};
use http_body_util::Full;
use hyper_util::client::proxy::matcher::Matcher;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
    sync::mpsc,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig,
        pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
    },
};

use crate::{connect::connect_by, proxy::Proxy, *};

const LIMIT: Duration = Duration::from_secs(30);

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// Answers with the request's host and path.
async fn echo_server() -> SocketAddr {
    let (listener, address) = listen().await;
    let limits = Limits {
        connections: 4,
        lifetime: None,
        keep_alive: true,
    };
    tokio::spawn(serve(listener, limits, async |request| {
        let host = request.headers()["host"].to_str().unwrap();
        Response::new(Full::<Bytes>::from(format!("{host} {}", request.uri())))
    }));
    address
}

/// [`echo_server`] behind TLS for this name; also returns its certificate.
async fn tls_server(name: &str) -> (SocketAddr, Trust) {
    let made = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(crate::crypto_provider());
    let config = config
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let tls = TlsAcceptor::from(Arc::new(
        config
            .with_single_cert(vec![made.cert.der().clone()], key)
            .unwrap(),
    ));
    let (listener, address) = listen().await;
    let plain = echo_server().await;
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            if let Ok(mut client) = tls.accept(client).await {
                copy_bidirectional(&mut client, &mut TcpStream::connect(plain).await.unwrap())
                    .await
                    .ok();
            }
        }
    });
    (address, Trust::of_bundle(made.cert.pem()))
}

/// Tunnels one connection to `target`, regardless of the requested host; reports the request's head.
async fn proxy_to(target: SocketAddr) -> (SocketAddr, mpsc::Receiver<String>) {
    let (listener, address) = listen().await;
    let (heads, seen) = mpsc::channel(1);
    tokio::spawn(async move {
        let mut client = listener.accept().await.unwrap().0;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(client.read_u8().await.unwrap().into());
        }
        heads.send(head).await.unwrap();
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
        copy_bidirectional(&mut client, &mut TcpStream::connect(target).await.unwrap())
            .await
            .ok();
    });
    (address, seen)
}

fn get(url: &str) -> Request<Bytes> {
    Request::get(url).body(Bytes::new()).unwrap()
}

#[tokio::test]
async fn a_response_beyond_the_limit_is_an_error() {
    let address = echo_server().await;
    let url = format!("http://{address}/a?b");
    let expected = format!("{address} /a?b");
    let limited = |body_bytes_max| Options {
        body_bytes_max,
        ..Options::default()
    };
    assert_eq!(
        fetch(get(&url), &limited(expected.len())).await.unwrap().body(),
        &expected
    );
    let error = fetch(get(&url), &limited(expected.len() - 1)).await.unwrap_err();
    assert!(matches!(error, FetchError::TooLong(_)), "{error}");
}

#[tokio::test]
async fn a_certificate_needs_a_trusted_issuer_and_the_name_unless_any_is_accepted() {
    let (address, own) = tls_server("127.0.0.1").await;
    let (misnamed, of_misnamed) = tls_server("vault.test").await;
    let request_status = async |address, trust| {
        fetch(
            get(&format!("https://{address}/")),
            &Options {
                trust,
                ..Options::default()
            },
        )
        .await
    };
    assert!(request_status(address, own).await.is_ok());
    assert!(request_status(misnamed, Trust::Any).await.is_ok());
    for address in [address, misnamed] {
        let error = request_status(address, of_misnamed.clone())
            .await
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("TLS failed: invalid peer certificate"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn https_goes_through_the_proxy_which_resolves_the_name() {
    let (server, trust) = tls_server("vault.test").await;
    let (proxy, mut seen) = proxy_to(server).await;
    let rules = Matcher::builder()
        .https(format!("http://user:secret@{proxy}"))
        .build_lossy();
    let url = Uri::from_static("https://vault.test:8200/v1/health");
    let connection = connect_by(
        Proxy::by(&rules, &url),
        &url,
        (&trust, http::Version::HTTP_11),
        LIMIT,
        Duration::ZERO,
    )
    .await
    .unwrap();
    let response = exchange(connection, get(&url.to_string()), 100).await.unwrap();
    assert_eq!(response.body(), "vault.test:8200 /v1/health");
    let head = seen.recv().await.unwrap();
    assert!(head.starts_with("CONNECT vault.test:8200 HTTP/1.1\r\n"), "{head}");
    assert!(
        head.contains("proxy-authorization: Basic dXNlcjpzZWNyZXQ="),
        "{head}"
    );
}

#[test]
fn plain_http_loopback_and_no_proxy_are_direct() {
    let rules = Matcher::builder()
        .all("http://proxy.test:3128")
        .no(".site.test")
        .build_lossy();
    let is_proxied = |url| Proxy::by(&rules, &Uri::from_static(url)).is_some();
    assert!(is_proxied("https://vault.test"));
    for url in [
        "http://vault.test",
        "https://localhost",
        "https://[::1]:8200",
        "https://vault.site.test",
    ] {
        assert!(!is_proxied(url), "{url}");
    }
}

#[tokio::test]
async fn the_host_is_tried_directly_if_the_proxy_fails() {
    let (server, trust) = tls_server("127.0.0.1").await;
    // The proxy answers CONNECT, and then speaks no TLS.
    let (proxy, mut seen) = proxy_to(echo_server().await).await;
    let rules = Matcher::builder().https(format!("http://{proxy}")).build_lossy();
    let proxy = Proxy::by(&rules, &Uri::from_static("https://vault.test"));
    let url = format!("https://{server}").parse().unwrap();
    assert!(
        connect_by(proxy, &url, (&trust, http::Version::HTTP_11), LIMIT, LIMIT)
            .await
            .is_ok()
    );
    assert!(seen.try_recv().is_ok());
}

/// The certificates are self-signed by `openssl req -x509`, and named after their curve and hash. The last is on secp256k1.
#[test]
fn p521_and_sha512_are_verified_and_other_curves_get_a_plain_error() {
    let pem: &[u8] = include_bytes!("testdata/ecdsa.pem");
    let verifier = Trust::of_bundle(pem).verifier().unwrap();
    let name = ServerName::try_from("server").unwrap();
    let time = UnixTime::since_unix_epoch(Duration::from_secs(2_000_000_000));
    let verify = |der: &[u8]| verifier.verify_server_cert(&CertificateDer::from(der), &[], &name, &[], time);
    let mut certificates: Vec<_> = CertificateDer::pem_slice_iter(pem)
        .map(|one| one.unwrap().to_vec())
        .collect();
    let error = verify(&certificates.pop().unwrap()).unwrap_err().to_string();
    assert!(error.contains("have it issued"), "{error}");
    assert_eq!(certificates.len(), 5);
    for mut certificate in certificates {
        verify(&certificate).unwrap();
        *certificate.last_mut().unwrap() ^= 1;
        verify(&certificate).unwrap_err();
    }
}
