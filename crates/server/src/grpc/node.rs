//! The service `skep.v1.Node`: the sessions and tunnels of agents.

use std::sync::Arc;

use skep_grpc::node_server;
use skep_pki::Certificate;
use skep_proto::{
    AgentMessage, ApiChunk, ServerMessage, ShipLogsRequest, ShipLogsResponse, TunnelDown, TunnelUp, tunnel_up,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::RpcResult;
use crate::{
    agent_sessions::{self, Sessions},
    authorize::check_own_node,
    failure::Failure,
    grpc::{self, Tunneled},
    streams::{
        Streams,
        tunnels::{TUNNEL_MESSAGES, Tunnel},
    },
    telemetry::Telemetry,
};

/// `skep.v1.Node`.
#[derive(Clone)]
pub(crate) struct NodeService {
    pub sessions: Arc<Sessions>,
    pub streams: Arc<Streams>,
    pub tunneled: Arc<Tunneled>,
    pub telemetry: Arc<Telemetry>,
}

#[tonic::async_trait]
impl node_server::Node for NodeService {
    type SessionStream = ReceiverStream<Result<ServerMessage, Status>>;
    type TunnelStream = ReceiverStream<Result<TunnelDown, Status>>;

    type ApiConnectionStream = grpc::Chunks;

    async fn api_connection(
        &self,
        request: Request<Streaming<ApiChunk>>,
    ) -> RpcResult<Self::ApiConnectionStream> {
        grpc::connection(
            &self.tunneled,
            &self.sessions.replica.shutdown,
            request.into_inner(),
        )
        .await
        .map(Response::new)
    }

    async fn session(&self, request: Request<Streaming<AgentMessage>>) -> RpcResult<Self::SessionStream> {
        let caller = request.extensions().get::<Arc<Certificate>>().cloned();
        agent_sessions::converse(self.sessions.clone(), caller, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn ship_logs(&self, request: Request<ShipLogsRequest>) -> RpcResult<ShipLogsResponse> {
        let caller = request.extensions().get::<Arc<Certificate>>();
        check_own_node(
            caller.and_then(|caller| caller.identity.as_ref()),
            &request.get_ref().node_name,
        )?;
        self.telemetry.ship(request.get_ref()).await?;
        Ok(Response::new(ShipLogsResponse {}))
    }

    async fn tunnel(&self, request: Request<Streaming<TunnelUp>>) -> RpcResult<Self::TunnelStream> {
        let mut up = request.into_inner();
        let first = up.message().await?.and_then(|message| message.message);
        let Some(tunnel_up::Message::Accept(id)) = first else {
            return Err(Failure::BadRequest("the first message must be accept".to_owned()).into());
        };
        let (down, messages) = mpsc::channel(TUNNEL_MESSAGES);
        self.streams
            .tunnels
            .open(&id, Tunnel { up, down })
            .map_err(|status| *status)?;
        Ok(Response::new(ReceiverStream::new(messages)))
    }
}
