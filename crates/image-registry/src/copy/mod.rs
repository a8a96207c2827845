//! Copies an image with its platforms and signatures; digests stay as they are.

mod plan;

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use futures::{StreamExt, TryStreamExt, stream};
use skep_sys::Backoff;

pub use self::plan::Plan;
use crate::{BlobState, Descriptor, Error, Platform, Reference, Result, Sink, Source};

const PARALLEL_BLOBS: usize = 3;

/// Attempts in a row that leave no further byte in the sink, after which a blob fails.
const STALLED_ATTEMPTS_MAX: u32 = 5;
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::MAX);

/// The parts of an image to copy.
#[derive(Clone, Debug, Default)]
pub struct CopyOptions {
    /// Empty for all that the source has.
    pub platforms: Vec<Platform>,
    /// Also cosign's tags and OCI referrers, of the index and of each platform.
    pub signatures: bool,
}

/// Byte counters that a progress bar polls. Clones share them, and several copies add up.
#[derive(Clone, Debug, Default)]
pub struct Progress(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    total: AtomicU64,
    done: AtomicU64,
    transferred: AtomicU64,
}

impl Progress {
    /// The size of the blobs of all copies that have begun.
    pub fn total(&self) -> u64 {
        self.0.total.load(Relaxed)
    }

    /// Bytes in the sink, including those that it had before.
    pub fn done(&self) -> u64 {
        self.0.done.load(Relaxed)
    }

    /// Bytes read from the source.
    pub fn transferred(&self) -> u64 {
        self.0.transferred.load(Relaxed)
    }

    /// Announces bytes that are processed outside a copy.
    pub fn add_total(&self, bytes: u64) {
        self.0.total.fetch_add(bytes, Relaxed);
    }

    /// Counts announced bytes as done.
    pub fn add_done(&self, bytes: u64) {
        self.0.done.fetch_add(bytes, Relaxed);
    }

    /// Counts a blob's bytes up to `position` once, however often they are sent.
    fn advance(&self, reached: &AtomicU64, position: u64) {
        let before = reached.fetch_max(position, Relaxed);
        self.add_done(position.saturating_sub(before));
    }
}

/// Copies `image` under the same name. [`Plan`] can also rename it.
pub async fn copy(
    source: &dyn Source,
    sink: &dyn Sink,
    image: &Reference,
    options: &CopyOptions,
    progress: &Progress,
) -> Result<Plan> {
    let plan = Plan::read(source, image, options).await?;
    plan.copy(source, sink, image, progress).await?;
    Ok(plan)
}

impl Plan {
    /// Writes what the sink lacks, resuming cut transfers. `name` comes last, so a named image is complete and signed.
    pub async fn copy(
        &self,
        source: &dyn Source,
        sink: &dyn Sink,
        name: &Reference,
        progress: &Progress,
    ) -> Result<()> {
        if name.digest().is_some_and(|digest| digest != self.root.digest) {
            return Err(Error::Invalid(format!(
                "cannot name the image {}: its digest is {}",
                name.familiar(),
                self.root.digest
            )));
        }
        progress.add_total(self.size());
        let transfer = Transfer {
            source,
            from: &self.image,
            sink,
            to: name,
            progress,
        };
        let blobs: Vec<_> = self.blobs.iter().map(|blob| transfer.blob(blob)).collect();
        stream::iter(blobs)
            .buffer_unordered(PARALLEL_BLOBS)
            .try_collect::<()>()
            .await?;
        for manifest in &self.manifests {
            sink.put_manifest(&name.at(manifest.digest), manifest).await?;
        }
        for (tag, manifest) in &self.attachments {
            let tag = name
                .with_tag(tag)
                .map_err(|error| Error::Invalid(error.to_string()))?;
            sink.put_name(&tag, manifest).await?;
        }
        sink.put_name(&name.key(), &self.root).await
    }
}

struct Transfer<'a> {
    source: &'a dyn Source,
    from: &'a Reference,
    sink: &'a dyn Sink,
    to: &'a Reference,
    progress: &'a Progress,
}

impl Transfer<'_> {
    async fn blob(&self, blob: &Descriptor) -> Result<()> {
        let reached = Arc::default();
        let mut furthest = 0;
        let mut stalled = 0;
        let mut backoff = BACKOFF;
        loop {
            let mut offset = 0;
            let Err(error) = self.attempt(blob, &mut offset, &reached).await else {
                self.progress.advance(&reached, blob.size);
                return Ok(());
            };
            if offset > furthest {
                (furthest, stalled, backoff) = (offset, 0, BACKOFF);
            } else {
                stalled += 1;
                backoff.next_delay();
            }
            // After a resumption, the damage may be in the older part, which the sink has now dropped.
            let is_transient = matches!(
                (&error, offset),
                (Error::Unavailable(_), _) | (Error::Corrupt(_), 1..)
            );
            if !is_transient || stalled == STALLED_ATTEMPTS_MAX {
                return Err(error);
            }
            tokio::time::sleep(backoff.peek()).await;
        }
    }

    async fn attempt(&self, blob: &Descriptor, offset: &mut u64, reached: &Arc<AtomicU64>) -> Result<()> {
        let BlobState::Partial(mut position) = self.sink.blob_state(self.to, blob).await? else {
            return Ok(());
        };
        *offset = position;
        let progress = self.progress.clone();
        let reached = Arc::clone(reached);
        let content = self
            .source
            .blob(self.from, blob, position)
            .await?
            .inspect_ok(move |chunk| {
                position += chunk.len() as u64;
                progress.0.transferred.fetch_add(chunk.len() as u64, Relaxed);
                progress.advance(&reached, position);
            })
            .boxed();
        self.sink.put_blob(self.to, blob, *offset, content).await
    }
}
