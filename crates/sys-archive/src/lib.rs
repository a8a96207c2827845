//! Streams a file or directory as a tar archive, for both ends of `skep cp`.
//!
//! Neither end trusts the archive or the files, which a container may change meanwhile. Only the path that the user names is
//! resolved with symlinks, confined to a [`Root`]; everything below it is reached name by name from open directories, and no
//! symlink is followed.

mod pack;
mod root;
#[cfg(test)]
mod tests;
mod unpack;
mod user;

use std::{io, path::Path};

pub use pack::{Packed, pack};
pub use root::Root;
pub use unpack::{Destination, unpack};

/// The deepest nesting of directories; each level holds a file descriptor.
const DEPTH_MAX: usize = 128;
/// The block size of tar archives.
const BLOCK_BYTES: u64 = 512;
/// The size of a chunk in the stream, and the most chunks that wait.
const CHUNK_BYTES: usize = 128 << 10;
const QUEUE_MAX: usize = 4;

/// Names the file in an error.
fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{path:?}: {error}"))
}

fn check_depth(depth: usize) -> io::Result<()> {
    if depth > DEPTH_MAX {
        return Err(io::Error::other(format!(
            "directories are nested more than {DEPTH_MAX} deep"
        )));
    }
    Ok(())
}
