//! The files of a copy: the file system's image, DRBD's metadata, and the latest epoch. All have their room reserved, so that a full disk
//! stops neither writes nor decisions. All calls block.

use std::{
    fs::{self, File},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use skep_volume_replication::Stored;

use crate::{
    Result,
    error::At,
    loop_file::{self, IMAGE},
    program::{command, run},
};

const METADATA: &str = "drbd.meta";
const EPOCH: &str = "epoch.json";

/// The epoch is overwritten in place, within one sector.
const EPOCH_BYTES: usize = 128;

/// The content of a new image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// The volume's file system.
    Data,
    /// Nothing yet: it is filled from the other copy.
    Blank,
}

/// The loop devices of a copy.
pub(super) struct Loops {
    pub(super) data: Loop,
    pub(super) metadata: Loop,
}

/// A loop device; once this is dropped, it lasts for as long as DRBD has it open.
pub(super) struct Loop(pub(super) String);

/// Makes the image in a new directory a copy.
pub(crate) fn add_metadata(location: &Path, bytes: u64, content: Content) -> Result<()> {
    let metadata = location.join(METADATA);
    let epoch = location.join(EPOCH);
    loop_file::reserve(&metadata, metadata_bytes(bytes))?;
    drbdmeta(location, &["create-md"])?;
    if content == Content::Data {
        // A first generation, whose lowest bit is the role; no history; consistent and up to date.
        let generation = (rand::random::<u64>() | 1 << 63) & !1;
        drbdmeta(location, &["set-gi", &format!("{generation:016X}:0:0:0:1:1")])?;
    }
    File::create(&epoch).at("create", &epoch)?;
    store(
        location,
        Stored {
            is_flushed: content == Content::Data,
            ..Stored::default()
        },
    )?;
    flush(location)
}

pub(super) fn flush(location: &Path) -> Result<()> {
    let sync = |path: PathBuf| {
        File::open(&path)
            .and_then(|file| file.sync_all())
            .at("flush", &path)
    };
    [IMAGE, METADATA]
        .iter()
        .try_for_each(|name| sync(location.join(name)))
}

/// The stored epoch; `None` if a file of the copy is missing.
pub(super) fn load(location: &Path) -> Option<Stored> {
    let is_whole = [IMAGE, METADATA].iter().all(|name| location.join(name).exists());
    let text = fs::read(location.join(EPOCH)).ok().filter(|_| is_whole)?;
    serde_json::from_slice(&text).ok()
}

pub(super) fn store(location: &Path, stored: Stored) -> Result<()> {
    let path = location.join(EPOCH);
    let text = serde_json::to_string(&stored).expect("a number and flags");
    let file = File::options().write(true).open(&path).at("open", &path)?;
    let written = file.write_all_at(format!("{text:EPOCH_BYTES$}").as_bytes(), 0);
    written.and_then(|()| file.sync_data()).at("write", &path)
}

/// Makes room for a volume of this size; idempotent.
pub(super) fn enlarge(location: &Path, bytes: u64) -> Result<()> {
    loop_file::enlarge(&location.join(METADATA), metadata_bytes(bytes))?;
    loop_file::enlarge(&location.join(IMAGE), loop_file::image_bytes(bytes)).map(drop)
}

impl Loops {
    /// After a crash, DRBD's activity log first has to be moved into its bitmap.
    pub(super) fn attach(location: &Path) -> Result<Self> {
        drbdmeta(location, &["apply-al"])?;
        Ok(Self {
            data: Loop::attach(&location.join(IMAGE))?,
            metadata: Loop::attach(&location.join(METADATA))?,
        })
    }
}

impl Loop {
    fn attach(file: &Path) -> Result<Self> {
        let name = run(command("losetup")
            .args(["--find", "--show", "--nooverlap"])
            .arg(file))?;
        let device = Self(name.trim().to_owned());
        // Spares a second copy in the page cache, where the node's file system allows it.
        drop(run(command("losetup").args(["--direct-io=on", &device.0])));
        Ok(device)
    }
}

impl Drop for Loop {
    fn drop(&mut self) {
        if let Err(error) = run(command("losetup").args(["--detach", &self.0])) {
            tracing::warn!(%error, "cannot release a loop device");
        }
    }
}

/// A bit for each 4 KiB, and room for the header and the activity log.
fn metadata_bytes(bytes: u64) -> u64 {
    (bytes >> 15) + (1 << 20)
}

fn drbdmeta(location: &Path, args: &[&str]) -> Result<()> {
    let mut drbdmeta = command("drbdmeta");
    drbdmeta
        .args(["--force", "-", "v08"])
        .arg(location.join(METADATA));
    run(drbdmeta.arg("flex-external").args(args)).map(drop)
}
