//! Runs the registry's hub (`skep_exchange`) on this server's state, sessions and permissions.

mod backend;
mod objects;
mod replaced;

pub(crate) use self::objects::entries;

use std::sync::Arc;

use skep_access::{Caller, User};
use skep_exchange::{Cluster, Hub};
use skep_grpc::images_server::ImagesServer;
use tonic::body::Body;
use tower::util::MapRequest;

use crate::core::Core;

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
