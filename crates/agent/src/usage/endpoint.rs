//! The agent's optional Prometheus endpoint: plain HTTP, and independent of the servers.

use std::{future::ready, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{HeaderValue, Response, StatusCode, header};
use http_body_util::Full;
use skep_http::Limits;
use skep_observe_metrics::{
    Received,
    prometheus::{self, Exposition, Labels, NodeReading},
};
use tokio::{net::TcpListener, sync::watch};

use super::Handles;
use crate::error::AgentError;

const LIMITS: Limits = Limits {
    connections: 16,
    lifetime: Some(Duration::from_secs(10)),
    keep_alive: false,
};

type Latest = watch::Receiver<Option<Received>>;

/// Binds the endpoint's address, if there is one.
pub(crate) async fn listen(address: Option<SocketAddr>) -> Result<Option<TcpListener>, AgentError> {
    let Some(address) = address else { return Ok(None) };
    TcpListener::bind(address).await.map(Some).map_err(|error| {
        AgentError::Config(format!("--metrics-listen: cannot listen on {address}: {error}; choose a free port on an address of this machine"))
    })
}

pub(super) async fn serve(handles: &Arc<Handles>, listener: Option<TcpListener>, latest: Latest) {
    let Some(listener) = listener else { return };
    let handles = Arc::clone(handles);
    let served = skep_http::serve(listener, LIMITS, move |request| {
        let received = latest.borrow().clone();
        ready(answer(&handles, received.as_ref(), request.uri().path()))
    });
    match served.await {}
}

fn answer(handles: &Handles, received: Option<&Received>, path: &str) -> Response<Full<Bytes>> {
    let (status, body) = match path {
        "/metrics" => (StatusCode::OK, scrape(handles, received)),
        _ => (StatusCode::NOT_FOUND, b"an agent serves only /metrics\n".to_vec()),
    };
    let mut response = Response::new(Full::from(body));
    *response.status_mut() = status;
    response.headers_mut().insert(
        header::CONTENT_TYPE,
        HeaderValue::from_static(prometheus::CONTENT_TYPE),
    );
    response
}

fn scrape(handles: &Handles, received: Option<&Received>) -> Vec<u8> {
    let node = &handles.config.node_name;
    let pods = handles.roster.all();
    let mut body = Vec::new();
    let reading = received.map(|received| NodeReading::new(node, received, pods.iter().map(AsRef::as_ref)));
    let mut out = Exposition::new(&mut body);
    prometheus::cadvisor(&mut out, reading.as_slice());
    prometheus::kubelet(&mut out, reading.as_slice());
    prometheus::mesh(&mut out, reading.as_slice());
    out.group("skep_agent", [(Labels::new(&[("node", node)]), ())])
        .value("connected", "1 while there is a session with a server.", |()| {
            handles.link.is_up()
        });
    out.finish().expect("writing to memory cannot fail");
    body
}
