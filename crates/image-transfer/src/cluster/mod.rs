//! [`Cluster`]: the client of `skep.v1.Images`.

mod content;
mod distribute;
mod missing;
mod transport;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_grpc::images_client::ImagesClient;
use skep_image_registry::{Digest, Reference, Result};
use skep_proto::{
    BlobReply, BlobRequest, BlobRoute, ImageEntry, ImageList, ImageSettings, ListImagesRequest,
    LocateBlobRequest, NodeImages, PinImageRequest, RegisterImageRequest, RelayBlobRequest,
    RemoveImagesRequest, SurveyImagesRequest,
};
use tonic::{body::Body, codegen::StdError};
use tower::Service;

use self::transport::Transport;
use crate::{hub::find, status::await_response};

const MESSAGE_BYTES_MAX: usize = 64 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The cluster's registry through one server, as a source and a sink. Clones share the connection.
#[derive(Clone)]
pub struct Cluster {
    transport: Transport,
    origin: String,
    upload_node: Arc<Mutex<Option<String>>>,
}

/// The catalog's answer for a name.
#[derive(Clone, Debug, Default)]
pub struct Resolved {
    /// The pushed or pinned image with this name. For the digest of one platform, the entry of its index.
    pub entry: Option<ImageEntry>,
    /// No registry outside the cluster may be contacted.
    pub offline: bool,
}

impl Cluster {
    /// Takes an authenticated gRPC channel.
    pub fn new<S, B>(channel: S) -> Self
    where
        S: Service<http::Request<Body>, Response = http::Response<B>> + Clone + Send + Sync + 'static,
        S::Future: Send,
        S::Error: Into<StdError>,
        B: tonic::codegen::Body<Data = bytes::Bytes> + Send + 'static,
        B::Error: Into<StdError>,
    {
        Self {
            transport: Transport::new(channel),
            origin: String::new(),
            upload_node: Arc::default(),
        }
    }

    /// Sets the origin that the catalog shows for pushed images, such as `bundle shop`.
    #[must_use]
    pub fn with_origin(self, origin: impl Into<String>) -> Self {
        Self {
            origin: origin.into(),
            ..self
        }
    }

    /// The whole catalog, sorted by name.
    pub async fn list(&self) -> Result<Vec<ImageEntry>> {
        Ok(self.repository("").await?.images)
    }

    /// Looks a name up among the pushed and pinned images.
    pub async fn resolve(&self, image: &Reference) -> Result<Resolved> {
        let ImageList { mut images, offline } = self.repository(image.repository()).await?;
        images.retain(crate::hub::is_kept);
        Ok(Resolved {
            entry: find(&images, image).cloned(),
            offline,
        })
    }

    /// Removes names with their signatures, and has the nodes collect the blobs.
    pub async fn remove(&self, request: RemoveImagesRequest) -> Result<Vec<ImageEntry>> {
        Ok(await_response(self.client().remove(request)).await?.images)
    }

    /// Pins or unpins an image with its signatures.
    pub async fn pin(&self, image: &Reference, pinned: bool) -> Result<()> {
        await_response(self.client().pin(PinImageRequest {
            reference: image.to_string(),
            pinned,
        }))
        .await
        .map(drop)
    }

    /// Changes the settings that are set, and returns all.
    pub async fn configure(&self, changes: ImageSettings) -> Result<ImageSettings> {
        await_response(self.client().configure(changes)).await
    }

    /// The free space of nodes (of all, if none is named), and how much of these images they have.
    pub async fn survey(&self, images: &[Reference], nodes: &[String]) -> Result<Vec<NodeImages>> {
        self.query_nodes(images, nodes, false).await
    }

    /// As [`Cluster::survey`]; the nodes also fetch the rest, in the background.
    pub async fn prefetch(&self, images: &[Reference], nodes: &[String]) -> Result<Vec<NodeImages>> {
        self.query_nodes(images, nodes, true).await
    }

    async fn query_nodes(
        &self,
        images: &[Reference],
        nodes: &[String],
        fetch: bool,
    ) -> Result<Vec<NodeImages>> {
        let references = images.iter().map(Reference::to_string).collect();
        Ok(await_response(self.client().survey(SurveyImagesRequest {
            references,
            nodes: nodes.to_vec(),
            fetch,
        }))
        .await?
        .nodes)
    }

    pub(crate) async fn repository(&self, repository: &str) -> Result<ImageList> {
        await_response(self.client().list(ListImagesRequest {
            repository: repository.to_owned(),
        }))
        .await
    }

    pub(crate) async fn register(
        &self,
        name: &Reference,
        digest: Digest,
        node: &str,
        token: &str,
    ) -> Result<()> {
        let request = RegisterImageRequest {
            reference: name.to_string(),
            digest: digest.to_string(),
            node: node.to_owned(),
            origin: self.origin.clone(),
            token: token.to_owned(),
        };
        while !await_response(self.client().register(request.clone()))
            .await?
            .complete
        {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    pub(crate) async fn locate(&self, request: LocateBlobRequest) -> Result<BlobRoute> {
        await_response(self.client().locate(request)).await
    }

    pub(crate) async fn relay(&self, node: &str, request: BlobRequest) -> Result<BlobReply> {
        await_response(self.client().relay(RelayBlobRequest {
            node: node.to_owned(),
            request: Some(request),
        }))
        .await
    }

    pub(crate) fn client(&self) -> ImagesClient<Transport> {
        ImagesClient::new(self.transport.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }
}
