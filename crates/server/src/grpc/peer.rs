//! The service `skep.v1.Peer`: requests of other servers besides Raft.

use std::sync::Arc;

use skep_api::ObjectKey;
use skep_grpc::peer_server::Peer;
use skep_proto::{
    CertificateInfo, CertificateRequest, DismissRequest, DismissResponse, EnterRequest, EnterResponse,
    ExecInput, ExecOutput, HeardRequest, HeardResponse, IngressTraffic, LogChunk, LogsRequest,
    NetworkApplied, ObjectRef, PingRequest, PingResponse, SharedUsage, SharedUsageResponse,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::{
    agent_registry::{self, Agents},
    grpc::raft::server_id,
    join,
    members::enter,
    membership::Membership,
    network::Network,
    peers::check_removed,
    replica::Replica,
    streams::{self, Streams},
    usage::{self, Usage},
};

/// `skep.v1.Peer`.
#[derive(Clone)]
pub(crate) struct PeerService {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub agents: Arc<Agents>,
    pub streams: Arc<Streams>,
    pub usage: Arc<Usage>,
    pub network: Arc<Network>,
}

impl PeerService {
    /// The calling server's number; removed servers are refused.
    fn caller<T>(&self, request: &Request<T>) -> Result<u64, Status> {
        let id = server_id(request).ok_or_else(|| Status::permission_denied("this is for servers"))?;
        check_removed(&self.replica.store, id)?;
        Ok(id)
    }
}

#[tonic::async_trait]
impl Peer for PeerService {
    type LogsStream = ReceiverStream<Result<LogChunk, Status>>;
    type ExecStream = ReceiverStream<Result<ExecOutput, Status>>;

    async fn enter(&self, request: Request<EnterRequest>) -> Result<Response<EnterResponse>, Status> {
        if self.caller(&request)? != request.get_ref().id {
            return Err(Status::permission_denied(
                "the member id does not match the client certificate",
            ));
        }
        let voter = enter(&self.replica, request.into_inner()).await?;
        Ok(Response::new(EnterResponse { voter }))
    }

    async fn heard(&self, request: Request<HeardRequest>) -> Result<Response<HeardResponse>, Status> {
        self.caller(&request)?;
        agent_registry::receive_heartbeats(&self.agents, request.into_inner().nodes).await?;
        Ok(Response::new(HeardResponse {}))
    }

    async fn dismiss(&self, request: Request<DismissRequest>) -> Result<Response<DismissResponse>, Status> {
        let caller = self.caller(&request)?;
        let DismissRequest { id, lineage } = request.into_inner();
        let store = &self.replica.store;
        // Older servers do not send their cluster's lineage.
        let ours = lineage.is_empty() || lineage == store.lineage();
        if id == store.server_id()
            && ours
            && let Some(peers) = &self.membership.peers
        {
            tracing::info!(
                server = caller,
                "a peer reports this server as removed: asking the others"
            );
            peers.removal_hints.raise();
        }
        Ok(Response::new(DismissResponse {}))
    }

    async fn certificate(
        &self,
        request: Request<CertificateRequest>,
    ) -> Result<Response<CertificateInfo>, Status> {
        self.caller(&request)?;
        let identity = self.membership.identity.as_ref();
        if identity.is_some_and(|identity| identity.has_sent(&request)) {
            return Err(Status::not_found("the address leads to the asking server itself"));
        }
        let id = self.replica.store.server_id();
        if request.into_inner().id != id {
            return Err(Status::not_found(format!("server {id} answers in its place")));
        }
        let own = join::own_certificate(&self.membership);
        own.map(Response::new)
            .ok_or_else(|| Status::unavailable("it has no certificate yet"))
    }

    async fn network_reached(
        &self,
        request: Request<NetworkApplied>,
    ) -> Result<Response<NetworkApplied>, Status> {
        self.caller(&request)?;
        let wanted = request.into_inner().revision;
        let revision = self.network.progress.reached_here(wanted).await;
        Ok(Response::new(NetworkApplied { revision }))
    }

    async fn ingress_requests(
        &self,
        request: Request<ObjectRef>,
    ) -> Result<Response<IngressTraffic>, Status> {
        self.caller(&request)?;
        let ObjectRef { namespace, name, .. } = request.into_inner();
        let ingress = ObjectKey::new(namespace, name);
        Ok(Response::new(self.network.requests.of(&ingress)))
    }

    async fn share_usage(
        &self,
        request: Request<SharedUsage>,
    ) -> Result<Response<SharedUsageResponse>, Status> {
        self.caller(&request)?;
        usage::take_shared(&self.usage, request.into_inner());
        Ok(Response::new(SharedUsageResponse {}))
    }

    async fn ping(&self, request: Request<PingRequest>) -> Result<Response<PingResponse>, Status> {
        self.caller(&request)?;
        streams::ping_here(&self.streams, request.get_ref())
            .await
            .map(Response::new)
    }

    async fn logs(&self, request: Request<LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        self.caller(&request)?;
        let chunks = streams::logs_here(&self.streams, request.into_inner()).await?;
        Ok(Response::new(chunks))
    }

    async fn exec(
        &self,
        request: Request<Streaming<ExecInput>>,
    ) -> Result<Response<Self::ExecStream>, Status> {
        self.caller(&request)?;
        let outputs = streams::exec_here(&self.streams, Box::pin(request.into_inner())).await?;
        Ok(Response::new(outputs))
    }
}
