//! Uploaded bundles. One is kept for each user, so that the plan and the installation need a single upload.

use std::{
    collections::BTreeMap,
    fs::Permissions,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use http_body_util::BodyExt;
use hyper::body::{Body as _, Incoming};
use skep_access::User;
use skep_deploy_operation::OperationSpec;
use skep_sys::Locked;
use tokio::{fs::File, io::AsyncWriteExt, time::timeout};

use super::{
    scratch::{self, Scratch, unusable},
    slots::{COMMON_SLOTS, Holder, Slot, Slots},
};
use crate::{blocking::long, failure::Failure, stamp::uid};

const BYTES_MAX: u64 = 8 << 30;

/// The uploads of one tenant, and of one namespace, that arrive or are kept.
const SHARE: usize = 2;

/// The free space is checked again after this many bytes, since other uploads arrive at the same time.
const CHECK_BYTES: usize = 16 << 20;

const LIFETIME: Duration = Duration::from_hours(1);
const TRANSFER_TIMEOUT: Duration = Duration::from_hours(2);
const STALL_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) struct Uploads {
    /// By user name.
    kept: Arc<Mutex<BTreeMap<String, Upload>>>,
    slots: Slots,
}

struct Upload {
    id: String,
    directory: Scratch,
    _slot: Slot,
}

impl Default for Uploads {
    fn default() -> Self {
        Self {
            kept: Arc::default(),
            slots: Slots::new(2, SHARE),
        }
    }
}

impl Uploads {
    /// Replaces the user's upload, and returns the id of the new one.
    pub(super) async fn receive(
        &self,
        user: &User,
        holder: Holder,
        body: Incoming,
    ) -> Result<String, Failure> {
        let bytes = body
            .size_hint()
            .exact()
            .filter(|bytes| *bytes <= BYTES_MAX)
            .ok_or_else(|| {
                Failure::TooLarge(
                    "an upload needs a Content-Length of at most 8 GiB: use `skep bundle install`".to_owned(),
                )
            })?;
        self.kept.locked().remove(&user.name);
        let slot = self.slots.take(holder).ok_or_else(|| {
            Failure::Unavailable(format!(
                "a server keeps {COMMON_SLOTS} bundles for an hour, and {SHARE} of one namespace: try again later, or use `skep bundle install`"
            ))
        })?;
        long(scratch::sweep);
        let directory = Scratch::create()?;
        check_space(&directory.0, bytes)?;
        let path = directory.0.join(OperationSpec::BUNDLE);
        timeout(TRANSFER_TIMEOUT, store(body, &path))
            .await
            .map_err(|_| incomplete())??;
        Ok(self.keep(user, directory, slot))
    }

    pub(super) fn path(&self, user: &User, id: &str) -> Result<PathBuf, Failure> {
        let kept = self.kept.locked();
        kept.get(&user.name)
            .filter(|upload| upload.id == id)
            .map(|upload| upload.directory.0.join(OperationSpec::BUNDLE))
            .ok_or_else(|| {
                Failure::Expired("the server no longer has this bundle: upload it again".to_owned())
            })
    }

    fn keep(&self, user: &User, directory: Scratch, slot: Slot) -> String {
        let id = uid();
        self.kept.locked().insert(
            user.name.clone(),
            Upload {
                id: id.clone(),
                directory,
                _slot: slot,
            },
        );
        let kept = Arc::downgrade(&self.kept);
        let expiring = id.clone();
        tokio::spawn(async move {
            tokio::time::sleep(LIFETIME).await;
            if let Some(kept) = kept.upgrade() {
                kept.locked().retain(|_, upload| upload.id != expiring);
            }
        });
        id
    }
}

/// A node evicts pods when less than a tenth of its disk is free.
fn check_space(path: &Path, bytes: u64) -> Result<(), Failure> {
    let disk = nix::sys::statvfs::statvfs(path).map_err(unusable)?;
    let spare_blocks = disk.blocks_available().saturating_sub(disk.blocks() / 10);
    if u128::from(spare_blocks) * u128::from(disk.fragment_size()) < u128::from(bytes) {
        let message = "the bundle would leave less than 10 % of the server's disk free: make room, or use `skep bundle install`";
        return Err(Failure::TooLarge(message.to_owned()));
    }
    Ok(())
}

async fn store(mut body: Incoming, path: &Path) -> Result<(), Failure> {
    let mut file = File::create_new(path).await.map_err(unusable)?;
    // A process of another user reads it through a hard link. Both directories are private.
    file.set_permissions(Permissions::from_mode(0o444))
        .await
        .map_err(unusable)?;
    let mut unchecked_bytes = 0;
    while let Some(frame) = timeout(STALL_TIMEOUT, body.frame())
        .await
        .map_err(|_| incomplete())?
    {
        if let Ok(data) = frame.map_err(|_| incomplete())?.into_data() {
            file.write_all(&data).await.map_err(unusable)?;
            unchecked_bytes += data.len();
        }
        if unchecked_bytes >= CHECK_BYTES {
            unchecked_bytes = 0;
            check_space(path, body.size_hint().lower())?;
        }
    }
    file.flush().await.map_err(unusable)
}

fn incomplete() -> Failure {
    Failure::BadRequest("the bundle has not arrived whole: upload it again".to_owned())
}
