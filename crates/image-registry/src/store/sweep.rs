//! Garbage collection of blobs: mark and sweep.

use std::{
    collections::BTreeSet,
    fs::File,
    io::Read,
    time::{Duration, SystemTime},
};

use super::{Store, StoredBlob};
use crate::{Digest, MANIFEST_BYTES_MAX, Result};

/// How long blobs without a manifest wait for their transfer to resume: some nodes call in once a day.
const UNFINISHED_AGE_MIN: Duration = Duration::from_hours(72);
const UNFINISHED_AGE_MIN_ON_FULL_DISK: Duration = Duration::from_hours(1);

/// The blobs that a sweep spares.
#[derive(Clone, Debug, Default)]
pub struct Sweep {
    /// Never removed.
    pub kept: BTreeSet<Digest>,
    /// Removed only to reach `bytes_to_free`, least recently used first.
    pub cached: BTreeSet<Digest>,
    /// 0 unless the disk is full.
    pub bytes_to_free: u64,
    /// Blobs used more recently stay.
    pub age_min: Duration,
}

/// The outcome of a sweep.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SweepOutcome {
    /// The size of the removed blobs.
    pub freed_bytes: u64,
    /// Garbage remains that is too young: sweep again later.
    pub is_deferred: bool,
}

impl Store {
    /// Removes the blobs that are neither kept nor cached, and then cached ones as needed.
    pub async fn sweep(&self, sweep: &Sweep, now: SystemTime) -> Result<SweepOutcome> {
        let mut blobs = self.blobs()?;
        blobs.retain(|blob| !sweep.kept.contains(&blob.digest));
        let finished = self.of_images(&blobs).await;
        let partials = self.partials()?.into_iter();
        blobs.extend(
            partials.filter(|blob| !sweep.kept.contains(&blob.digest) && self.size(blob.digest).is_none()),
        );
        blobs.sort_by_key(|blob| (sweep.cached.contains(&blob.digest), blob.used));
        let mut swept = SweepOutcome::default();
        for blob in blobs {
            let needs_space = swept.freed_bytes < sweep.bytes_to_free;
            if sweep.cached.contains(&blob.digest) && !needs_space {
                break;
            }
            let age_min = match (finished.contains(&blob.digest), needs_space) {
                (true, _) => sweep.age_min,
                (false, true) => UNFINISHED_AGE_MIN_ON_FULL_DISK,
                (false, false) => UNFINISHED_AGE_MIN,
            };
            if now.duration_since(blob.used).unwrap_or_default() < age_min {
                swept.is_deferred = true;
                continue;
            }
            self.remove(blob.digest)?;
            swept.freed_bytes += blob.size;
        }
        Ok(swept)
    }

    /// The manifests among these blobs whose layers are all stored, with their blobs.
    async fn of_images(&self, blobs: &[StoredBlob]) -> BTreeSet<Digest> {
        let mut found = BTreeSet::new();
        for blob in blobs {
            if self.may_be_manifest(blob)
                && let Ok(manifest) = self.read_manifest(blob.digest).await
                && self.has_blobs(&manifest)
            {
                found.insert(manifest.digest);
                found.extend(manifest.blobs().map(|blob| blob.digest));
            }
        }
        found
    }

    fn may_be_manifest(&self, blob: &StoredBlob) -> bool {
        let mut first = [0];
        blob.size <= MANIFEST_BYTES_MAX as u64
            && File::open(self.path(blob.digest))
                .and_then(|mut file| file.read_exact(&mut first))
                .is_ok()
            && first == *b"{"
    }
}
