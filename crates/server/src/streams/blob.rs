//! One request of the registry to a node, and its reply.

use std::sync::Arc;

use prost::Message;
use skep_proto::{
    BlobReply, BlobRequest, ImagesDone, TunnelDown, open_tunnel::Purpose, tunnel_down::Message as Down,
    tunnel_up::Message as Up,
};
use tonic::Status;

use super::{Target, failed, open_tunnel};
use crate::streams::{Streams, tunnels::Tunnel};

/// Asks an agent with a session on this server.
pub(crate) async fn blob_here(
    streams: &Arc<Streams>,
    node: &str,
    request: BlobRequest,
) -> Result<BlobReply, Status> {
    let target = Target {
        node: node.to_owned(),
        ..Target::default()
    };
    let Tunnel { mut up, down } = open_tunnel(streams, &target, Purpose::Blob(ImagesDone {})).await?;
    let broken = || Status::unavailable(format!("the agent of node {node:?} broke off"));
    let message = Some(Down::Stdin(request.encode_to_vec()));
    down.send(Ok(TunnelDown { message }))
        .await
        .map_err(|_| broken())?;
    let reply = up.message().await.map_err(|_| broken())?;
    // Waits for the end of the stream: HTTP/2 closes connections with too many resets.
    drop(up.message().await);
    match reply.and_then(|reply| reply.message) {
        Some(Up::Stdout(encoded)) => BlobReply::decode(encoded.as_slice()).map_err(|_| broken()),
        Some(Up::Error(error)) => Err(failed(error)),
        _ => Err(broken()),
    }
}
