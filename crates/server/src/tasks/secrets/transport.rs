//! Connects to a provider of secrets: directly, or through an agent if it runs in this cluster.

use std::sync::Arc;

use bytes::Bytes;
use http::{Request, Response, Uri};
use skep_api::{ObjectKey, validate::CONFIG_BYTES_MAX};
use skep_http::{Options, Trust};
use skep_proto::IssueTokenRequest;
use skep_server_secrets::Transport;

use crate::{
    authorize,
    outbound::{self, Route},
    streams::Streams,
};

/// The shortest lifetime that a token can have.
const TOKEN_SECONDS: i64 = 600;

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

    fn account_token(&self, account: &ObjectKey, audiences: &[String]) -> Result<String, String> {
        let request = IssueTokenRequest {
            namespace: account.namespace.clone(),
            service_account: account.name.clone(),
            audiences: audiences.to_vec(),
            expiration_seconds: TOKEN_SECONDS,
            ..IssueTokenRequest::default()
        };
        let issued = authorize::issue_token(&self.0.replica.state(), &request);
        issued
            .map(|issued| issued.token)
            .map_err(|error| tonic::Status::from(error).message().to_owned())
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
