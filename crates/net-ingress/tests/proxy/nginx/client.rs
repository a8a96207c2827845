//! Sends a request in each version of HTTP, and lists what is compared of its response.

use std::{convert::Infallible, net::SocketAddr};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use http::Request;
use http_body_util::{BodyExt, StreamBody};
use hyper::{body::Frame, client::conn::http2::handshake};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

/// Headers of the connection and of a proxy's own pages.
const NOT_COMPARED: [&str; 5] = ["connection", "content-length", "content-type", "date", "server"];

const CHUNK_BYTES: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Version {
    Http10,
    Http11,
    Http2,
}

impl Version {
    pub(super) const ALL: [Self; 3] = [Self::Http10, Self::Http11, Self::Http2];
}

/// A request.
#[derive(Default)]
pub(super) struct TestRequest {
    host: String,
    method: String,
    target: String,
    headers: Vec<(String, String)>,
    body: Vec<u8>,
    is_chunked: bool,
}

/// A status, headers and a body.
type TestResponse = (String, Vec<(String, String)>, String);

impl TestRequest {
    /// Reads `METHOD TARGET`, then after ` | ` each: `NAME: VALUE`, `user NAME:PASSWORD`, `body BYTES`, `chunks BYTES` or `many HEADERS`.
    pub(super) fn parse(host: &str, text: &str) -> Self {
        let mut parts = text.split(" | ").map(|part| part.split_once(' ').unwrap());
        let (method, target) = parts.next().unwrap();
        let mut question = Self {
            host: host.into(),
            method: method.into(),
            target: target.into(),
            ..Self::default()
        };
        for (word, rest) in parts {
            let headers = &mut question.headers;
            match word {
                "user" => headers.push((
                    "authorization".into(),
                    format!("Basic {}", BASE64_STANDARD.encode(rest)),
                )),
                "many" => headers
                    .extend((0..rest.parse().unwrap()).map(|index: u32| (format!("x-{index}"), "1".into()))),
                "body" | "chunks" => {
                    question.is_chunked = word == "chunks";
                    headers.extend((word == "body").then(|| ("content-length".into(), rest.into())));
                    question.body = (0..=250).cycle().take(rest.parse().unwrap()).collect();
                }
                name => headers.push((name.trim_end_matches(':').into(), rest.into())),
            }
        }
        question
    }

    /// False if the version, or our client of it, cannot send the request.
    pub(super) fn fits(&self, version: Version) -> bool {
        match version {
            Version::Http10 => !self.is_chunked,
            Version::Http11 => true,
            Version::Http2 => self.target.parse::<http::Uri>().is_ok(),
        }
    }

    /// The status, the headers, and the request that a service has got.
    pub(super) async fn fetch(&self, address: SocketAddr, version: Version) -> Vec<String> {
        let stream = TcpStream::connect(address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        let (status, mut headers, body) = match version {
            Version::Http10 => self.fetch_http1(stream, "1.0").await,
            Version::Http11 => self.fetch_http1(stream, "1.1").await,
            Version::Http2 => self.fetch_http2(stream).await,
        };
        headers.retain(|(name, _)| !NOT_COMPARED.contains(&name.as_str()));
        headers.sort();
        let is_of_service = headers.iter().any(|(name, _)| name == "x-service");
        let request = body
            .lines()
            .filter(|_| is_of_service)
            .map(|line| format!("> {line}"));
        let headers = headers.iter().map(|(name, value)| format!("< {name}: {value}"));
        [status].into_iter().chain(headers).chain(request).collect()
    }

    async fn fetch_http1(&self, mut stream: TcpStream, version: &str) -> TestResponse {
        let mut lines = vec![
            format!("{} {} HTTP/{version}", self.method, self.target),
            format!("host: {}", self.host),
        ];
        lines.extend(
            self.headers
                .iter()
                .map(|(name, value)| format!("{name}: {value}")),
        );
        lines.extend(self.is_chunked.then(|| "transfer-encoding: chunked".to_owned()));
        let mut bytes = (lines.join("\r\n") + "\r\nconnection: close\r\n\r\n").into_bytes();
        if self.is_chunked {
            for chunk in self.body.chunks(CHUNK_BYTES).chain([&[][..]]) {
                bytes.extend([format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
            }
        } else {
            bytes.extend(&self.body);
        }
        let (mut reader, mut writer) = stream.split();
        let mut answer = Vec::new();
        // A proxy may answer and close before it has read all.
        drop(tokio::join!(
            writer.write_all(&bytes),
            reader.read_to_end(&mut answer)
        ));
        let answer = String::from_utf8_lossy(&answer);
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
        let headers = head.lines().filter_map(|line| line.split_once(": "));
        let headers = headers.map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned()));
        (
            head.split(' ').nth(1).unwrap_or("none").to_owned(),
            headers.collect(),
            body.to_owned(),
        )
    }

    async fn fetch_http2(&self, stream: TcpStream) -> TestResponse {
        let (mut sender, connection) = handshake(TokioExecutor::new(), TokioIo::new(stream))
            .await
            .unwrap();
        tokio::spawn(connection);
        let mut request = Request::builder()
            .method(self.method.as_str())
            .uri(format!("http://{}{}", self.host, self.target));
        for (name, value) in &self.headers {
            request = request.header(name, value.as_bytes());
        }
        let frames = self
            .body
            .chunks(CHUNK_BYTES)
            .map(|chunk| Ok::<_, Infallible>(Frame::data(Bytes::copy_from_slice(chunk))));
        let body = if self.body.is_empty() && !self.is_chunked {
            http_body_util::Empty::new().boxed()
        } else {
            StreamBody::new(futures::stream::iter(Vec::from_iter(frames))).boxed()
        };
        let Ok(response) = sender.send_request(request.body(body).unwrap()).await else {
            return ("none".to_owned(), Vec::new(), String::new());
        };
        let (head, body) = response.into_parts();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let headers = head
            .headers
            .iter()
            .map(|(name, value)| (name.to_string(), text(value.as_bytes())));
        let body = body.collect().await.map(|body| text(&body.to_bytes()));
        (
            head.status.as_str().to_owned(),
            headers.collect(),
            body.unwrap_or_default(),
        )
    }
}
