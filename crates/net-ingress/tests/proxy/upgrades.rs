//! WebSocket and the like.

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy},
    net::{TcpListener, TcpStream},
};

use crate::harness::{Proxy, ingress, read_head, service};

const UPGRADE: &str = "GET /chat HTTP/1.1\r\nhost: a.com\r\nconnection: Upgrade\r\nupgrade: websocket\r\nsec-websocket-key: x\r\n\r\n";

/// Agrees to an upgrade, and gives back what comes then.
async fn echo_after_upgrade() -> std::net::SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let head = read_head(&mut stream).await.unwrap();
                assert!(
                    head.contains("upgrade: websocket") && head.contains("connection: upgrade"),
                    "{head}"
                );
                let agreed =
                    "HTTP/1.1 101 Switching Protocols\r\nconnection: Upgrade\r\nupgrade: websocket\r\n\r\n";
                stream.write_all(agreed.as_bytes()).await.unwrap();
                let (mut from, mut to) = stream.split();
                let _ = copy(&mut from, &mut to).await;
            });
        }
    });
    address
}

async fn connected(proxy: &Proxy) -> TcpStream {
    let mut stream = TcpStream::connect(proxy.http).await.unwrap();
    stream.write_all(UPGRADE.as_bytes()).await.unwrap();
    let head = read_head(&mut stream).await.unwrap();
    assert!(
        head.starts_with("HTTP/1.1 101 ") && head.contains("upgrade: websocket"),
        "{head}"
    );
    stream
}

async fn echoes(stream: &mut TcpStream, text: &[u8]) -> bool {
    let mut received = vec![0; text.len()];
    let is_sent = stream.write_all(text).await.is_ok();
    is_sent && stream.read_exact(&mut received).await.is_ok() && received == text
}

#[tokio::test]
async fn an_upgraded_connection_outlives_its_route() {
    let objects = [
        service("chat", &[echo_after_upgrade().await]),
        vec![ingress("a.com", "chat", &[])],
    ];
    let mut proxy = Proxy::start(&objects.concat()).await;
    let mut stream = connected(&proxy).await;
    assert!(echoes(&mut stream, b"GET /\"not-http\"").await);
    proxy.put(&[ingress("a.com", "other", &[])]).await;
    while !proxy.fetch("GET / a.com").await.starts_with("HTTP/1.1 503 ") {}
    assert!(echoes(&mut stream, &[7; 100_000]).await);
}

#[tokio::test]
async fn a_quiet_one_ends_with_the_read_time_out() {
    let annotations = [("proxy-read-timeout", "1")];
    let objects = [
        service("chat", &[echo_after_upgrade().await]),
        vec![ingress("a.com", "chat", &annotations)],
    ];
    let proxy = Proxy::start(&objects.concat()).await;
    let mut stream = connected(&proxy).await;
    assert!(echoes(&mut stream, b"hello").await);
    assert_eq!(stream.read(&mut [0]).await.unwrap_or(0), 0);
}
