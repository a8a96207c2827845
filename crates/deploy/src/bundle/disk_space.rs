//! Estimates whether the nodes' disks have room for a bundle's images.

use anyhow::ensure;
use skep_client::format::{section, size};
use skep_image_registry::Plan;
use skep_proto::{ImageProgress, NodeImages};

use super::{Transfer, images::Images};

/// A node keeps the compressed layers, and its engine unpacks them to about three times their size.
const UNPACKED_FACTOR: u64 = 4;

pub(super) struct DiskSpace(Vec<Disk>);

struct Disk {
    node: String,
    /// `None` if the node does not answer.
    free_bytes: Option<u64>,
    /// Compressed.
    needed_bytes: u64,
}

impl DiskSpace {
    /// No names mean all nodes.
    pub(super) async fn survey(
        transfer: &Transfer<'_>,
        images: &Images,
        nodes: &[String],
    ) -> anyhow::Result<Self> {
        if transfer.bundle.contents().images.is_empty() {
            return Ok(Self(Vec::new()));
        }
        let present = images.present();
        let names: Vec<_> = present.iter().map(|plan| plan.image.clone()).collect();
        let lacking = |(held, plan): (&ImageProgress, &&Plan)| {
            if held.complete {
                0
            } else {
                plan.size().saturating_sub(held.done_bytes)
            }
        };
        let disk = |node: NodeImages| Disk {
            free_bytes: node.unavailable.is_empty().then_some(node.free_bytes),
            needed_bytes: images.upload_bytes() + node.images.iter().zip(&present).map(lacking).sum::<u64>(),
            node: node.node,
        };
        Ok(Self(
            transfer
                .cluster
                .survey(&names, nodes)
                .await?
                .into_iter()
                .map(disk)
                .collect(),
        ))
    }

    pub(super) fn text(&self) -> String {
        let row = |disk: &Disk| {
            let verdict = match disk.free_bytes {
                None => "unknown: the node does not answer",
                Some(_) if disk.is_full() => "no",
                Some(free) if free / UNPACKED_FACTOR < disk.needed_bytes => {
                    "tight, once the images are unpacked"
                }
                Some(_) => "yes",
            };
            [
                disk.node.clone(),
                size(disk.needed_bytes),
                disk.free_bytes.map_or("?".to_owned(), size),
                verdict.to_owned(),
            ]
        };
        section(["NODE", "NEEDS", "FREE", "ROOM"], self.0.iter().map(row))
    }

    pub(super) fn check(&self) -> anyhow::Result<()> {
        let full: Vec<&str> = self
            .0
            .iter()
            .filter(|disk| disk.is_full())
            .map(|disk| disk.node.as_str())
            .collect();
        ensure!(
            full.is_empty(),
            "no room for the images on {}: free some with `skep image prune`, or choose other nodes with --node",
            full.join(", ")
        );
        Ok(())
    }
}

impl Disk {
    fn is_full(&self) -> bool {
        self.free_bytes.is_some_and(|free| free < self.needed_bytes)
    }
}
