//! Writes a file or directory into a stream.

use std::{
    fs::{self, File, Metadata},
    io::{self, BufWriter, Read, Write},
    path::{Path, PathBuf},
};

use nix::{
    errno::Errno,
    fcntl::{OFlag, openat, readlinkat},
    sys::stat::Mode,
};
use tar::{Builder, Header};
use tokio::sync::mpsc;

use super::{BLOCK_BYTES, CHUNK_BYTES, QUEUE_MAX, Root, at, check_depth, root::path_of};

/// A message of [`pack`].
#[derive(Debug, PartialEq, Eq)]
pub enum Packed {
    /// The approximate size of the archive in bytes; comes first.
    Size(u64),
    /// The next bytes of the archive.
    Data(Vec<u8>),
    /// A warning about a file that is left out.
    Skipped(String),
}

type Sender = mpsc::Sender<io::Result<Packed>>;

/// Packs what `path` leads to, at the receiver's pace. The receiver has to stop at the first error.
pub fn pack(root: Root, path: PathBuf) -> mpsc::Receiver<io::Result<Packed>> {
    let (sender, receiver) = mpsc::channel(QUEUE_MAX);
    tokio::task::spawn_blocking(move || {
        // Dropping the builder writes the end of the archive, so an error is sent before that.
        let mut archive = Builder::new(BufWriter::with_capacity(CHUNK_BYTES, Chunks(&sender)));
        if let Err(error) = root.as_user(|| write(&root, &path, &mut archive, &sender)) {
            // The receiver may be gone.
            drop(sender.blocking_send(Err(error)));
        }
    });
    receiver
}

fn write(root: &Root, path: &Path, archive: &mut Builder<impl Write>, sender: &Sender) -> io::Result<()> {
    let top = root.resolve(path).map_err(at(path))?;
    if is_special(&top.metadata()?) {
        return Err(at(path)(io::Error::other(
            "is neither a regular file nor a directory",
        )));
    }
    let name = Path::new(path.file_name().unwrap_or("top".as_ref()));
    let mut bytes = 2 * BLOCK_BYTES;
    walk(&top, name, &mut |_, _, meta| {
        let content = if meta.is_file() { meta.len() } else { 0 };
        bytes = bytes.saturating_add(BLOCK_BYTES + content.next_multiple_of(BLOCK_BYTES));
        Ok(())
    })?;
    send(sender, Packed::Size(bytes))?;
    walk(&top, name, &mut |file, name, meta| {
        if is_special(meta) {
            return send(
                sender,
                Packed::Skipped(format!("{name:?} is a device, socket or pipe, and is left out")),
            );
        }
        append(archive, file, name, meta)
    })?;
    archive.finish()?;
    archive.get_mut().flush()
}

fn is_special(meta: &Metadata) -> bool {
    !(meta.is_file() || meta.is_dir() || meta.is_symlink())
}

/// Visits a file and everything below it, depth-first. Files that vanish meanwhile are left out.
fn walk(
    file: &File,
    name: &Path,
    visit: &mut impl FnMut(&File, &Path, &Metadata) -> io::Result<()>,
) -> io::Result<()> {
    check_depth(name.components().count())?;
    let meta = file.metadata().map_err(at(name))?;
    visit(file, name, &meta).map_err(at(name))?;
    if !meta.is_dir() {
        return Ok(());
    }
    for entry in fs::read_dir(path_of(file)).map_err(at(name))? {
        let child = entry.map_err(at(name))?.file_name();
        let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        match openat(file, child.as_os_str(), flags, Mode::empty()) {
            Ok(found) => walk(&found.into(), &name.join(child), visit)?,
            Err(Errno::ENOENT) => {}
            Err(error) => return Err(at(&name.join(child))(error.into())),
        }
    }
    Ok(())
}

fn append(archive: &mut Builder<impl Write>, file: &File, name: &Path, meta: &Metadata) -> io::Result<()> {
    let mut header = Header::new_gnu();
    header.set_metadata(meta);
    if meta.is_symlink() {
        return archive.append_link(&mut header, name, readlinkat(file, "")?);
    }
    if meta.is_dir() {
        return archive.append_data(&mut header, name, io::empty());
    }
    // A file that grows, such as a log, is copied up to its present size.
    let content = Exact(File::open(path_of(file))?.take(meta.len()));
    archive.append_data(&mut header, name, content)
}

/// Fails if a file ends before the size in its header.
struct Exact(io::Take<File>);

impl Read for Exact {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.read(buffer)? {
            0 if self.0.limit() > 0 && !buffer.is_empty() => {
                Err(io::Error::other("the file shrank while it was read"))
            }
            count => Ok(count),
        }
    }
}

struct Chunks<'a>(&'a Sender);

impl Write for Chunks<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        send(self.0, Packed::Data(bytes.to_vec())).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn send(sender: &Sender, message: Packed) -> io::Result<()> {
    sender
        .blocking_send(Ok(message))
        .map_err(|_| io::ErrorKind::BrokenPipe.into())
}
