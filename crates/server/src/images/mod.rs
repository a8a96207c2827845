//! Runs the registry's hub (`skep_image_transfer`) on this server's state, sessions and permissions.

mod backend;
mod objects;
mod replaced;

use std::sync::Arc;

use skep_access::{Caller, User};
use skep_grpc::images_server::ImagesServer;
use skep_image_transfer::{Cluster, Hub};
use tonic::body::Body;
use tower::util::MapRequest;

pub(crate) use self::objects::entries;
use crate::{agent_registry::Reports, authorize::Authorizer, replica::Replica, streams::Streams};

/// The cluster's registry, as this server reaches it.
pub(crate) struct Images {
    pub replica: Arc<Replica>,
    pub authorizer: Arc<Authorizer>,
    pub streams: Arc<Streams>,
    pub reports: Reports,
    pub blobs: skep_image_transfer::Tracker,
}

pub(crate) fn hub(images: &Arc<Images>) -> Hub {
    Hub(Arc::new(backend::Server(Arc::clone(images))))
}

/// The registry for the server's own use, with all permissions.
pub(crate) fn cluster(images: &Arc<Images>) -> Cluster {
    Cluster::new(MapRequest::new(
        ImagesServer::new(hub(images)),
        |mut request: http::Request<Body>| {
            request
                .extensions_mut()
                .insert(Caller::new(User::master("system:registry")));
            request
        },
    ))
}
