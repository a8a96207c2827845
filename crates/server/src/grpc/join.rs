//! The service `skep.v1.Join`: admits machines and renews their certificates.

use std::sync::Arc;

use skep_grpc::join_server::Join;
use skep_pki::{Certificate, Identity};
use skep_proto::{
    ClockRequest, ClockResponse, JoinRequest, JoinResponse, RejoinRequest, RenewRequest, RenewResponse,
};
use tonic::{Request, Response, Status};

use crate::{
    clock::now,
    join::{
        denied,
        machines::{join, proven, renew},
    },
    membership::Membership,
};

/// `skep.v1.Join`.
#[derive(Clone)]
pub(crate) struct JoinService(pub Arc<Membership>);

#[tonic::async_trait]
impl Join for JoinService {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        join(&self.0, request.into_inner()).await.map(Response::new)
    }

    async fn renew(&self, request: Request<RenewRequest>) -> Result<Response<RenewResponse>, Status> {
        let shown = request.extensions().get::<Arc<Certificate>>().cloned();
        let identity = request.extensions().get::<Identity>().cloned();
        let identity = identity.ok_or_else(|| denied("only machines with a certificate can renew it"))?;
        let request = request.into_inner();
        let address = request.address;
        renew(&self.0, &identity, shown.as_deref(), &request.csr_pem, &address)
            .await
            .map(Response::new)
    }

    async fn clock(&self, _: Request<ClockRequest>) -> Result<Response<ClockResponse>, Status> {
        let time_millis = now().as_millis();
        Ok(Response::new(ClockResponse { time_millis }))
    }

    async fn rejoin(&self, request: Request<RejoinRequest>) -> Result<Response<RenewResponse>, Status> {
        let request = request.into_inner();
        let (identity, expired) = proven(&self.0.replica, &request).await?;
        tracing::info!(%identity, "renews an expired certificate");
        renew(&self.0, &identity, Some(&expired), &request.csr_pem, "")
            .await
            .map(Response::new)
    }
}
