//! The service `skep.v1.ImagePeer`: requests of other servers for blobs.

use std::sync::Arc;

use skep_grpc::image_peer_server::ImagePeer;
use skep_proto::{BlobReply, BlobRoute, LocateBlobRequest, RelayBlobRequest};
use tonic::{Request, Response, Status};

use crate::{
    images::{Images, hub},
    streams,
};

pub(crate) struct ImagePeerService(pub Arc<Images>);

#[tonic::async_trait]
impl ImagePeer for ImagePeerService {
    async fn locate(&self, request: Request<LocateBlobRequest>) -> Result<Response<BlobRoute>, Status> {
        hub(&self.0).route(request.get_ref()).await.map(Response::new)
    }

    async fn relay(&self, request: Request<RelayBlobRequest>) -> Result<Response<BlobReply>, Status> {
        let RelayBlobRequest { node, request } = request.into_inner();
        streams::blob_here(&self.0.streams, &node, request.unwrap_or_default())
            .await
            .map(Response::new)
    }
}
