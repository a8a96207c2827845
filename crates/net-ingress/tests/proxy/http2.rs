//! HTTP/2 and gRPC.

use std::{convert::Infallible, net::SocketAddr};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, client::conn::http2::SendRequest, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::{TcpListener, TcpStream};

use crate::harness::{Proxy, echo, ingress, service};

/// Answers over HTTP/2 without TLS, with the status of gRPC in its trailers.
async fn grpc_server() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let answer = |request: Request<Incoming>| async move {
        assert_eq!(request.headers()["te"], "trailers");
        let path = request.uri().path().to_owned();
        let body = request.into_body().collect().await.unwrap().to_bytes();
        let trailers =
            HeaderMap::from_iter([("grpc-status".parse().unwrap(), HeaderValue::from_static("0"))]);
        let text = [path.as_bytes(), b" ", &body].concat();
        let body = Full::new(Bytes::from(text)).with_trailers(async { Some(Ok::<_, Infallible>(trailers)) });
        Ok::<_, Infallible>(Response::new(body))
    };
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let connection = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
            tokio::spawn(connection.serve_connection(TokioIo::new(stream), service_fn(answer)));
        }
    });
    address
}

async fn client(proxy: &Proxy) -> SendRequest<Full<Bytes>> {
    let stream = TcpStream::connect(proxy.http).await.unwrap();
    let handshake = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream));
    let (sender, connection) = handshake.await.unwrap();
    tokio::spawn(connection);
    sender
}

fn request(uri: &str, body: &'static str) -> Request<Full<Bytes>> {
    let request = Request::post(uri).header("te", "trailers");
    request
        .body(Full::new(Bytes::from_static(body.as_bytes())))
        .unwrap()
}

#[tokio::test]
async fn grpc_calls_get_their_trailers() {
    let annotations = [("backend-protocol", "GRPC")];
    let objects = [
        service("grpc", &[grpc_server().await]),
        vec![ingress("a.com", "grpc", &annotations)],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let client = client(&proxy).await;
    let calls = (0..300).map(|_| {
        let mut client = client.clone();
        async move {
            let answer = client
                .send_request(request("http://a.com/Shop/List", "all"))
                .await
                .unwrap();
            answer.into_body().collect().await.unwrap()
        }
    });
    for answer in futures::future::join_all(calls).await {
        assert_eq!(answer.trailers().unwrap()["grpc-status"], "0");
        assert_eq!(answer.to_bytes(), "/Shop/List all");
    }
}

#[tokio::test]
async fn http2_clients_reach_services_that_speak_http1() {
    let objects = [
        service("web", &[echo("web").await]),
        vec![ingress("a.com", "web", &[])],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let mut client = client(&proxy).await;
    let answer = client.send_request(request("http://a.com/x", "")).await.unwrap();
    let body = answer.into_body().collect().await.unwrap().to_bytes();
    let text = String::from_utf8_lossy(&body);
    assert!(
        text.starts_with("web\nPOST /x HTTP/1.1\r\n") && text.contains("host: a.com\r\n"),
        "{text}"
    );
}

#[tokio::test]
async fn the_cookies_of_an_http2_client_reach_an_http1_service_in_one_line() {
    let objects = [
        service("web", &[echo("web").await]),
        vec![ingress("a.com", "web", &[])],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let mut request = request("http://a.com/", "");
    for cookie in ["a=1", "b=2; c=3", "d=4"] {
        request
            .headers_mut()
            .append("cookie", HeaderValue::from_static(cookie));
    }
    let answer = client(&proxy).await.send_request(request).await.unwrap();
    let body = answer.into_body().collect().await.unwrap().to_bytes();
    let text = String::from_utf8_lossy(&body);
    let cookies: Vec<_> = text.lines().filter(|line| line.starts_with("cookie:")).collect();
    assert_eq!(cookies, ["cookie: a=1; b=2; c=3; d=4"]);
}

#[tokio::test]
async fn the_proxys_own_answer_to_head_has_a_length_and_no_body() {
    let proxy = Proxy::start(&[]).await;
    let head = Request::head("http://unknown/").body(Full::default()).unwrap();
    let response = client(&proxy).await.send_request(head).await.unwrap();
    assert_eq!(response.status(), 404);
    assert_ne!(response.headers()["content-length"], "0");
    assert_eq!(response.into_body().collect().await.unwrap().to_bytes(), "");
}
