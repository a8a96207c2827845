//! Reports how much of an image the node has, and fetches the rest in the background.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, stream};
use skep_image_registry::{
    BlobState, Descriptor, Digest, Error, Manifest, Platform, Reference, Result, Sink, Source,
};
use skep_proto::{HoldImages, ImageEntry, ImageProgress, NodeImages};
use tokio::{
    sync::{Semaphore, watch},
    time::timeout,
};

use super::{Node, free_bytes, serve::LONG_POLL};
use crate::{hub::is_kept, status::parse};

const PARALLEL_IMAGES: usize = 2;
const PARALLEL_BLOBS: usize = 3;
const MANIFESTS_MAX: usize = 256;

/// The image's digest, and whether all platforms are wanted.
type JobKey = (String, bool);

pub(super) struct Jobs {
    /// `None` while a job runs. An error stays until it is reported.
    states: watch::Sender<BTreeMap<JobKey, Option<Error>>>,
    slots: Semaphore,
}

/// The parts of an image, as far as its manifests are stored.
#[derive(Default)]
struct Contents {
    manifests: BTreeSet<Digest>,
    missing_manifests: Vec<Digest>,
    blobs: BTreeMap<Digest, Descriptor>,
}

impl Default for Jobs {
    fn default() -> Self {
        Self {
            states: watch::Sender::default(),
            slots: Semaphore::new(PARALLEL_IMAGES),
        }
    }
}

impl Node {
    pub(super) async fn hold(&self, request: &HoldImages) -> NodeImages {
        let all_platforms = request.all_platforms;
        let keys: Vec<JobKey> = request
            .images
            .iter()
            .map(|image| (image.digest.clone(), all_platforms))
            .collect();
        if request.fetch {
            for (image, key) in request.images.iter().zip(&keys) {
                self.start_job(image, key.clone()).await;
            }
            let mut states = self.0.jobs.states.subscribe();
            drop(
                timeout(
                    LONG_POLL,
                    states.wait_for(|states| keys.iter().all(|key| states.get(key) != Some(&None))),
                )
                .await,
            );
        }
        let mut images = Vec::new();
        for (image, key) in request.images.iter().zip(&keys) {
            let failure = request.fetch.then(|| self.take_failure(key)).flatten();
            images.push(match (self.progress(image, all_platforms).await, failure) {
                (Ok(progress), Some(error)) if !progress.complete => ImageProgress {
                    error: error.to_string(),
                    ..progress
                },
                (Ok(progress), _) if request.fetch && progress.complete => {
                    if let Err(error) = self.remember(image).await {
                        tracing::warn!(%error, "cannot record the name of an image");
                    }
                    progress
                }
                (Ok(progress), _) => progress,
                (Err(error), _) => ImageProgress {
                    error: error.to_string(),
                    ..ImageProgress::default()
                },
            });
        }
        NodeImages {
            free_bytes: free_bytes(self.store().root()),
            images,
            ..NodeImages::default()
        }
    }

    pub(super) async fn progress(&self, image: &ImageEntry, all_platforms: bool) -> Result<ImageProgress> {
        let contents = self.contents(image, all_platforms).await?;
        let mut progress = ImageProgress {
            complete: contents.missing_manifests.is_empty(),
            manifests: contents.manifests.iter().map(Digest::to_string).collect(),
            ..ImageProgress::default()
        };
        for blob in contents.blobs.values() {
            let state = self.store().state(blob);
            progress.complete &= state == BlobState::Complete;
            progress.total_bytes += blob.size;
            progress.done_bytes += if let BlobState::Partial(bytes) = state {
                bytes
            } else {
                blob.size
            };
        }
        Ok(progress)
    }

    /// `None` if it is missing or was damaged.
    pub(super) async fn stored_manifest(&self, digest: Digest) -> Result<Option<Manifest>> {
        match self.store().read_manifest(digest).await {
            Err(Error::Corrupt(_)) => Ok(None),
            read => Error::optional(read),
        }
    }

    /// Lets the node start the image without a server. An image that is being registered has no `manifests`, and no name yet.
    async fn remember(&self, image: &ImageEntry) -> Result<()> {
        if !is_kept(image) || image.manifests.is_empty() {
            return Ok(());
        }
        let root = self.store().read_manifest(parse(&image.digest)?).await?;
        self.store().put_name(&parse(&image.reference)?, &root).await
    }

    async fn start_job(&self, image: &ImageEntry, key: JobKey) {
        if self
            .progress(image, key.1)
            .await
            .is_ok_and(|progress| progress.complete)
        {
            return;
        }
        let states = &self.0.jobs.states;
        if !states.send_if_modified(|states| {
            !states.contains_key(&key) && states.insert(key.clone(), None).is_none()
        }) {
            return;
        }
        let node = self.clone();
        let image = image.clone();
        self.spawn(async move {
            let failure = node.fetch_image(&image, key.1).await.err();
            node.0.jobs.states.send_modify(|states| match failure {
                None => drop(states.remove(&key)),
                failure => drop(states.insert(key, failure)),
            });
        });
    }

    fn take_failure(&self, key: &JobKey) -> Option<Error> {
        let failure = self.0.jobs.states.borrow().get(key)?.clone()?;
        self.0.jobs.states.send_modify(|states| drop(states.remove(key)));
        Some(failure)
    }

    async fn fetch_image(&self, image: &ImageEntry, all_platforms: bool) -> Result<()> {
        let name: Reference = parse(&image.reference)?;
        let _slot = self.0.jobs.slots.acquire().await;
        loop {
            let contents = self.contents(image, all_platforms).await?;
            if contents.missing_manifests.is_empty() {
                let fetches: Vec<_> = contents
                    .blobs
                    .values()
                    .map(|blob| self.fetch(&name, blob, None))
                    .collect();
                return stream::iter(fetches)
                    .buffer_unordered(PARALLEL_BLOBS)
                    .try_collect()
                    .await;
            }
            for digest in contents.missing_manifests {
                self.manifest(&name.at(digest)).await?;
            }
        }
    }

    async fn contents(&self, image: &ImageEntry, all_platforms: bool) -> Result<Contents> {
        let mut contents = Contents::default();
        let mut pending = vec![parse(&image.digest)?];
        while let Some(digest) = pending.pop() {
            if !contents.manifests.insert(digest) {
                continue;
            }
            if contents.manifests.len() > MANIFESTS_MAX {
                return Err(Error::Invalid(format!(
                    "{} has more than {MANIFESTS_MAX} manifests",
                    image.reference
                )));
            }
            let Some(manifest) = self.stored_manifest(digest).await? else {
                contents.missing_manifests.push(digest);
                continue;
            };
            pending.extend(self.children(image, &manifest, all_platforms));
            let blobs = manifest.blobs().cloned().chain([manifest.descriptor()]);
            contents.blobs.extend(blobs.map(|blob| (blob.digest, blob)));
        }
        Ok(contents)
    }

    /// The wanted entries of an index, without the platforms that were never pushed.
    fn children(&self, image: &ImageEntry, index: &Manifest, all_platforms: bool) -> Vec<Digest> {
        let own = index.select(&Platform::host()).map(|child| child.digest);
        let was_pushed = |digest: &Digest| match image.manifests.as_slice() {
            [] => self.store().size(*digest).is_some(),
            pushed => pushed.contains(&digest.to_string()),
        };
        let digests = index.manifests.iter().map(|child| child.digest);
        digests
            .filter(|digest| all_platforms || own == Some(*digest))
            .filter(was_pushed)
            .collect()
    }
}
