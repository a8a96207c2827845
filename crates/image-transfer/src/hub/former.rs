//! Finds the former images of moved tags that containers still run. No pod names such an image: a container's status has only
//! the engine's id, which is the digest of a config in the classic store, and of a manifest in containerd's.

use std::{collections::BTreeSet, slice};

use skep_image_registry::{Manifest, Reference};
use skep_proto::{ImageEntry, ImagesDone, ReadBlob, blob_request::Operation};

use super::{Hub, RunningImages, is_kept};

/// The former images that containers run, or may run.
pub(super) struct FormerImages {
    running: RunningImages,
    /// The names of those that were checked, and that no container runs.
    idle: BTreeSet<Reference>,
}

impl FormerImages {
    /// Includes the images whose manifests could not be read, and those whose tag has moved since the check.
    pub(super) fn in_use(&self, catalog: &[ImageEntry]) -> Vec<Reference> {
        let names = catalog.iter().filter_map(|entry| candidate(entry, &self.running));
        names
            .map(|(name, _)| name)
            .filter(|name| !self.idle.contains(name))
            .collect()
    }
}

impl Hub {
    /// Compares the entries with the running containers; reads manifests from nodes.
    pub(super) async fn former_images(&self, catalog: &[ImageEntry]) -> FormerImages {
        let running = self.0.running();
        let mut idle = BTreeSet::new();
        for entry in catalog {
            if let Some((name, ids)) = candidate(entry, &running)
                && self.has_any_id(entry, ids).await == Some(false)
            {
                idle.insert(name);
            }
        }
        FormerImages { running, idle }
    }

    /// `None` if a manifest cannot be read.
    async fn has_any_id(&self, entry: &ImageEntry, ids: &BTreeSet<String>) -> Option<bool> {
        let digests: BTreeSet<&String> = entry.manifests.iter().chain([&entry.digest]).collect();
        for digest in digests {
            if ids.contains(digest) {
                return Some(true);
            }
            let config = self.read_manifest(digest).await?.config;
            if config.is_some_and(|config| ids.contains(&config.digest.to_string())) {
                return Some(true);
            }
        }
        Some(false)
    }

    /// From the first connected node that has it intact.
    async fn read_manifest(&self, digest: &str) -> Option<Manifest> {
        let nodes = self.connected();
        let stats = self
            .broadcast(&nodes, digest, Operation::Stat(ImagesDone {}))
            .await;
        for (node, stat) in nodes.iter().zip(stats) {
            let Some(stat) = stat.filter(|stat| stat.complete) else {
                continue;
            };
            let read = Operation::Read(ReadBlob {
                length: stat.size.try_into().unwrap_or(u32::MAX),
                ..ReadBlob::default()
            });
            if let Some(Some(reply)) = self.broadcast(slice::from_ref(node), digest, read).await.pop()
                && let Ok(manifest) = Manifest::parse(reply.data)
                && manifest.digest.to_string() == digest
            {
                return Some(manifest);
            }
        }
        None
    }
}

/// For a pushed image that is named by its digest: that name, and the ids that run under the tags of its repository.
fn candidate<'a>(
    entry: &ImageEntry,
    running: &'a RunningImages,
) -> Option<(Reference, &'a BTreeSet<String>)> {
    let name: Reference = entry.reference.parse().ok()?;
    let ids = running.get(name.repository())?;
    (is_kept(entry) && name.digest().is_some()).then_some((name, ids))
}
