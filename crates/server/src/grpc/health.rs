//! The service `grpc.health.v1.Health`: a server serves while it reaches a quorum, as for `/readyz`.

use std::sync::Arc;

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use skep_proto::PUBLIC_SERVICES;
use tonic::{Request, Response, Status};
use tonic_health::pb::{
    HealthCheckRequest, HealthCheckResponse, health_check_response::ServingStatus, health_server::Health,
};

use super::RpcResult;
use crate::read::Reader;

/// `grpc.health.v1.Health`.
pub(crate) struct HealthService(pub Arc<Reader>);

#[tonic::async_trait]
impl Health for HealthService {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(&self, request: Request<HealthCheckRequest>) -> RpcResult<HealthCheckResponse> {
        if !is_known(&request.get_ref().service) {
            return Err(Status::not_found(
                "service: leave it empty, or name skep.v1.Cluster",
            ));
        }
        Ok(Response::new(response(
            self.0.quorum.is_reached(&self.0.replica).await,
        )))
    }

    async fn watch(&self, request: Request<HealthCheckRequest>) -> RpcResult<Self::WatchStream> {
        let reader = self.0.clone();
        let shutdown = reader.replica.shutdown.clone().cancelled_owned();
        let statuses = if is_known(&request.get_ref().service) {
            let changes = stream::unfold((reader, None), |(reader, last)| async move {
                let is_serving = match last {
                    None => reader.quorum.is_reached(&reader.replica).await,
                    Some(last) => {
                        reader.quorum.changed(&reader.replica, last).await;
                        !last
                    }
                };
                Some((Ok(response(is_serving)), (reader, Some(is_serving))))
            });
            changes.boxed()
        } else {
            // The protocol keeps such a call open.
            let status = ServingStatus::ServiceUnknown.into();
            stream::iter([Ok(HealthCheckResponse { status })])
                .chain(stream::pending())
                .boxed()
        };
        let end = Err(Status::unavailable("the server is shutting down"));
        Ok(Response::new(
            statuses.take_until(shutdown).chain(stream::iter([end])).boxed(),
        ))
    }
}

/// The empty name stands for the whole server.
fn is_known(service: &str) -> bool {
    matches!(service, "" | "skep.v1.Node") || PUBLIC_SERVICES.contains(&service)
}

fn response(is_serving: bool) -> HealthCheckResponse {
    let status = if is_serving {
        ServingStatus::Serving
    } else {
        ServingStatus::NotServing
    };
    HealthCheckResponse {
        status: status.into(),
    }
}
