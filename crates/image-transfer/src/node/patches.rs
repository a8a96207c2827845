//! Computes patches for other nodes, one at a time. Nodes with the same base share a patch.

use std::{
    collections::BTreeMap,
    fs::File,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_image_registry::{Digest, Error, Result, digest_of};
use skep_proto::{BlobReply, ReadBlob};
use skep_sys::Locked;
use tokio::{
    sync::{Notify, SetOnce},
    time::timeout,
};

use super::{Node, disk, serve::LONG_POLL};
use crate::status::parse;

const PATCHES_MAX: usize = 64;
const KEPT_UNUSED_FOR: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(super) struct Patches {
    /// By the digests of the blob and of the signature.
    known: Mutex<BTreeMap<(Digest, Digest), Arc<Patch>>>,
    computing: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Patch {
    /// Unnamed, so that no crash leaves it behind.
    file: SetOnce<Result<Arc<File>>>,
    used: Notify,
}

impl Node {
    pub(super) fn start_patch(&self, blob: Digest, signature: Vec<u8>) -> Result<()> {
        let key = (blob, digest_of(&signature));
        let mut known = self.0.patches.known.locked();
        if known.contains_key(&key) {
            return Ok(());
        }
        if known.len() >= PATCHES_MAX {
            return Err(Error::Invalid(format!("{PATCHES_MAX} patches are in use")));
        }
        let node = self.clone();
        let patch = Arc::clone(known.entry(key).or_default());
        self.spawn(async move {
            drop(patch.file.set(node.compute_patch(blob, signature).await));
            while timeout(KEPT_UNUSED_FOR, patch.used.notified()).await.is_ok() {}
            node.0.patches.known.locked().remove(&key);
        });
        Ok(())
    }

    pub(super) async fn read_patch(&self, blob: Digest, read: &ReadBlob) -> Result<BlobReply> {
        let patch = self
            .0
            .patches
            .known
            .locked()
            .get(&(blob, parse(&read.patch)?))
            .cloned();
        let patch = patch.ok_or_else(|| Error::NotFound(format!("no such patch of {blob}")))?;
        let Ok(file) = timeout(LONG_POLL, patch.file.wait()).await else {
            return Ok(BlobReply::default());
        };
        let file = file.clone()?;
        let root = self.store().root();
        patch.used.notify_one();
        let size = file.metadata().map_err(Error::disk(root))?.len();
        let data = disk::read_at(file, read.offset, read.length)
            .await
            .map_err(Error::disk(root))?;
        Ok(BlobReply {
            complete: true,
            size,
            data,
            ..BlobReply::default()
        })
    }

    async fn compute_patch(&self, blob: Digest, signature: Vec<u8>) -> Result<Arc<File>> {
        let _guard = self.0.patches.computing.lock().await;
        let path = self.store().path(blob);
        let scratch = self.store().root().to_owned();
        disk::require_free_space(&scratch, 4 * disk::length(&path))?;
        let computed = disk::blocking(move || {
            let patch = tempfile::tempfile_in(&scratch)?;
            skep_image_delta::diff(&signature, &File::open(path)?, &scratch, &patch).map(|()| Arc::new(patch))
        });
        computed.await.map_err(Error::disk(self.store().root()))
    }
}
