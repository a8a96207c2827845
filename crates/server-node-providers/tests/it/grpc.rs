//! An `externalgrpc` service behind mutual TLS. It speaks bytes, so that the client's message types are not tested against
//! themselves.

use std::{convert::Infallible, fs, path::Path, sync::Arc};

use MachinePhase::{Deleting, Ordered, Requested};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use tokio::net::TcpListener;
use tokio_rustls::{
    TlsAcceptor,
    rustls::{RootCertStore, ServerConfig, pki_types::PrivateKeyDer, server::WebPkiClientVerifier},
};

use super::*;

/// The node group `g`.
#[derive(Default)]
struct Cloud {
    size: u8,
    instances: Vec<&'static str>,
    /// The calls that change something.
    calls: Vec<String>,
    /// Requests to grow are answered with an error.
    is_over_quota: bool,
}

fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, u8::try_from(content.len()).unwrap()], content].concat()
}

impl Cloud {
    fn answer(&mut self, method: &str, request: &[u8]) -> Vec<u8> {
        let instance = |id: &&str| {
            let error = field(
                2,
                &field(2, &[field(1, b"Quota"), field(2, b"no cores")].concat()),
            );
            field(
                1,
                &[
                    field(1, id.as_bytes()),
                    if *id == "broken" { error } else { Vec::new() },
                ]
                .concat(),
            )
        };
        match (method, request) {
            ("Refresh", []) => return Vec::new(),
            ("NodeGroups", []) => return field(1, b"\x0a\x01g\x18\x14"),
            ("NodeGroupTargetSize", b"\x0a\x01g") => return vec![8, self.size],
            ("NodeGroupNodes", b"\x0a\x01g") => return self.instances.iter().flat_map(instance).collect(),
            ("NodeGroupIncreaseSize" | "NodeGroupDecreaseTargetSize", [8, delta, .., 0x12, 1, b'g']) => {
                self.size = self.size.wrapping_add(*delta);
                self.calls.push(format!("{:+}", delta.cast_signed()));
            }
            ("NodeGroupDeleteNodes", [0x0a, _, node @ .., 0x12, 1, b'g']) => {
                let index = self
                    .instances
                    .iter()
                    .position(|id| node.starts_with(&field(1, id.as_bytes())))
                    .unwrap();
                self.calls
                    .push(format!("delete {}", self.instances.remove(index)));
                self.size -= 1;
            }
            _ => panic!("{method} {request:?}"),
        }
        Vec::new()
    }
}

async fn respond(
    cloud: Arc<Mutex<Cloud>>,
    request: http::Request<Incoming>,
) -> Result<http::Response<tonic::body::Body>, Infallible> {
    let (head, body) = request.into_parts();
    let method = head
        .uri
        .path()
        .strip_prefix("/clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider/")
        .unwrap();
    let body = body.collect().await.unwrap().to_bytes();
    let mut cloud = cloud.lock().unwrap();
    let (answer, code) = if cloud.is_over_quota && method == "NodeGroupIncreaseSize" {
        (Vec::new(), tonic::Code::Unknown)
    } else {
        (cloud.answer(method, &body[5..]), tonic::Code::Ok)
    };
    let frame = [vec![0, 0, 0, 0, u8::try_from(answer.len()).unwrap()], answer].concat();
    let trailers = http::HeaderMap::from_iter([(
        http::HeaderName::from_static("grpc-status"),
        http::HeaderValue::from(code as i32),
    )]);
    Ok(http::Response::new(tonic::body::Body::new(
        Full::new(Bytes::from(frame)).with_trailers(std::future::ready(Some(Ok(trailers)))),
    )))
}

/// One self-signed certificate serves both sides; it is written to `pem` with its key.
fn acceptor(pem: &Path) -> TlsAcceptor {
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    fs::write(pem, own.cert.pem() + &own.signing_key.serialize_pem()).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(own.cert.der().clone()).unwrap();
    let config = ServerConfig::builder_with_provider(skep_http::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(
            WebPkiClientVerifier::builder_with_provider(roots.into(), skep_http::crypto_provider())
                .build()
                .unwrap(),
        );
    Arc::new(
        config
            .with_single_cert(
                vec![own.cert.der().clone()],
                PrivateKeyDer::Pkcs8(own.signing_key.serialize_der().into()),
            )
            .unwrap(),
    )
    .into()
}

/// A group with the instance `old`, and the order `a` for which it was asked to grow.
async fn ordered() -> (Fake, Arc<Mutex<Cloud>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let pem = tempfile::NamedTempFile::new().unwrap();
    let address = listener.local_addr().unwrap();
    let path = pem.path().display();
    let tls = acceptor(pem.path());
    let cluster = Fake::new(&format!(
        "{{externalGrpc: {{address: '{address}', nodeGroups: {{general: g}}, tls: {{caFile: {path}, certFile: {path}, keyFile: {path}}}}}}}"
    ));
    let cloud = Arc::new(Mutex::new(Cloud {
        size: 1,
        instances: vec!["old"],
        ..Cloud::default()
    }));
    let served = cloud.clone();
    tokio::spawn(async move {
        let _pem = pem;
        loop {
            let stream = tls.accept(listener.accept().await.unwrap().0).await.unwrap();
            let cloud = served.clone();
            let service = service_fn(move |request| respond(cloud.clone(), request));
            tokio::spawn(
                auto::Builder::new(TokioExecutor::new())
                    .serve_connection(TokioIo::new(stream), service)
                    .into_owned(),
            );
        }
    });
    cluster.set("a", Ordered);
    assert_eq!(
        cluster.lead().await,
        "a Starting, old Foreign old",
        "{:?}",
        cluster.status()
    );
    (cluster, cloud)
}

#[tokio::test]
async fn the_group_grows_once_and_only_the_ordered_instance_is_deleted() {
    let (cluster, cloud) = ordered().await;
    cluster.set("a", Requested);
    cluster.lead().await;
    for id in ["placeholder", "new"] {
        cloud.lock().unwrap().instances = vec![id, "old"];
        assert_eq!(cluster.lead().await, format!("a Starting {id}, old Foreign old"));
    }
    cluster.set("a", Deleting);
    assert_eq!(cluster.lead().await, "old Foreign old");
    assert_eq!(cloud.lock().unwrap().calls, ["+1", "delete new"]);
}

#[tokio::test]
async fn an_order_without_an_instance_is_withdrawn() {
    let (cluster, cloud) = ordered().await;
    cluster.set("a", Deleting);
    assert_eq!(cluster.lead().await, "old Foreign old");
    assert_eq!(cloud.lock().unwrap().calls, ["+1", "-1"]);
}

#[tokio::test]
async fn an_instance_that_cannot_start_is_deleted_and_backs_off() {
    let (cluster, cloud) = ordered().await;
    cloud.lock().unwrap().instances.push("broken");
    assert_eq!(cluster.lead().await, "old Foreign old");
    assert_eq!(cluster.status().backoffs[0].message, "Quota: no cores");
}

#[tokio::test]
async fn the_instances_of_a_request_that_has_partly_failed_are_the_autoscalers() {
    let (cluster, cloud) = ordered().await;
    cloud.lock().unwrap().instances.push("first");
    cluster.lead().await;
    cloud.lock().unwrap().is_over_quota = true;
    cluster.set("b", Ordered);
    cluster.set("c", Ordered);
    cluster.lead().await;
    cloud.lock().unwrap().instances.push("late");
    cloud.lock().unwrap().size += 1;
    assert!(
        cluster.lead().await.contains("b Starting late, c Deleting"),
        "{:?}",
        cluster.status()
    );
    cluster.pool.lock().unwrap().status.backoffs.clear();
    cluster.set("b", Deleting);
    assert_eq!(cluster.lead().await, "a Starting first, old Foreign old");
    assert_eq!(cloud.lock().unwrap().calls, ["+1", "delete late"]);
}

#[tokio::test]
async fn in_doubt_an_instance_is_foreign() {
    for (size, id) in [(3, "ordered-by-hand"), (2, "cloud://zone/veteran")] {
        let (cluster, cloud) = ordered().await;
        cluster
            .nodes
            .lock()
            .unwrap()
            .push(skep_test_kit::node("veteran").created(at(0)).build());
        *cloud.lock().unwrap() = Cloud {
            size,
            instances: vec!["old", id],
            ..Cloud::default()
        };
        assert!(cluster.lead().await.ends_with(&format!("Foreign {id}")));
    }
}

#[tokio::test]
async fn a_service_that_hangs_makes_the_provider_unready() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let cluster = Fake::new(&format!(
        "{{externalGrpc: {{address: '{}', nodeGroups: {{}}, timeout: 1s}}}}",
        listener.local_addr().unwrap()
    ));
    cluster.set("a", Ordered);
    assert_eq!(cluster.lead().await, "");
    assert_eq!(
        cluster.status().conditions[0].message,
        "Refresh: no answer within 1s"
    );
}
