//! The services behind both proxies. They answer with the request that they have got.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    io,
    net::{Ipv4Addr, SocketAddr},
};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, server::conn::http1::Builder, service::service_fn};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::harness::service;

/// The endpoints of each service.
pub(super) struct Services(pub(super) BTreeMap<&'static str, Vec<SocketAddr>>);

impl Services {
    pub(super) async fn start() -> Self {
        let web = endpoint("web").await;
        let broken = endpoint("broken").await;
        Self(BTreeMap::from([
            ("web", vec![web]),
            ("pages", vec![endpoint("pages").await]),
            ("login", vec![endpoint("login").await]),
            ("broken", vec![broken]),
            ("flaky", vec![broken, web]),
            ("busy", vec![endpoint("busy").await, web]),
        ]))
    }

    pub(super) fn objects(&self) -> Vec<Value> {
        let alias = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": "alias", "namespace": "shop"},
            "spec": {"type": "ExternalName", "externalName": "web.shop.svc.cluster.local"},
        });
        let all = self
            .0
            .iter()
            .flat_map(|(name, endpoints)| service(name, endpoints));
        all.chain([alias]).collect()
    }
}

async fn endpoint(name: &'static str) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let service = service_fn(move |request| answer(name, request));
            tokio::spawn(
                Builder::new()
                    .max_headers(500)
                    .serve_connection(TokioIo::new(stream), service),
            );
        }
    });
    address
}

async fn answer(name: &str, request: Request<Incoming>) -> io::Result<Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
    let mut lines = vec![format!("{name}: {} {}", head.method, head.uri)];
    for (key, value) in &head.headers {
        let value = String::from_utf8_lossy(value.as_bytes());
        match key.as_str() {
            "connection" => {}
            // A known difference, which would hide others in what the backend gets.
            "x_user" if name == "login" => {}
            "x-forwarded-port" => lines.push(key.to_string()),
            "x-request-id" => lines.push(format!("{key}: {} characters", value.len())),
            _ => lines.push(format!("{key}: {value}")),
        }
    }
    let mut hasher = DefaultHasher::new();
    body.hash(&mut hasher);
    lines.push(format!("body: {} bytes, {:x}", body.len(), hasher.finish()));
    lines.sort();
    let header = |key: &str| head.headers.get(key).map(|value| value.to_str().unwrap());
    let number = |start: &str| {
        head.uri
            .path()
            .strip_prefix(start)
            .and_then(|text| text.parse::<u16>().ok())
    };
    let mut response = Response::builder()
        .header("x-service", name)
        .header("x-powered-by", "tests");
    for index in 0..number("/headers/").unwrap_or(0) {
        response = response.header(format!("x-{index}"), "1");
    }
    let response = match name {
        "broken" => return Err(io::Error::other("it closes the connection")),
        "busy" => response.status(503),
        "pages" => response.status(header("x-code").unwrap()),
        "login" => response
            .status(header("x-verdict").unwrap_or("401"))
            .header("www-authenticate", "Bearer")
            .header("set-cookie", "session=new")
            .header("x-user", header("x-name").unwrap_or_default())
            .header("x-question", lines.join(" / ")),
        _ => response.status(number("/status/").unwrap_or(200)),
    };
    Ok(response.body(lines.join("\n").into()).unwrap())
}
