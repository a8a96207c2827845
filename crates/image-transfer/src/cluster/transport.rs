//! Erases the type of a gRPC channel: the CLI, agents and servers each have their own.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use futures::{FutureExt, future::BoxFuture};
use http::{Request, Response};
use tonic::{Status, body::Body, codegen::StdError};
use tower::{Service, ServiceExt};

type Call = BoxFuture<'static, Result<Response<Body>, Status>>;

#[derive(Clone)]
pub(crate) struct Transport(Arc<dyn Fn(Request<Body>) -> Call + Send + Sync>);

impl Transport {
    pub(super) fn new<S, B>(channel: S) -> Self
    where
        S: Service<Request<Body>, Response = Response<B>> + Clone + Send + Sync + 'static,
        S::Future: Send,
        S::Error: Into<StdError>,
        B: tonic::codegen::Body<Data = bytes::Bytes> + Send + 'static,
        B::Error: Into<StdError>,
    {
        let erase = |result: Result<Response<B>, S::Error>| match result {
            Ok(response) => Ok(response.map(Body::new)),
            Err(error) => Err(Status::from_error(error.into())),
        };
        Self(Arc::new(move |request| {
            channel.clone().oneshot(request).map(erase).boxed()
        }))
    }
}

impl Service<Request<Body>> for Transport {
    type Response = Response<Body>;
    type Error = Status;
    type Future = Call;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Call {
        self.0(request)
    }
}
