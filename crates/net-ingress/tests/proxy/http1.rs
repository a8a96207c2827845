//! Requests over HTTP/1: what endpoints get, what clients get, and the limits.

use std::net::{Ipv4Addr, SocketAddr};

use serde_json::json;
use skep_net_ingress::Report;
use tokio::net::TcpListener;

use crate::harness::{Proxy, echo, ingress, raw, service};

#[tokio::test]
async fn requests_go_to_the_service_of_their_host() {
    let a = echo("a").await;
    let b = echo("b").await;
    let objects = [
        service("a", &[a]),
        service("b", &[b]),
        vec![
            ingress("a.com", "a", &[]),
            ingress("b.com", "b", &[("rewrite-target", "/new")]),
        ],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let answer = proxy.fetch("GET /x?y=1 a.com").await;
    assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
    assert!(answer.contains("\r\n\r\na\nGET /x?y=1 HTTP/1.1\r\n"), "{answer}");
    for header in [
        "host: a.com",
        "x-forwarded-for: 127.0.0.1",
        "x-forwarded-proto: http",
        "x-request-id: ",
    ] {
        assert!(answer.contains(header), "{header} is missing: {answer}");
    }
    assert!(!answer.contains("connection: close\r\nx-"), "{answer}");
    let answer = proxy.fetch("GET /x?y=1 B.com:8080").await;
    assert!(answer.contains("b\nGET /new?y=1 HTTP/1.1"), "{answer}");
    assert!(proxy.fetch("GET / c.com").await.starts_with("HTTP/1.1 404 "));
    assert!(proxy.fetch("GET /../x a.com").await.starts_with("HTTP/1.1 400 "));
}

#[tokio::test]
async fn limits_are_those_that_people_know() {
    let web = echo("web").await;
    let listener = silent().await;
    let objects = [
        service("web", &[web]),
        service("silent", &[listener]),
        vec![ingress("a.com", "web", &[]), ingress("b.com", "silent", &[])],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let post = |length: usize, body: &str| {
        format!(
            "POST / HTTP/1.1\r\nhost: a.com\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
        )
    };
    assert!(proxy.fetch(&post(5, "hello")).await.starts_with("HTTP/1.1 200 "));
    let long = "x".repeat((1 << 20) + 1);
    assert!(
        proxy
            .fetch(&post(long.len(), &long))
            .await
            .starts_with("HTTP/1.1 413 ")
    );
    // A body without a declared length is forwarded up to the limit.
    let chunked = format!(
        "POST / HTTP/1.1\r\nhost: b.com\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n{:x}\r\n{long}\r\n0\r\n\r\n",
        long.len()
    );
    assert!(proxy.fetch(&chunked).await.starts_with("HTTP/1.1 413 "));
    let header = |length: usize| {
        let value = "x".repeat(length);
        format!("GET / HTTP/1.1\r\nhost: a.com\r\nconnection: close\r\nx-long: {value}\r\n\r\n")
    };
    assert!(proxy.fetch(&header(30_000)).await.starts_with("HTTP/1.1 200 "));
    assert!(proxy.fetch(&header(40_000)).await.starts_with("HTTP/1.1 431 "));
}

#[tokio::test]
async fn a_failed_connection_is_retried_at_another_endpoint() {
    let web = echo("web").await;
    let closed = {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        listener.local_addr().unwrap()
    };
    let objects = [
        service("web", &[closed, web]),
        service("down", &[closed]),
        service("none", &[]),
        vec![
            ingress("a.com", "web", &[]),
            ingress("down.com", "down", &[]),
            ingress("none.com", "none", &[]),
        ],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    for _ in 0..6 {
        let answer = proxy.fetch("POST / a.com").await;
        assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    }
    assert!(proxy.fetch("GET / down.com").await.starts_with("HTTP/1.1 502 "));
    assert!(proxy.fetch("GET / none.com").await.starts_with("HTTP/1.1 503 "));
}

#[tokio::test]
async fn a_request_that_was_sent_is_not_sent_again() {
    // Closes each connection when its second request has come: that one is lost.
    let (seen, mut heads) = tokio::sync::mpsc::unbounded_channel();
    let web = raw(move |head, number| {
        seen.send(head.to_owned()).unwrap();
        assert!(number == 0, "the connection ends");
        "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok".to_owned()
    })
    .await;
    let objects = [service("web", &[web]), vec![ingress("a.com", "web", &[])]];
    let proxy = Proxy::start(&objects.concat()).await;
    let twice =
        "POST /1 HTTP/1.1\r\nhost: a.com\r\n\r\nPOST /2 HTTP/1.1\r\nhost: a.com\r\nconnection: close\r\n\r\n";
    let answers = proxy.fetch(twice).await;
    assert!(
        answers.starts_with("HTTP/1.1 200 ") && answers.contains("HTTP/1.1 502 "),
        "{answers}"
    );
    let seen = [heads.recv().await.unwrap(), heads.recv().await.unwrap()];
    assert!(
        seen[0].starts_with("POST /1") && seen[1].starts_with("POST /2"),
        "{seen:?}"
    );
    assert!(heads.try_recv().is_err(), "nothing was sent twice");
}

#[tokio::test]
async fn a_silent_endpoint_ends_in_a_time_out() {
    let objects = [
        service("web", &[silent().await]),
        vec![ingress("a.com", "web", &[("proxy-read-timeout", "1")])],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    assert!(proxy.fetch("GET / a.com").await.starts_with("HTTP/1.1 504 "));
}

#[tokio::test]
async fn requests_are_logged_and_counted_where_that_is_wanted() {
    let web = echo("web").await;
    let class = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
        "metadata": { "name": "skep", "annotations": { "skep.io/access-log": "true" } },
        "spec": { "controller": "skep.io/ingress" },
    });
    let objects = [service("web", &[web]), vec![ingress("a.com", "web", &[]), class]];
    let mut proxy = Proxy::start(&objects.concat()).await;
    proxy.fetch("GET /x?y a.com").await;
    let access = proxy
        .report(|report| match report {
            Report::Request(access) => Some(access),
            _ => None,
        })
        .await;
    assert_eq!(
        (access.method.as_str(), access.path.as_str(), access.status),
        ("GET", "/x?y", 200)
    );
    assert_eq!(
        (access.ingress, access.endpoint),
        ("shop/a.com".to_owned(), web.to_string())
    );
    let traffic = proxy
        .report(|report| match report {
            Report::Traffic(traffic) => Some(traffic),
            _ => None,
        })
        .await;
    assert_eq!(
        (traffic.host.as_str(), traffic.answers),
        ("a.com", [0, 1, 0, 0, 0])
    );
    assert_eq!(traffic.bytes, access.bytes);
}

/// A service that reads all and never answers.
async fn silent() -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move { tokio::io::copy(&mut stream, &mut tokio::io::sink()).await });
        }
    });
    address
}

#[tokio::test]
async fn the_largest_numbers_in_annotations_leave_the_proxy_serving() {
    let seconds = u64::MAX.to_string();
    let count = u32::MAX.to_string();
    let timeouts = [
        "proxy-connect-timeout",
        "proxy-read-timeout",
        "proxy-send-timeout",
    ];
    let counts = [
        "limit-burst-multiplier",
        "limit-rpm",
        "limit-rps",
        "cors-max-age",
        "session-cookie-max-age",
    ];
    let annotations = [
        &timeouts.map(|name| (name, seconds.as_str()))[..],
        &counts.map(|name| (name, count.as_str())),
        &[("affinity", "cookie"), ("proxy-body-size", &seconds)],
    ];
    let objects = [
        service("web", &[echo("web").await]),
        vec![ingress("a.com", "web", &annotations.concat())],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let answer = proxy.fetch("GET / a.com").await;
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    let answer = proxy.fetch(&format!("GET /{} a.com", "a".repeat(9000))).await;
    assert!(answer.starts_with("HTTP/1.1 414"), "{answer}");
}
