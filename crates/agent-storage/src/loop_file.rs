//! Volumes that are an ext4 file system in a file, whose room is reserved on the node's disk.

use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use nix::{
    fcntl::posix_fallocate,
    sys::{
        stat::{major, minor},
        statvfs::statvfs,
    },
};

use super::{
    Result, StorageError,
    error::At,
    program::{command, outcome, run},
};

pub(super) const IMAGE: &str = "disk.img";

/// The smallest file system with a journal and room to spare.
const BYTES_MIN: u64 = 16 << 20;

/// The exit code of `e2fsck` after it has corrected something.
const CORRECTED: i32 = 1;

/// How a new file system spends its room. One that has grown keeps the small journal and the many inodes of its first size, so
/// its files may need the same to fit into a new one of its present size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Layout {
    #[default]
    Usual,
    SmallJournal,
    /// With a small journal too.
    ManyInodes,
}

impl Layout {
    /// The layout to try after filling this file system has failed; `None` if it is not full, or no other would help.
    pub(super) fn after_failure(self, mounted: &Path) -> Option<Self> {
        const FULL_BLOCKS: u64 = 256;
        let disk = statvfs(mounted).ok()?;
        match self {
            Self::Usual | Self::SmallJournal if disk.files_free() == 0 => Some(Self::ManyInodes),
            Self::Usual if disk.blocks_available() < FULL_BLOCKS => Some(Self::SmallJournal),
            _ => None,
        }
    }

    fn options(self) -> &'static [&'static str] {
        match self {
            Self::Usual => &[],
            Self::SmallJournal => &["-J", "size=4"],
            Self::ManyInodes => &["-J", "size=4", "-i", "4096"],
        }
    }
}

pub(super) fn create(image: &Path, bytes: u64, layout: Layout) -> Result<()> {
    reserve(image, image_bytes(bytes))?;
    run(command("mkfs.ext4")
        .args(["-q", "-F", "-m", "0", "-b", "4096", "-E", "nodiscard"])
        .args(layout.options())
        .arg(image))?;
    record(image, bytes)
}

/// Grows the file system to this size, mounted or not; idempotent.
pub(super) fn grow(image: &Path, bytes: u64) -> Result<()> {
    let recorded = fs::read_to_string(image.with_extension("size")).ok();
    if recorded
        .and_then(|text| text.parse::<u64>().ok())
        .is_some_and(|size| size >= bytes)
    {
        return Ok(());
    }
    if let Some(device) = enlarge(image, image_bytes(bytes))? {
        run(command("resize2fs").arg(device)).map_err(|error| {
            StorageError::NotNow(format!(
                "the volume grows once its pods are replaced, as it cannot while in use: {error}"
            ))
        })?;
    } else {
        let checked = command("e2fsck").args(["-f", "-p"]).arg(image).output();
        if !checked
            .as_ref()
            .is_ok_and(|output| output.status.code() == Some(CORRECTED))
        {
            outcome("e2fsck", checked)?;
        }
        run(command("resize2fs").arg(image))?;
    }
    record(image, bytes)
}

/// The loop device of a mounted volume.
pub(super) fn device_of(mounted: &Path) -> Result<PathBuf> {
    let number = fs::metadata(mounted).at("look at", mounted)?.dev();
    let link = PathBuf::from(format!("/sys/dev/block/{}:{}", major(number), minor(number)));
    let device = fs::read_link(&link).at("read", &link)?;
    Ok(Path::new("/dev").join(device.file_name().unwrap_or_default()))
}

/// The size of the file for a volume of this size.
pub(super) fn image_bytes(bytes: u64) -> u64 {
    bytes.max(BYTES_MIN).next_multiple_of(1 << 20)
}

/// Enlarges a file, and returns its loop device if it has one.
pub(super) fn enlarge(image: &Path, bytes: u64) -> Result<Option<String>> {
    reserve(image, bytes)?;
    let devices = run(command("losetup")
        .args(["--noheadings", "--output", "NAME", "--associated"])
        .arg(image))?;
    let device = devices.split_whitespace().next();
    if let Some(device) = device {
        run(command("losetup").args(["--set-capacity", device]))?;
    }
    Ok(device.map(str::to_owned))
}

/// Refuses at once what the disk has no room for: a failing allocation would fill it first.
pub(super) fn reserve(image: &Path, bytes: u64) -> Result<()> {
    let bytes = bytes.next_multiple_of(1 << 20);
    let file = File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .open(image)
        .at("open", image)?;
    let length = file.metadata().at("look at", image)?.len();
    crate::space::check_space(image, bytes.saturating_sub(length))?;
    posix_fallocate(&file, 0, i64::try_from(bytes).unwrap_or(i64::MAX)).at("reserve room for", image)
}

/// The file's length does not show whether the file system in it has grown.
fn record(image: &Path, bytes: u64) -> Result<()> {
    let path = image.with_extension("size");
    fs::write(&path, bytes.to_string()).at("write", &path)
}
