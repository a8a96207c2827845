//! Server reflection, in both of its versions. It lists the public services, and describes all.

use std::{
    convert::Infallible,
    sync::{Arc, LazyLock},
    task::{Context, Poll},
};

use skep_proto::{FILE_DESCRIPTOR_SET, PUBLIC_SERVICES};
use tonic::{codec::CompressionEncoding::Gzip, server::NamedService, service::Routes};
use tonic_reflection::server::Builder;
use tower::Service;

const COMPILED_IN: &str = "the descriptors are those that were compiled in";

/// Adds both versions; Python's client knows only the older one.
pub(crate) fn with_reflection(routes: Routes) -> Routes {
    routes
        .add_service(Lazy::new(|| {
            builder().build_v1().expect(COMPILED_IN).accept_compressed(Gzip)
        }))
        .add_service(Lazy::new(|| {
            builder()
                .build_v1alpha()
                .expect(COMPILED_IN)
                .accept_compressed(Gzip)
        }))
}

fn builder() -> Builder<'static> {
    let builder = Builder::configure()
        .register_encoded_file_descriptor_set(FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
    let listed = PUBLIC_SERVICES
        .into_iter()
        .chain([tonic_health::pb::health_server::SERVICE_NAME]);
    listed.fold(builder, Builder::with_service_name)
}

/// A service that is built at its first call, as most servers never need their index of descriptors.
#[derive(Clone)]
struct Lazy<S>(Arc<LazyLock<S>>);

impl<S> Lazy<S> {
    fn new(build: fn() -> S) -> Self {
        Self(Arc::new(LazyLock::new(build)))
    }
}

impl<S: NamedService> NamedService for Lazy<S> {
    const NAME: &'static str = S::NAME;
}

impl<R, S: Service<R, Error = Infallible> + Clone> Service<R> for Lazy<S> {
    type Response = S::Response;
    type Error = Infallible;
    type Future = S::Future;

    /// tonic's services are always ready.
    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: R) -> S::Future {
        S::clone(&self.0).call(request)
    }
}
