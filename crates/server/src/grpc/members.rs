//! The service `skep.v1.Members`.

use std::sync::Arc;

use skep_grpc::members_server::Members;
use skep_proto::{
    LeaveRequest, LeaveResponse, ListMembersRequest, ListMembersResponse, MemberRequest, SaveSnapshotRequest,
    SnapshotChunk,
};
use skep_trust::Identity;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use crate::{
    failure::Failure,
    members::{backup, failure, leave, list, may_vote, named},
    membership::Membership,
};

/// `skep.v1.Members`.
#[derive(Clone)]
pub(crate) struct MembersService(pub Arc<Membership>);

#[tonic::async_trait]
impl Members for MembersService {
    type SaveSnapshotStream = ReceiverStream<Result<SnapshotChunk, Status>>;
    async fn list(&self, _: Request<ListMembersRequest>) -> Result<Response<ListMembersResponse>, Status> {
        Ok(Response::new(list(&self.0).await))
    }

    async fn promote(
        &self,
        request: Request<MemberRequest>,
    ) -> Result<Response<ListMembersResponse>, Status> {
        let member = named(&self.0.replica, &request.into_inner().member).await?;
        may_vote(&member, &self.0.replica.store.members().await)?;
        self.0
            .replica
            .store
            .promote(member.member.id)
            .await
            .map_err(failure)?;
        Ok(Response::new(list(&self.0).await))
    }

    async fn remove(&self, request: Request<MemberRequest>) -> Result<Response<ListMembersResponse>, Status> {
        let member = named(&self.0.replica, &request.into_inner().member).await?;
        leave::remove(&self.0, &member.member).await?;
        Ok(Response::new(list(&self.0).await))
    }

    async fn transfer_leader(
        &self,
        request: Request<MemberRequest>,
    ) -> Result<Response<ListMembersResponse>, Status> {
        let to = match request.into_inner().member.as_str() {
            "" => None,
            name => Some(named(&self.0.replica, name).await?.member.id),
        };
        self.0.replica.store.transfer_leader(to).await.map_err(failure)?;
        Ok(Response::new(list(&self.0).await))
    }

    async fn leave(&self, request: Request<LeaveRequest>) -> Result<Response<LeaveResponse>, Status> {
        if request.extensions().get::<Identity>().is_some() {
            // A remote client cannot know which server answers.
            let message = "a server leaves by its own machine's socket (`skep server leave`): from elsewhere, name it with \
                           `skep member remove`";
            return Err(Failure::BadRequest(message.to_owned()).into());
        }
        let aside = self.0.identity.as_ref().map(|home| home.aside());
        leave::leave(&self.0).await?;
        Ok(Response::new(LeaveResponse {
            data: aside.map_or_else(String::new, |aside| aside.display().to_string()),
        }))
    }

    async fn save_snapshot(
        &self,
        _: Request<SaveSnapshotRequest>,
    ) -> Result<Response<Self::SaveSnapshotStream>, Status> {
        // A linearizable read, whichever server answers.
        self.0.replica.read(false).await?;
        Ok(Response::new(backup::stream(&self.0.replica)))
    }
}
