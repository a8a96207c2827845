//! Random access to the files of a tar archive or a directory.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read, Seek},
    os::unix::fs::FileExt,
    path::PathBuf,
    sync::Arc,
};

use tar::EntryType;

use crate::{ByteStream, Error, Result, file_stream, media_type, scratch, stream::CHUNK_BYTES};

const MEMBERS_MAX: usize = 100_000;
const UNPACKED_BYTES_MAX: u64 = 256 << 30;
/// The tar library reads long names and PAX headers into memory.
const HEADERS_BYTES_MAX: u64 = 128 << 20;
const GZIP: &[u8] = &[0x1f, 0x8b];
const ZSTD: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

#[derive(Debug)]
pub(super) enum Members {
    /// A canonical path.
    Directory(PathBuf),
    Tar(BTreeMap<String, Member>),
}

/// A range of an open file.
#[derive(Clone, Debug)]
pub(super) struct Member {
    file: Arc<File>,
    start: u64,
    pub(super) size: u64,
}

impl Members {
    pub(super) fn of_tar(file: File, label: &str) -> Result<Self> {
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::StorageFull => scratch::error(&error),
            io::ErrorKind::UnexpectedEof => Error::Invalid(format!("{label} is cut short: copy it again")),
            io::ErrorKind::FileTooLarge => Error::Invalid(format!("{label} is too large: {error}")),
            _ if error.raw_os_error().is_some() => Error::Disk(format!("{label}: {error}")),
            _ => Error::Invalid(format!(
                "{label} is damaged, or not a tar archive (plain, gzip or zstd)"
            )),
        };
        let file = match decoder(&file).map_err(failed)? {
            Some(content) => unpack(content, scratch::file()?).map_err(failed)?,
            None => file,
        };
        index(&Arc::new(file)).map(Self::Tar).map_err(failed)
    }

    /// Follows links, but not out of the archive.
    pub(super) fn get(&self, path: &str) -> Option<Member> {
        match self {
            Self::Tar(members) => members.get(&normalize(path)).cloned(),
            Self::Directory(root) => {
                let path = root
                    .join(path)
                    .canonicalize()
                    .ok()
                    .filter(|path| path.starts_with(root) && path.is_file())?;
                let file = File::open(path).ok()?;
                Some(Member {
                    size: file.metadata().ok()?.len(),
                    file: Arc::new(file),
                    start: 0,
                })
            }
        }
    }
}

impl Member {
    pub(super) fn stream(&self, offset: u64) -> ByteStream {
        let offset = offset.min(self.size);
        file_stream(Arc::clone(&self.file), self.start + offset, self.size - offset)
    }

    pub(super) fn layer_type(&self) -> &'static str {
        let mut magic = [0; 4];
        match self.file.read_exact_at(&mut magic, self.start) {
            Ok(()) if magic.starts_with(GZIP) => media_type::LAYER_GZIP,
            Ok(()) if magic == ZSTD => media_type::LAYER_ZSTD,
            _ => media_type::LAYER,
        }
    }
}

/// `None` for a plain, seekable file.
fn decoder(mut file: &File) -> io::Result<Option<Box<dyn Read>>> {
    let is_seekable = file.metadata()?.is_file() && file.rewind().is_ok();
    let mut magic = [0; 4];
    file.read_exact(&mut magic)?;
    let content = io::Cursor::new(magic).chain(file.try_clone()?);
    Ok(match magic {
        _ if magic.starts_with(GZIP) => Some(Box::new(flate2::read::MultiGzDecoder::new(content))),
        _ if magic == ZSTD => Some(Box::new(zstd::Decoder::new(content)?)),
        _ if is_seekable => None,
        _ => Some(Box::new(content)),
    })
}

fn unpack(mut content: Box<dyn Read>, mut file: File) -> io::Result<File> {
    let mut first = [0; 512];
    content.read_exact(&mut first)?;
    if !first[257..].starts_with(b"ustar") {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let content = io::Cursor::new(first).chain(content).take(UNPACKED_BYTES_MAX);
    if io::copy(&mut io::BufReader::with_capacity(CHUNK_BYTES, content), &mut file)? == UNPACKED_BYTES_MAX {
        return Err(io::Error::new(
            io::ErrorKind::FileTooLarge,
            "it unpacks to more than 256 GiB",
        ));
    }
    Ok(file)
}

fn index(file: &Arc<File>) -> io::Result<BTreeMap<String, Member>> {
    let length = file.metadata()?.len();
    let mut headers = Headers { file, read: 0 };
    headers.rewind()?;
    let mut archive = tar::Archive::new(headers);
    let mut members = BTreeMap::new();
    let mut links = Vec::new();
    for (count, entry) in archive.entries_with_seek()?.enumerate() {
        let entry = entry?;
        if count == MEMBERS_MAX {
            return Err(io::Error::new(
                io::ErrorKind::FileTooLarge,
                format!("it has more than {MEMBERS_MAX} files"),
            ));
        }
        let start = entry.raw_file_position();
        let size = entry.size();
        if start.saturating_add(size) > length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let path = normalize(&String::from_utf8_lossy(&entry.path_bytes()));
        let target = String::from_utf8_lossy(&entry.link_name_bytes().unwrap_or_default()).into_owned();
        match entry.header().entry_type() {
            EntryType::Regular => drop(members.insert(
                path,
                Member {
                    file: Arc::clone(file),
                    start,
                    size,
                },
            )),
            EntryType::Link => links.push((normalize(&target), path)),
            EntryType::Symlink => links.push((normalize(&format!("{path}/../{target}")), path)),
            _ => {}
        }
    }
    for (target, path) in links {
        members.extend(members.get(&target).cloned().map(|member| (path, member)));
    }
    Ok(members)
}

/// Limits the bytes read. Contents are skipped, so only headers count.
struct Headers<'a> {
    file: &'a File,
    read: u64,
}

impl Read for Headers<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.read > HEADERS_BYTES_MAX {
            return Err(io::Error::new(
                io::ErrorKind::FileTooLarge,
                "its tar headers exceed 128 MiB",
            ));
        }
        let count = self.file.read(buffer)?;
        self.read += count as u64;
        Ok(count)
    }
}

impl Seek for Headers<'_> {
    fn seek(&mut self, position: io::SeekFrom) -> io::Result<u64> {
        self.file.seek(position)
    }
}

fn normalize(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().saturating_sub(1)),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}
