//! The service `skep.v1.Notifications`.

use std::sync::Arc;

use skep_grpc::notifications_server::Notifications;
use skep_proto::{TestReceiverRequest, TestReceiverResponse};
use tonic::{Request, Response};

use super::RpcResult;
use crate::verdict::{Judge, send_test};

/// `skep.v1.Notifications`.
#[derive(Clone)]
pub(crate) struct NotificationsService(pub Arc<Judge>);

#[tonic::async_trait]
impl Notifications for NotificationsService {
    async fn test(&self, request: Request<TestReceiverRequest>) -> RpcResult<TestReceiverResponse> {
        send_test(&self.0, &request.get_ref().name).await?;
        Ok(Response::new(TestReceiverResponse {}))
    }
}
