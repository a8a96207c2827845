//! Changes while clients ask: of routes, of endpoints, and of the proxy itself.

#![expect(
    clippy::disallowed_methods,
    reason = "the test keeps one connection for many requests"
)]

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use bytes::Bytes;
use http::Request;
use http_body_util::{BodyExt, Empty};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use crate::harness::{ListenConfig, Proxy, echo, fetch, ingress, service};

/// Sends requests on one connection until `stop`, and returns their number. Every request has to succeed.
async fn keep_fetching(address: std::net::SocketAddr, stop: Arc<AtomicBool>) -> usize {
    let stream = TcpStream::connect(address).await.unwrap();
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
        .await
        .unwrap();
    tokio::spawn(connection);
    let mut count = 0;
    while !stop.load(Relaxed) {
        sender.ready().await.expect("the connection stays");
        let request = Request::get("/")
            .header("host", "a.com")
            .body(Empty::<Bytes>::new())
            .unwrap();
        let answer = sender.send_request(request).await.unwrap();
        assert_eq!(answer.status(), 200);
        answer.into_body().collect().await.unwrap();
        count += 1;
    }
    count
}

#[tokio::test]
async fn no_request_and_no_connection_is_lost_while_rules_and_endpoints_change() {
    let a = echo("a").await;
    let b = echo("b").await;
    let objects = [service("web", &[a]), vec![ingress("a.com", "web", &[])]];
    let mut proxy = Proxy::start(&objects.concat()).await;
    let stop = Arc::new(AtomicBool::new(false));
    let clients: Vec<_> = (0..8)
        .map(|_| tokio::spawn(keep_fetching(proxy.http, Arc::clone(&stop))))
        .collect();
    for round in 0..50 {
        let (only, name) = if round % 2 == 0 { (b, "b\n") } else { (a, "a\n") };
        let body_size = format!("{}m", round + 1);
        let mut change = service("web", &[only]);
        change.push(ingress("a.com", "web", &[("proxy-body-size", &body_size)]));
        proxy.put(&change).await;
        while !proxy
            .fetch("GET / a.com")
            .await
            .contains(&format!("\r\n\r\n{name}"))
        {}
    }
    stop.store(true, Relaxed);
    for client in clients {
        assert!(client.await.unwrap() > 0);
    }
}

#[tokio::test]
async fn the_next_proxy_takes_over_without_a_lost_request() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("ingress.sock");
    let objects = [
        service("web", &[echo("web").await]),
        vec![ingress("a.com", "web", &[])],
    ]
    .concat();
    let listen = ListenConfig {
        socket: Some(socket.clone()),
        ..ListenConfig::default()
    };
    let mut proxy = Proxy::start_at(listen, &objects).await;
    let http = proxy.http;
    let https = proxy.https;
    let stop = Arc::new(AtomicBool::new(false));
    let stopped = Arc::clone(&stop);
    let client = tokio::spawn(async move {
        while !stopped.load(Relaxed) {
            assert!(fetch(http, "GET / a.com").await.starts_with("HTTP/1.1 200 "));
        }
    });
    for _ in 0..3 {
        let listen = ListenConfig {
            http,
            https,
            socket: Some(socket.clone()),
        };
        let next = Proxy::start_at(listen, &objects).await;
        assert_eq!((next.http, next.https), (http, https));
        let mut last = std::mem::replace(&mut proxy, next);
        (&mut last.task).await.expect("it ends by itself");
    }
    stop.store(true, Relaxed);
    client.await.unwrap();
    skep_net_ingress::dismiss(&socket).await.unwrap();
    (&mut proxy.task).await.expect("it was told to end");
}

#[tokio::test]
async fn a_proxy_without_an_agent_goes_on_until_its_socket_is_removed() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("ingress.sock");
    let listen = ListenConfig {
        socket: Some(socket.clone()),
        ..ListenConfig::default()
    };
    let mut proxy = Proxy::start_at(listen, &[]).await;
    proxy.leave_alone().await;
    assert!(proxy.fetch("GET / a.com").await.starts_with("HTTP/1.1 404 "));
    std::fs::remove_file(&socket).unwrap();
    // Another agent may use the path meanwhile.
    std::fs::write(&socket, "").unwrap();
    (&mut proxy.task).await.expect("it ends by itself");
}

#[tokio::test]
async fn the_proxy_reports_that_its_threads_run() {
    let mut proxy = Proxy::start(&[]).await;
    let checked = proxy.report(|report| match report {
        skep_net_ingress::Report::Checked(result) => Some(result),
        _ => None,
    });
    assert_eq!(checked.await, Ok(()));
}
