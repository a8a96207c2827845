//! Sends any request over HTTP/2 without a certificate, and measures how much of it the server takes.

use std::{
    convert::Infallible,
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use skep_pki::{CaHash, Connector, endpoint, pinned_client_config};
use tokio::time::timeout;
use tonic::{body::Body, client::GrpcService, codegen::http, transport::Channel};

pub(super) const JSON: &str = "application/json";
pub(super) const YAML: &str = "application/yaml";
pub(super) const GRPC: &str = "application/grpc";

/// On a busy machine, behind the other requests of a namespace.
const ANSWER_TIMEOUT: Duration = Duration::from_mins(4);

const CHUNK_BYTES: usize = 16 << 10;

/// The server closes connections without credentials after a while, and those with many streams that it had to reset.
const ATTEMPTS: usize = 3;

#[derive(Clone)]
pub(super) struct Client {
    channel: Channel,
    token: Option<String>,
}

#[derive(Clone)]
pub(super) struct Request {
    method: String,
    path: String,
    media_type: &'static str,
    body: Bytes,
    is_finished: bool,
}

#[derive(Debug)]
pub(super) struct Answer {
    /// Of HTTP; that of a failed gRPC call is translated.
    pub code: u16,
    /// The start of the body, or gRPC's message.
    pub text: String,
    pub bytes: usize,
    /// The bytes of the request that flow control has let through.
    pub taken_bytes: usize,
}

impl Request {
    pub(super) fn new(method: &str, path: &str, media_type: &'static str, body: impl Into<Bytes>) -> Self {
        Self {
            method: method.to_owned(),
            path: path.to_owned(),
            media_type,
            body: body.into(),
            is_finished: true,
        }
    }

    /// Never sends the last byte of the body.
    pub(super) fn unfinished(self) -> Self {
        Self {
            is_finished: false,
            ..self
        }
    }

    pub(super) fn name(&self) -> String {
        format!(
            "{} {} ({} bytes of {})",
            self.method,
            self.path,
            self.body.len(),
            self.media_type
        )
    }

    pub(super) fn bytes(&self) -> usize {
        self.body.len()
    }

    fn stream(&self, taken: Arc<AtomicUsize>) -> Body {
        let mut rest = self
            .body
            .slice(..self.body.len() - usize::from(!self.is_finished));
        let chunks = std::iter::from_fn(move || {
            let chunk = rest.split_to(rest.len().min(CHUNK_BYTES));
            taken.fetch_add(chunk.len(), Ordering::Relaxed);
            (!chunk.is_empty()).then(|| Ok::<_, Infallible>(Frame::data(chunk)))
        });
        let end = stream::pending().take(usize::from(!self.is_finished));
        Body::new(StreamBody::new(stream::iter(chunks).chain(end)))
    }
}

impl Client {
    /// Connects at the first request. To be called within a runtime.
    pub(super) fn new(address: &str, ca: CaHash, token: Option<String>) -> Self {
        let connector = Connector::new(pinned_client_config(ca));
        Self {
            channel: endpoint(address).unwrap().connect_with_connector_lazy(connector),
            token,
        }
    }

    /// Reads the whole answer, or the first message of a gRPC call.
    pub(super) async fn send(&self, request: &Request) -> Answer {
        let mut errors = Vec::new();
        while errors.len() < ATTEMPTS {
            match timeout(ANSWER_TIMEOUT, self.attempt(request)).await {
                Ok(Ok(answer)) => return answer,
                Ok(Err(error)) => errors.push(error),
                Err(_) => break,
            }
        }
        panic!("no answer to {}: {errors:?}", request.name());
    }

    pub(super) async fn attempt(&self, request: &Request) -> anyhow::Result<Answer> {
        let mut head = http::Request::builder()
            .method(request.method.as_str())
            .uri(&request.path)
            .header("content-type", request.media_type)
            .header("content-length", request.body.len());
        if request.media_type == YAML {
            head = head.header("accept", YAML);
        }
        if let Some(token) = &self.token {
            head = head.header("authorization", format!("Bearer {token}"));
        }
        let taken = Arc::new(AtomicUsize::new(0));
        let mut channel = self.channel.clone();
        poll_fn(|context| channel.poll_ready(context)).await?;
        let (head, mut body) = channel
            .call(head.body(request.stream(taken.clone()))?)
            .await?
            .into_parts();
        let mut received = Vec::new();
        while (received.is_empty() || request.media_type != GRPC)
            && let Some(frame) = body.frame().await
        {
            received.extend_from_slice(&frame?.into_data().unwrap_or_default());
        }
        let (code, text) = match tonic::Status::from_header_map(&head.headers) {
            Some(status) => (
                skep_server_rest::ApiError::from(status.clone()).code.as_u16(),
                status.message().to_owned(),
            ),
            None => (
                head.status.as_u16(),
                String::from_utf8_lossy(&received).chars().take(500).collect(),
            ),
        };
        Ok(Answer {
            code,
            text,
            bytes: received.len(),
            taken_bytes: taken.load(Ordering::Relaxed),
        })
    }
}

impl Answer {
    /// Asserts that the answer is at most a few times as long as the request, and no failure of the server.
    #[track_caller]
    pub(super) fn assert_in_proportion(&self, request: &Request) {
        // tonic reports a message that is too deep as an internal error.
        let has_failed = self.code == 500 && !self.text.starts_with("failed to decode");
        assert!(
            !has_failed && self.bytes <= 10 * request.bytes() + (128 << 10),
            "{}: {self:?}",
            request.name()
        );
    }
}
