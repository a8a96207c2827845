//! Keeps enough copies of the images that cannot be fetched again.

use std::{cmp::Reverse, collections::BTreeMap};

use futures::future::join_all;
use skep_proto::{HoldImages, ImageEntry, NodeImages};
use tonic::Status;

use super::{Hub, Member, is_kept};

impl Hub {
    /// Has further nodes fetch the pushed and pinned images that too few have. False while such transfers are needed.
    pub async fn replicate(&self) -> Result<bool, Status> {
        let members = self.connected();
        let copies = self.0.settings().copies as usize;
        let images: Vec<_> = self.0.catalog().await?.into_iter().filter(is_kept).collect();
        if images.is_empty() || members.len().min(copies) < 2 {
            return Ok(true);
        }
        let request = HoldImages {
            images,
            fetch: false,
            all_platforms: true,
        };
        let mut survey = self.hold_on_nodes(&members, &request).await;
        let mut assignments: BTreeMap<usize, Vec<ImageEntry>> = BTreeMap::new();
        for (index, image) in request.images.iter().enumerate() {
            for node in targets(&members, &survey, index, image.size, copies) {
                survey[node].free_bytes = survey[node].free_bytes.saturating_sub(image.size);
                assignments.entry(node).or_default().push(image.clone());
            }
        }
        let is_settled = assignments.is_empty() && survey.iter().all(|node| node.unavailable.is_empty());
        join_all(
            assignments
                .into_iter()
                .map(|(node, images)| self.request_copies(&members[node].name, images)),
        )
        .await;
        Ok(is_settled)
    }

    async fn request_copies(&self, node: &str, images: Vec<ImageEntry>) {
        let held = self
            .hold(
                node,
                &HoldImages {
                    images,
                    fetch: true,
                    all_platforms: true,
                },
            )
            .await;
        if let Some(failed) = held.images.iter().find(|image| !image.error.is_empty()) {
            tracing::warn!(node, error = failed.error, "cannot replicate an image");
        }
    }
}

/// The nodes for the missing copies of one image: in a zone that has it, to spare thin links, and with the least to fetch.
fn targets(members: &[Member], survey: &[NodeImages], image: usize, size: u64, copies: usize) -> Vec<usize> {
    let answered = (0..members.len()).filter(|node| !survey[*node].images.is_empty());
    let (holders, mut others): (Vec<_>, Vec<_>) =
        answered.partition(|node| survey[*node].images[image].complete);
    if holders.is_empty() || holders.len() >= copies {
        return Vec::new();
    }
    others.retain(|node| survey[*node].free_bytes / 2 >= size);
    others.sort_by_key(|&node| {
        let is_remote = holders
            .iter()
            .all(|holder| members[*holder].zone != members[node].zone);
        (
            is_remote,
            Reverse(survey[node].images[image].done_bytes),
            members[node].upload_rank,
        )
    });
    others.truncate(copies - holders.len());
    others
}
