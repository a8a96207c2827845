//! The members of the tar file, and `SHA256SUMS`.

use std::{
    collections::BTreeMap,
    io::{self, Read},
    sync::Arc,
};

use skep_image_registry::{ByteStream, Digest};
use tar::{Archive, EntryType, Header};

use crate::parts::{Cursor, Parts};

pub(crate) const SUMS: &str = "SHA256SUMS";
pub(crate) const SIGNATURE: &str = "SHA256SUMS.sig";
pub(crate) const CONTENTS: &str = "bundle.json";
pub(crate) const PATCHES: &str = "patches.json";
pub(crate) const INDEX: &str = "index.json";
pub(crate) const NAME_ANNOTATION: &str = "org.opencontainers.image.ref.name";

/// The limit for files that are read into memory: all but layers, programs and packages.
pub(crate) const FILE_BYTES_MAX: u64 = 64 << 20;
const MEMBERS_MAX: usize = 200_000;

/// The digests of the members, by name.
pub(crate) type Sums = BTreeMap<String, Digest>;

/// The content of a member, or what is left of it to read.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    file: Arc<Parts>,
    start: u64,
    pub(crate) size: u64,
}

impl Member {
    pub(crate) fn stream(&self, offset: u64) -> ByteStream {
        let offset = offset.min(self.size);
        self.file.stream(self.start + offset, self.size - offset)
    }
}

impl Read for Member {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.size.min(buffer.len() as u64) as usize;
        let count = self.file.read_at(&mut buffer[..length], self.start)?;
        self.start += count as u64;
        self.size -= count as u64;
        Ok(count)
    }
}

/// Reads the headers. Refuses whatever `tar` could unpack differently: repeated names, extension headers and symlinks.
pub(crate) fn scan(file: &Arc<Parts>) -> Result<BTreeMap<String, Member>, String> {
    let unreadable = |_| "it is no tar file, or a header is unreadable".to_owned();
    let length = file.length();
    let mut members = BTreeMap::<String, Member>::new();
    let mut archive = Archive::new(Cursor(file, 0));
    for entry in archive.entries_with_seek().map_err(unreadable)?.raw(true) {
        let entry = entry.map_err(unreadable)?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let start = entry.raw_file_position();
        let size = entry.size();
        if start.saturating_add(size) > length {
            return Err("it is cut short".to_owned());
        }
        let member = match (entry.header().entry_type(), entry.link_name_bytes()) {
            (EntryType::Regular, _) => Some(Member {
                file: Arc::clone(file),
                start,
                size,
            }),
            (EntryType::Link, Some(target)) if size == 0 => {
                members.get(&*String::from_utf8_lossy(&target)).cloned()
            }
            _ => None,
        };
        let member = member.ok_or_else(|| format!("{name:?} is not a plain file"))?;
        if members.insert(name.clone(), member).is_some() {
            return Err(format!("it has {name:?} twice"));
        }
        if members.len() > MEMBERS_MAX {
            return Err(format!("it has more than {MEMBERS_MAX} members"));
        }
    }
    Ok(members)
}

/// The header of a file, or of a hard link to a blob.
pub(crate) fn header(name: &str, size: u64, link: Option<Digest>) -> io::Result<Header> {
    let mut header = Header::new_ustar();
    header.set_path(name)?;
    header.set_size(size);
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    // GNU tar warns of time 0, and of times in the future.
    header.set_mtime(1);
    header.set_entry_type(EntryType::Regular);
    if let Some(digest) = link {
        header.set_entry_type(EntryType::Link);
        header.set_link_name(blob_name(digest))?;
    }
    header.set_cksum();
    Ok(header)
}

pub(crate) fn blob_name(digest: Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}

pub(crate) fn format_sums(sums: &Sums) -> String {
    sums.iter()
        .map(|(name, digest)| format!("{}  {name}\n", digest.hex()))
        .collect()
}

pub(crate) fn parse_sums(text: &[u8]) -> Option<Sums> {
    let entry = |line: &str| {
        let (hex, name) = line.split_once("  ")?;
        Some((name.to_owned(), Digest::from_hex(hex).ok()?))
    };
    str::from_utf8(text).ok()?.lines().map(entry).collect()
}
