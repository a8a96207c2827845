//! Connects to Vault: directly, or through an agent if it runs in this cluster.

use std::sync::Arc;

use bytes::Bytes;
use http::{Request, Response, Uri};
use skep_api::{ObjectKey, validate::CONFIG_BYTES_MAX};
use skep_http::{Options, Trust};
use skep_server_secrets::Transport;

use crate::{
    outbound::{self, Route},
    streams::Streams,
};

pub(super) struct Outbound(pub Arc<Streams>);

#[tonic::async_trait]
impl Transport for Outbound {
    async fn send(&self, request: Request<Bytes>, ca_bundle: Vec<u8>) -> Result<Response<Bytes>, String> {
        let route = service_route(request.uri()).unwrap_or(Route::Direct);
        let options = Options {
            trust: Trust::of_bundle(ca_bundle),
            body_bytes_max: 2 * CONFIG_BYTES_MAX,
            ..Options::default()
        };
        outbound::send(&self.0, &route, request, &options)
            .await
            .map_err(|error| error.to_string())
    }
}

fn service_route(url: &Uri) -> Option<Route> {
    let host = url.host()?.trim_end_matches(".cluster.local");
    let (name, namespace) = host.strip_suffix(".svc")?.split_once('.')?;
    let default_port = if url.scheme_str()? == "https" { 443 } else { 80 };
    Some(Route::Service(
        ObjectKey::new(namespace, name),
        url.port_u16().unwrap_or(default_port),
    ))
}
