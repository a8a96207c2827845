//! Creates a file or directory from a stream. Each file appears under its name only when it is complete.

use std::{
    ffi::{OsStr, OsString},
    fs::{self, DirBuilder, File, Permissions},
    io::{self, BufReader, ErrorKind, Read},
    os::unix::{
        ffi::OsStrExt,
        fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt, fchown, symlink},
    },
    path::{Path, PathBuf},
    pin::pin,
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use futures::{Stream, StreamExt};
use nix::fcntl::OFlag;
use skep_sys::file::{Durability, rename};
use tar::{Archive, Entry, EntryType, Header};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::{StreamReader, SyncIoBridge};

use super::{BLOCK_BYTES, CHUNK_BYTES, QUEUE_MAX, Root, at, check_depth, root::path_of};

/// The destination of a copy, which the archive cannot change.
#[derive(Debug)]
pub struct Destination {
    /// Where `path` is resolved.
    pub root: Root,
    /// The copy, or an existing directory to put it in.
    pub path: PathBuf,
    /// The name of the copy within an existing directory; empty to merge into that directory.
    pub name: String,
    /// Keep permissions and modification times. Setuid and setgid bits are never kept.
    pub preserve: bool,
}

/// Unpacks the archive in these chunks.
///
/// # Errors
/// If the archive is incomplete or leads outside the destination, or a file cannot be written.
pub async fn unpack(destination: Destination, chunks: impl Stream<Item = Vec<u8>>) -> io::Result<()> {
    let (sender, receiver) = mpsc::channel::<io::Result<Bytes>>(QUEUE_MAX);
    let reader = SyncIoBridge::new(StreamReader::new(ReceiverStream::new(receiver)));
    let mut unpacked =
        tokio::task::spawn_blocking(move || destination.root.as_user(|| destination.read(reader)));
    let feed = async move {
        let mut chunks = pin!(chunks);
        while let Some(chunk) = chunks.next().await {
            if sender.send(Ok(chunk.into())).await.is_err() {
                break;
            }
        }
    };
    tokio::select! {
        result = &mut unpacked => result?,
        () = feed => unpacked.await?,
    }
}

/// A directory whose entries are being unpacked.
struct Directory {
    file: File,
    /// Its path in the archive.
    path: PathBuf,
    /// Set if this copy created it; existing directories keep their attributes.
    header: Option<Header>,
}

impl Destination {
    fn read(&self, reader: impl Read) -> io::Result<()> {
        let (parent, name) = self.locate().map_err(at(&self.path))?;
        let mut archive = Archive::new(reader);
        let mut entries = archive.entries()?;
        let mut top = entries.next().ok_or_else(truncated)??;
        let mut open = Vec::from_iter(self.create(&parent, &name, &mut top).map_err(at(&self.path))?);
        for entry in entries {
            let mut entry = entry?;
            let path = entry.path()?.into_owned();
            self.add(&mut open, &path, &mut entry).map_err(at(&path))?;
        }
        open.into_iter()
            .rev()
            .try_for_each(|directory| self.close(directory))?;
        // A stream that breaks between two entries lacks the second block of the end marker.
        archive
            .into_inner()
            .read_exact(&mut [0; BLOCK_BYTES as usize])
            .map_err(|_| truncated())
    }

    /// The directory and name of the copy.
    fn locate(&self) -> io::Result<(File, OsString)> {
        if self.name.contains('/') || self.name == ".." {
            return Err(io::Error::other(format!("{:?} is not a file name", self.name)));
        }
        let names_directory = self.path.as_os_str().as_bytes().ends_with(b"/");
        match self.root.resolve(&self.path) {
            Ok(found) if found.metadata()?.is_dir() => {
                let name = if self.name.is_empty() { "." } else { &self.name };
                Ok((found, name.into()))
            }
            Err(error) if names_directory || error.kind() != ErrorKind::NotFound => Err(error),
            _ => {
                let (parent, name) = self
                    .path
                    .parent()
                    .zip(self.path.file_name())
                    .ok_or(ErrorKind::NotFound)?;
                Ok((self.root.resolve(parent)?, name.to_owned()))
            }
        }
    }

    /// Creates an entry in its parent, which has to be one of the open directories.
    fn add(
        &self,
        open: &mut Vec<Directory>,
        path: &Path,
        entry: &mut Entry<'_, impl Read>,
    ) -> io::Result<()> {
        while let Some(done) = open.pop_if(|directory| path.parent() != Some(&directory.path)) {
            self.close(done)?;
        }
        check_depth(open.len())?;
        let (parent, name) = open
            .last()
            .zip(path.file_name())
            .ok_or_else(|| io::Error::other("is outside the directory that is copied"))?;
        let directory = self.create(&parent.file, name, entry)?;
        open.extend(directory);
        Ok(())
    }

    fn create(
        &self,
        parent: &File,
        name: &OsStr,
        entry: &mut Entry<'_, impl Read>,
    ) -> io::Result<Option<Directory>> {
        let target = path_of(parent).join(name);
        let draft = path_of(parent).join(format!(".skep-cp-{:016x}", rand::random::<u64>()));
        let written = match entry.header().entry_type() {
            EntryType::Directory => return open_directory(&target, entry).map(Some),
            EntryType::Regular => self.write_file(&draft, entry),
            EntryType::Symlink => symlink(entry.link_name()?.unwrap_or_default(), &draft),
            _ => Err(io::Error::other("is not a regular file, directory or symlink")),
        };
        // Renaming replaces a symlink of that name instead of following it.
        let placed = written.and_then(|()| rename(&draft, target, Durability::Cached));
        placed
            .map(|()| None)
            .inspect_err(|_| drop(fs::remove_file(&draft)))
    }

    fn write_file(&self, path: &Path, entry: &mut Entry<'_, impl Read>) -> io::Result<()> {
        let mut file = File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path)?;
        let size = entry.size();
        let buffer = CHUNK_BYTES.min(usize::try_from(size).unwrap_or(usize::MAX));
        if io::copy(&mut BufReader::with_capacity(buffer, &mut *entry), &mut file)? < size {
            return Err(truncated());
        }
        self.set_attributes(&file, entry.header())
    }

    /// A directory gets its attributes last, as it may be read-only.
    fn close(&self, directory: Directory) -> io::Result<()> {
        directory
            .header
            .map_or(Ok(()), |header| self.set_attributes(&directory.file, &header))
    }

    fn set_attributes(&self, file: &File, header: &Header) -> io::Result<()> {
        let modified = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(header.mtime()?));
        if let Some(modified) = modified.filter(|_| self.preserve) {
            file.set_modified(modified)?;
        }
        file.set_permissions(Permissions::from_mode(match header.mode()? {
            mode if self.preserve => mode & 0o1777,
            mode if mode & 0o100 != 0 => 0o755,
            _ => 0o644,
        }))?;
        // Last: the user may have no rights to a file of another owner.
        match self
            .root
            .owner()
            .map(|(uid, gid)| fchown(file, Some(uid), Some(gid)))
        {
            // Without `CAP_CHOWN`, or on NFS with root squashing.
            Some(Err(error)) if error.kind() != ErrorKind::PermissionDenied => Err(error),
            _ => Ok(()),
        }
    }
}

fn open_directory(target: &Path, entry: &Entry<'_, impl Read>) -> io::Result<Directory> {
    let header = match DirBuilder::new().mode(0o700).create(target) {
        Ok(()) => Some(entry.header().clone()),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => None,
        Err(error) => return Err(error),
    };
    let flags = OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW;
    Ok(Directory {
        file: File::options()
            .read(true)
            .custom_flags(flags.bits())
            .open(target)?,
        path: entry.path()?.into_owned(),
        header,
    })
}

fn truncated() -> io::Error {
    io::Error::new(
        ErrorKind::UnexpectedEof,
        "the transfer ended before the copy was complete",
    )
}
