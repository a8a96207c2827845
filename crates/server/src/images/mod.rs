//! Runs the registry's hub (`skep_exchange`) on this server's state, sessions and permissions.

mod backend;
mod objects;
mod replaced;

use std::{sync::Arc, time::Duration};

use skep_access::{Caller, User};
use skep_api::Kind;
use skep_exchange::{Cluster, Hub};
use skep_grpc::{image_peer_server::ImagePeer, images_server::ImagesServer};
use skep_proto::{BlobReply, BlobRoute, LocateBlobRequest, RelayBlobRequest};
use tokio::time::{sleep, timeout};
use tonic::{Request, Response, Status, body::Body};
use tower::util::MapRequest;

use crate::{core::Core, streams};

const DEBOUNCE: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(15);

/// Copies can also vanish without a change of the state, as with a damaged disk.
const RECOUNT_INTERVAL: Duration = Duration::from_secs(3600);

pub(crate) struct ImagePeerService(pub Arc<Core>);

pub(crate) fn hub(core: &Arc<Core>) -> Hub {
    Hub(Arc::new(backend::Server(Arc::clone(core))))
}

/// The registry for the server's own use, with all permissions.
pub(crate) fn cluster(core: &Arc<Core>) -> Cluster {
    Cluster::new(MapRequest::new(
        ImagesServer::new(hub(core)),
        |mut request: http::Request<Body>| {
            request
                .extensions_mut()
                .insert(Caller::new(User::master("system:registry")));
            request
        },
    ))
}

/// On the leader, counts the copies of images when the catalog, the nodes or the settings change.
pub(crate) async fn keep_copies(core: Arc<Core>) {
    core.shutdown.run_until_cancelled(count_copies(&core)).await;
}

async fn count_copies(core: &Arc<Core>) {
    let (hub, mut revisions, mut leadership) = (hub(core), core.revisions(), core.store.leadership());
    let inputs = || {
        let state = core.view();
        (core.leads() && state.count(Kind::Image) > 0)
            .then(|| (objects::entries(&state), hub.0.members(), hub.0.settings()))
    };
    loop {
        let seen = inputs();
        let is_settled = seen.is_none() || Box::pin(hub.replicate()).await.unwrap_or(false);
        let changed = async {
            while inputs() == seen {
                tokio::select! {
                    biased;
                    _ = revisions.changed() => {}
                    _ = leadership.changed() => {}
                }
                sleep(DEBOUNCE).await;
            }
        };
        let _ = timeout(
            if is_settled {
                RECOUNT_INTERVAL
            } else {
                RETRY_INTERVAL
            },
            changed,
        )
        .await;
    }
}

#[tonic::async_trait]
impl ImagePeer for ImagePeerService {
    async fn locate(&self, request: Request<LocateBlobRequest>) -> Result<Response<BlobRoute>, Status> {
        hub(&self.0).route(request.get_ref()).await.map(Response::new)
    }

    async fn relay(&self, request: Request<RelayBlobRequest>) -> Result<Response<BlobReply>, Status> {
        let RelayBlobRequest { node, request } = request.into_inner();
        streams::blob_here(&self.0, &node, request.unwrap_or_default())
            .await
            .map(Response::new)
    }
}
