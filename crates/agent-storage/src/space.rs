//! Used and free disk space. All calls block.

use std::path::Path;

use nix::sys::statvfs::statvfs;
use skep_agent_node::volumes::walk::{self, Usage};

use super::{Result, StorageError, error::At};

pub(super) fn used_bytes(data: &Path) -> Result<u64> {
    match walk::usage(data).at("measure", data)? {
        Usage::Bytes(bytes) => Ok(bytes),
        Usage::Hidden => Err(StorageError::NotNow(
            "the volume has too many or too deep directories to be measured".to_owned(),
        )),
    }
}

pub(super) fn free_bytes(path: &Path) -> Result<u64> {
    statvfs(path)
        .map(|disk| disk.blocks_available() * disk.fragment_size())
        .at("look at", path)
}

pub(super) fn check_space(path: &Path, bytes: u64) -> Result<()> {
    if bytes <= free_bytes(path)? {
        return Ok(());
    }
    Err(StorageError::NotNow(format!(
        "there is no room for {} MiB more: free some space, or request another size",
        bytes.div_ceil(1 << 20)
    )))
}
