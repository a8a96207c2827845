//! The service `skep.v1.Members`.

use std::sync::Arc;

use skep_grpc::members_server::Members;
use skep_pki::Identity;
use skep_proto::{
    LeaveRequest, LeaveResponse, ListMembersRequest, ListMembersResponse, MemberRequest, OpenRequest,
    OpenResponse, SaveSnapshotRequest, SnapshotChunk,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use crate::{
    OpenHook,
    failure::Failure,
    members::{backup, failure, leave, list, may_vote, named, transfer_target},
    membership::Membership,
};

/// `skep.v1.Members`.
#[derive(Clone)]
pub(crate) struct MembersService {
    pub membership: Arc<Membership>,
    pub open: Option<OpenHook>,
    pub direct_routes: bool,
}

#[tonic::async_trait]
impl Members for MembersService {
    type SaveSnapshotStream = ReceiverStream<Result<SnapshotChunk, Status>>;
    async fn list(&self, _: Request<ListMembersRequest>) -> Result<Response<ListMembersResponse>, Status> {
        Ok(Response::new(list(&self.membership).await))
    }

    async fn promote(
        &self,
        request: Request<MemberRequest>,
    ) -> Result<Response<ListMembersResponse>, Status> {
        let member = named(&self.membership.replica, &request.into_inner().member).await?;
        may_vote(&member, &self.membership.replica.store.members().await)?;
        self.membership
            .replica
            .store
            .promote(member.member.id)
            .await
            .map_err(failure)?;
        Ok(Response::new(list(&self.membership).await))
    }

    async fn remove(&self, request: Request<MemberRequest>) -> Result<Response<ListMembersResponse>, Status> {
        let member = named(&self.membership.replica, &request.into_inner().member).await?;
        leave::remove(&self.membership, &member.member).await?;
        Ok(Response::new(list(&self.membership).await))
    }

    async fn transfer_leader(
        &self,
        request: Request<MemberRequest>,
    ) -> Result<Response<ListMembersResponse>, Status> {
        let to = match request.into_inner().member.as_str() {
            "" => None,
            name => Some(transfer_target(&self.membership, name).await?),
        };
        self.membership
            .replica
            .store
            .transfer_leader(to)
            .await
            .map_err(failure)?;
        Ok(Response::new(list(&self.membership).await))
    }

    async fn leave(&self, request: Request<LeaveRequest>) -> Result<Response<LeaveResponse>, Status> {
        if request.extensions().get::<Identity>().is_some() {
            // A remote client cannot know which server answers.
            let message = "a server leaves by its own machine's socket (`skep server leave`): from elsewhere, name it with \
                           `skep member remove`";
            return Err(Failure::BadRequest(message.to_owned()).into());
        }
        let aside = self.membership.identity.as_ref().map(|home| home.aside());
        leave::leave(&self.membership).await?;
        Ok(Response::new(LeaveResponse {
            data: aside.map_or_else(String::new, |aside| aside.display().to_string()),
        }))
    }

    async fn open(&self, request: Request<OpenRequest>) -> Result<Response<OpenResponse>, Status> {
        if self.membership.identity.is_none() {
            let open = self
                .open
                .as_ref()
                .ok_or_else(|| Status::unimplemented("this server cannot be opened"))?;
            (open.0)(&request.get_ref().advertise).map_err(Failure::BadRequest)?;
            return Ok(Response::new(OpenResponse {
                restarts: true,
                ..OpenResponse::default()
            }));
        }
        let settings = &self.membership.replica.settings;
        let ports = &settings.services.node_ports;
        Ok(Response::new(OpenResponse {
            restarts: false,
            pod_cidr: settings.cluster_cidr.to_string(),
            service_cidr: settings.services.cluster_ips.to_string(),
            node_ports: format!("{}-{}", ports.start(), ports.end()),
            direct_routes: self.direct_routes,
            eviction_seconds: settings.default_toleration.map(|time| time.as_secs()),
        }))
    }

    async fn save_snapshot(
        &self,
        _: Request<SaveSnapshotRequest>,
    ) -> Result<Response<Self::SaveSnapshotStream>, Status> {
        // A linearizable read, whichever server answers.
        self.membership.replica.read(false).await?;
        Ok(Response::new(backup::stream(&self.membership.replica)))
    }
}
