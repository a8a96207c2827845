//! This server as the hub's [`Backend`].

use std::{collections::BTreeSet, sync::Arc};

use http::Extensions;
use skep_access::Attributes;
use skep_admission::older_agents::older_format;
use skep_api::{Kind, Node, NodeCondition, NodeConditionType, image::Reference, well_known};
use skep_grpc::image_peer_client::ImagePeerClient;
use skep_image_transfer::{Access, Backend, Member, RunningImages, Settings, Tracker};
use skep_pki::Identity;
use skep_proto::{BlobReply, BlobRequest, BlobRoute, ImageEntry, LocateBlobRequest, RelayBlobRequest};
use skep_state::{Change, Refusal, Verb};
use tonic::{Response, Status};

use super::{objects, replaced};
use crate::{
    authorize::{authenticate, caller, check_own_node},
    clock::now,
    failure::Failure,
    images::Images,
    stamp::stamp_new,
    streams::{self, session_holder},
};

/// The format that introduced the registry.
const FORMAT: u32 = 6;

pub(super) struct Server(pub Arc<Images>);

impl Server {
    async fn commit(&self, mut changes: Vec<Change>) -> Result<(), Status> {
        if self.0.replica.view().format() < FORMAT {
            return Err(Status::failed_precondition(
                "the cluster has no registry until all its servers are upgraded",
            ));
        }
        stamp_new(&mut changes, now());
        let outcomes = self
            .0
            .replica
            .propose("", vec![Change::new(Verb::All(changes))])
            .await?;
        match outcomes.into_iter().find_map(Result::err) {
            None => Ok(()),
            Some(race @ (Refusal::AlreadyExists { .. } | Refusal::NotFound { .. })) => {
                Err(Status::aborted(race.to_string()))
            }
            Some(refusal) => Err(Failure::from(refusal).into()),
        }
    }
}

#[tonic::async_trait]
impl Backend for Server {
    async fn authorize(
        &self,
        request: &Extensions,
        token: Option<&str>,
        access: Access<'_>,
    ) -> Result<String, Status> {
        let (caller, identity) = match token {
            Some(token) => (authenticate(&self.0.authorizer, token).await?, None),
            None => (caller(request), request.get::<Identity>()),
        };
        match (identity, access) {
            (Some(Identity::Node { .. }), Access::List | Access::Read) => {}
            (Some(Identity::Node { .. }), Access::Node(node)) => check_own_node(identity, node)?,
            _ => self.0.authorizer.authorize(&caller, &permission(access))?,
        }
        Ok(caller.user.name.clone())
    }

    async fn catalog(&self) -> Result<Vec<ImageEntry>, Status> {
        Ok(objects::entries(&self.0.replica.read(false).await?))
    }

    async fn replace(&self, old: &[ImageEntry], new: &[ImageEntry]) -> Result<(), Status> {
        let changes = objects::replace(&self.0.replica.view(), old, new)?;
        let notes = replaced::notes(&self.0.replica.view(), old, new);
        self.commit(changes).await?;
        // The push does not wait for its events.
        self.0.reports.note(notes).await;
        Ok(())
    }

    fn in_use(&self) -> BTreeSet<Reference> {
        objects::in_use(&self.0.replica.view())
    }

    fn running(&self) -> RunningImages {
        replaced::running(&self.0.replica.view())
    }

    fn settings(&self) -> Settings {
        objects::settings(&self.0.replica.view())
    }

    async fn save_settings(&self, settings: &Settings) -> Result<(), Status> {
        let change = objects::save_settings(&self.0.replica.view(), settings)?;
        self.commit(vec![change]).await
    }

    fn members(&self) -> Vec<Member> {
        let state = self.0.replica.view();
        let server = self
            .0
            .streams
            .agents
            .membership
            .identity
            .as_ref()
            .map(|home| home.member().name);
        let member = |node: &Node| {
            let name = &node.metadata.name;
            let is_old = older_format(&state, name).is_some_and(|format| format < FORMAT);
            let is_away = !node.is_ready() && !self.0.streams.agents.sessions.has(name);
            let is_full = NodeCondition::is_true(&node.status.conditions, NodeConditionType::DiskPressure);
            Member {
                name: name.clone(),
                zone: node
                    .metadata
                    .labels
                    .get(well_known::ZONE)
                    .cloned()
                    .unwrap_or_default(),
                unavailable: is_old
                    .then_some("its agent has no registry: upgrade skep there")
                    .or(is_away.then_some("the node is not ready")),
                upload_rank: 2 * u8::from(is_full || node.spec.unschedulable)
                    + u8::from(server.as_ref() != Some(name)),
            }
        };
        state.list::<Node>(None).map(member).collect()
    }

    async fn send(&self, node: &str, request: BlobRequest) -> Result<BlobReply, Status> {
        let Some(server) = session_holder(&self.0.streams.agents, &self.0.replica.view(), node).await else {
            return streams::blob_here(&self.0.streams, node, request).await;
        };
        let request = RelayBlobRequest {
            node: node.to_owned(),
            request: Some(request),
        };
        ImagePeerClient::new(server)
            .relay(request)
            .await
            .map(Response::into_inner)
    }

    async fn route_on_leader(&self, request: &LocateBlobRequest) -> Option<BlobRoute> {
        let leader = self
            .0
            .replica
            .store
            .leader()
            .filter(|_| !self.0.replica.leads())?;
        let channel = self
            .0
            .streams
            .agents
            .membership
            .peers
            .as_ref()?
            .calls(&leader.address)
            .ok()?;
        ImagePeerClient::new(channel)
            .locate(request.clone())
            .await
            .ok()
            .map(Response::into_inner)
    }

    fn tracker(&self) -> &Tracker {
        &self.0.blobs
    }
}

fn permission(access: Access<'_>) -> Attributes {
    let images = |verb| Attributes::collection(verb, Kind::Image, "");
    match access {
        Access::List => images("list"),
        Access::Read => images("get").subresource("content"),
        Access::Push => images("create"),
        Access::Pin => images("update"),
        Access::Remove => images("delete"),
        Access::Configure => Attributes::object("update", Kind::ConfigMap, &objects::settings_key()),
        // The agent of `skep up` has no certificate, and counts as an administrator.
        Access::Node(_) => Attributes::path("post", "/skep.v1.Node/Session"),
    }
}
