//! Asks many nodes at once.

use std::time::Duration;

use futures::{StreamExt, stream};
use skep_image_registry::{Error, Reference};
use skep_proto::{BlobReply, BlobRequest, HoldImages, ImageEntry, NodeImages, blob_request::Operation};
use tokio::time::timeout;
use tonic::Status;

use super::{Hub, Member, find, unknown};
use crate::status::{parse, to_status};

const PARALLEL_NODES: usize = 64;
const IMAGES_PER_REQUEST: usize = 100;
const HOLD_TIMEOUT: Duration = Duration::from_secs(20);
const BROADCAST_TIMEOUT: Duration = Duration::from_secs(5);

impl Hub {
    pub(super) fn connected(&self) -> Vec<Member> {
        self.0
            .members()
            .into_iter()
            .filter(|member| member.unavailable.is_none())
            .collect()
    }

    /// The nodes with these names, or all for an empty list. An unknown name is an error.
    pub(super) fn select(&self, names: &[String]) -> Result<Vec<Member>, Error> {
        let mut members = self.0.members();
        members.retain(|member| names.is_empty() || names.contains(&member.name));
        match names
            .iter()
            .find(|name| members.iter().all(|member| member.name != **name))
        {
            Some(name) => Err(Error::NotFound(format!("node {name:?} not found"))),
            None => Ok(members),
        }
    }

    pub(super) async fn entries(&self, references: &[String]) -> Result<Vec<ImageEntry>, Status> {
        let catalog = self.0.catalog().await?;
        let entry = |text: &String| {
            let image: Reference = parse(text)?;
            find(&catalog, &image).cloned().ok_or_else(|| unknown(&image))
        };
        references
            .iter()
            .map(entry)
            .collect::<Result<_, _>>()
            .map_err(to_status)
    }

    /// The replies in the order of the nodes; `None` for a node that does not answer in time.
    pub(super) async fn broadcast(
        &self,
        nodes: &[Member],
        digest: &str,
        operation: Operation,
    ) -> Vec<Option<BlobReply>> {
        let request = &BlobRequest {
            digest: digest.to_owned(),
            ticket: Vec::new(),
            operation: Some(operation),
        };
        let calls: Vec<_> = nodes
            .iter()
            .map(|node| async move {
                timeout(BROADCAST_TIMEOUT, self.0.send(&node.name, request.clone()))
                    .await
                    .ok()?
                    .ok()
            })
            .collect();
        stream::iter(calls).buffered(PARALLEL_NODES).collect().await
    }

    pub(super) async fn hold_on_nodes(&self, nodes: &[Member], request: &HoldImages) -> Vec<NodeImages> {
        let calls: Vec<_> = nodes
            .iter()
            .map(|node| async move {
                match node.unavailable {
                    Some(why) => unavailable(&node.name, why),
                    None => self.hold(&node.name, request).await,
                }
            })
            .collect();
        stream::iter(calls).buffered(PARALLEL_NODES).collect().await
    }

    /// The answer has the progress of all images, or of none and a reason.
    pub(super) async fn hold(&self, node: &str, request: &HoldImages) -> NodeImages {
        let mut all = NodeImages {
            node: node.to_owned(),
            ..NodeImages::default()
        };
        for start in (0..request.images.len().max(1)).step_by(IMAGES_PER_REQUEST) {
            let images: Vec<_> = request
                .images
                .iter()
                .skip(start)
                .take(IMAGES_PER_REQUEST)
                .cloned()
                .collect();
            let count = images.len();
            let operation = Some(Operation::Hold(HoldImages { images, ..*request }));
            match timeout(
                HOLD_TIMEOUT,
                self.0.send(
                    node,
                    BlobRequest {
                        operation,
                        ..BlobRequest::default()
                    },
                ),
            )
            .await
            {
                Ok(Ok(BlobReply { held: Some(held), .. })) if held.images.len() == count => {
                    all.free_bytes = held.free_bytes;
                    all.images.extend(held.images);
                }
                Ok(Err(status)) => return unavailable(node, status.message()),
                _ => return unavailable(node, "the node does not answer"),
            }
        }
        all
    }
}

fn unavailable(node: &str, why: &str) -> NodeImages {
    NodeImages {
        node: node.to_owned(),
        unavailable: why.to_owned(),
        ..NodeImages::default()
    }
}
