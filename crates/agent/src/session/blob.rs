//! Answers one request of the registry that a server relays.

use prost::Message;
use skep_proto::{BlobRequest, tunnel_down::Message as Down, tunnel_up::Message as Up};

use super::tunnel::Tunnel;
use crate::streams::Refusal;

pub(super) async fn serve(tunnel: &mut Tunnel) -> Result<(), Refusal> {
    let first = tunnel.down.message().await.ok().flatten();
    let Some(Down::Stdin(encoded)) = first.and_then(|first| first.message) else {
        return Err(Refusal::new("Unavailable", "the request did not arrive"));
    };
    let request = BlobRequest::decode(encoded.as_slice())
        .map_err(|error| Refusal::new("BadRequest", error.to_string()))?;
    let reply = Box::pin(tunnel.handles.exchange.answer(request)).await;
    tunnel.send(Up::Stdout(reply.encode_to_vec())).await;
    Ok(())
}
