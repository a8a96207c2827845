//! [`Hub`]: a server's part of the registry. It keeps the catalog, routes transfers and relays requests, and stores no blob.

mod catalog;
mod edit;
mod former;
mod replicate;
mod service;
mod settings;
mod survey;
mod swarm;
mod tracker;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use async_trait::async_trait;
use http::Extensions;
use skep_image_registry::Reference;
use skep_proto::{BlobReply, BlobRequest, BlobRoute, ImageEntry, LocateBlobRequest, blob_request::Operation};
use tonic::Status;

pub(crate) use self::{
    catalog::{find, unknown},
    swarm::RENEW_INTERVAL,
};
pub use self::{
    catalog::{is_kept, object_name},
    settings::Settings,
    tracker::Tracker,
};

/// Implements `skep.v1.Images`.
#[derive(Clone)]
pub struct Hub(pub Arc<dyn Backend>);

/// The engines' ids of images, by repository.
pub type RunningImages = BTreeMap<String, BTreeSet<String>>;

/// The server behind a hub.
#[async_trait]
pub trait Backend: Send + Sync {
    /// Decides on a request, or on the user of `token` if there is one. Returns the user's name.
    async fn authorize(
        &self,
        request: &Extensions,
        token: Option<&str>,
        access: Access<'_>,
    ) -> Result<String, Status>;

    /// A linearizable read of the catalog.
    async fn catalog(&self) -> Result<Vec<ImageEntry>, Status>;

    /// Atomically replaces the entries `old` by `new`. `Aborted` if an entry of any of these names has changed.
    async fn replace(&self, old: &[ImageEntry], new: &[ImageEntry]) -> Result<(), Status>;

    /// The images that pods and templates name.
    fn in_use(&self) -> BTreeSet<Reference>;

    /// The images of the running containers that name a tag.
    fn running(&self) -> RunningImages;

    /// The settings in this server's state.
    fn settings(&self) -> Settings;

    /// Returns once the settings are in this server's state.
    async fn save_settings(&self, settings: &Settings) -> Result<(), Status>;

    /// All nodes, sorted by name.
    fn members(&self) -> Vec<Member>;

    /// Sends a request to a node, through whichever server has its session.
    async fn send(&self, node: &str, request: BlobRequest) -> Result<BlobReply, Status>;

    /// Calls [`Hub::route`] on the leader; `None` if that is this server, or does not answer.
    async fn route_on_leader(&self, request: &LocateBlobRequest) -> Option<BlobRoute>;

    /// The same tracker with every call.
    fn tracker(&self) -> &Tracker;
}

/// A node of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The name of its Node object.
    pub name: String,
    /// Its zone; may be empty.
    pub zone: String,
    /// Why it cannot take part.
    pub unavailable: Option<&'static str>,
    /// Uploads go to the node with the lowest rank.
    pub upload_rank: u8,
}

/// The permission that a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access<'a> {
    /// Read the catalog and the settings. Nodes may.
    List,
    /// Read blobs. Nodes may.
    Read,
    /// Upload, name and distribute images.
    Push,
    /// Pin and unpin.
    Pin,
    /// Remove and prune.
    Remove,
    /// Change the settings.
    Configure,
    /// Speak for this node.
    Node(&'a str),
}

impl Access<'_> {
    /// `None` for the requests that only servers send.
    pub(crate) fn of(request: &BlobRequest) -> Option<Self> {
        use Operation::{Collect, Diff, Hold, Introduce, Read, Stat, Verify, Write};
        match request.operation.as_ref()? {
            Stat(_) | Introduce(_) | Read(_) | Diff(_) | Verify(_) => Some(Self::Read),
            Write(_) => Some(Self::Push),
            Hold(_) | Collect(_) => None,
        }
    }
}
