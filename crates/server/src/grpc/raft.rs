//! The service `skep.v1.Raft`: receives the store's messages from other servers.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, stream::BoxStream};
use skep_grpc::raft_server::Raft;
use skep_pki::Identity;
use skep_proto::PeerMessage;
use tokio::time::sleep;
use tonic::{Request, Response, Status, Streaming};

use crate::{peers::check_removed, replica::Replica};

/// The most messages of a stream that are processed concurrently.
const ANSWERED_AT_ONCE: usize = 256;

/// The longest duration of a stream; a new one verifies the certificate again.
const LASTS: Duration = Duration::from_secs(60 * 60);

/// `skep.v1.Raft`.
#[derive(Clone)]
pub(crate) struct RaftService(pub Arc<Replica>);

#[tonic::async_trait]
impl Raft for RaftService {
    type ConverseStream = BoxStream<'static, Result<PeerMessage, Status>>;

    async fn call(&self, request: Request<PeerMessage>) -> Result<Response<PeerMessage>, Status> {
        let caller = server_id(&request);
        self.answer(caller, request.into_inner()).await.map(Response::new)
    }

    async fn converse(
        &self,
        request: Request<Streaming<PeerMessage>>,
    ) -> Result<Response<Self::ConverseStream>, Status> {
        let service = self.clone();
        let caller = server_id(&request);
        let over = self.0.shutdown.clone().cancelled_owned();
        let answers = request
            .into_inner()
            .map(move |message| {
                let service = service.clone();
                async move { service.answer(caller, message?).await }
            })
            .buffer_unordered(ANSWERED_AT_ONCE)
            .take_until(over)
            .take_until(sleep(LASTS));
        Ok(Response::new(answers.boxed()))
    }
}

impl RaftService {
    /// Answers a message; `caller` is the server number in the client's certificate.
    async fn answer(&self, caller: Option<u64>, message: PeerMessage) -> Result<PeerMessage, Status> {
        if caller != Some(message.from) {
            return Err(Status::permission_denied(
                "a server speaks for itself only: the certificate is of another one",
            ));
        }
        let store = &self.0.store;
        // Checked for each message: the stream may be older than the removal.
        check_removed(store, message.from)?;
        if message.to != store.server_id() {
            // A machine that was reinstalled answers at the address of the server that it was.
            return Err(Status::not_found(format!("this is server {}", store.server_id())));
        }
        let payload = store.serve(message.from, message.payload.into()).await.into();
        Ok(PeerMessage {
            from: store.server_id(),
            to: message.from,
            payload,
            call: message.call,
        })
    }
}

/// The calling server's number, from its certificate.
pub(super) fn server_id<T>(request: &Request<T>) -> Option<u64> {
    match request.extensions().get::<Identity>() {
        Some(Identity::Server { id, .. }) => Some(*id),
        _ => None,
    }
}
