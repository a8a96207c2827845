//! A client of the Kubernetes API over one HTTP/2 connection, with the administrator's certificate.

use std::{future::poll_fn, path::Path};

use bytes::{Bytes, BytesMut};
use http_body_util::{BodyExt, Full};
use serde_json::Value;
use skep_pki::{Connector, Tls, endpoint, install_crypto};
use tonic::{body::Body, client::GrpcService, codegen::http::Request, transport::Channel};

use crate::client::credentials;

/// The media type of JSON.
pub const JSON: &str = "application/json";
/// The media type of Kubernetes' protobuf.
pub const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";

/// Calls one server. Clones share the connection.
#[derive(Clone)]
pub struct Rest(Channel);

/// A response whose body is still to be read.
pub struct RestResponse {
    /// The HTTP status.
    pub code: u16,
    body: Body,
    unread: BytesMut,
}

impl Rest {
    /// Connects at the first request. To be called within a runtime.
    pub fn new(config: &Path, address: &str) -> Self {
        install_crypto();
        let tls = Tls::new(credentials(config)).expect("the administrator's certificate");
        Self::over(Connector::new(tls.client_config()), address)
    }

    /// As [`Self::new`], for any server.
    pub fn over(connector: Connector, address: &str) -> Self {
        Self(
            endpoint(address)
                .expect("an address")
                .connect_with_connector_lazy(connector),
        )
    }

    /// Sends a request with a body of the media type that it also accepts, except for a patch; `None` if the server cannot be reached.
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        media_type: &str,
        body: Bytes,
    ) -> Option<RestResponse> {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(
                "accept",
                if media_type.contains("-patch+") {
                    JSON
                } else {
                    media_type
                },
            )
            .header("content-type", media_type);
        let request = request.body(Body::new(Full::new(body))).expect("a valid request");
        let mut channel = self.0.clone();
        poll_fn(|context| channel.poll_ready(context)).await.ok()?;
        let response = channel.call(request).await.ok()?;
        Some(RestResponse {
            code: response.status().as_u16(),
            body: response.into_body(),
            unread: BytesMut::new(),
        })
    }

    /// Sends a GET; `None` unless it succeeds.
    pub async fn get(&self, path: &str, accept: &str) -> Option<RestResponse> {
        self.send("GET", path, accept, Bytes::new())
            .await
            .filter(|answer| answer.code == 200)
    }
}

impl RestResponse {
    /// The whole body; `None` if it breaks off.
    pub async fn bytes(self) -> Option<Bytes> {
        Some(self.body.collect().await.ok()?.to_bytes())
    }

    /// The next line of JSON: a list, or an event of a watch. `None` once the body ends or breaks off.
    pub async fn line(&mut self) -> Option<Value> {
        loop {
            if let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') {
                return Some(serde_json::from_slice(&self.unread.split_to(end + 1)).expect("a line of JSON"));
            }
            let frame = self.body.frame().await?.ok()?;
            self.unread.extend_from_slice(frame.data_ref()?);
        }
    }
}
