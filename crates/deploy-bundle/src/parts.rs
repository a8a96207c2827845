//! A bundle's bytes in one file, or cut into the files `NAME.001`, `NAME.002` and so on, for media that hold no larger one.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read, Seek, SeekFrom, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::{StreamExt, stream};
use skep_image_registry::{ByteStream, Error, Result, file_stream};
use skep_sys::file::{Draft, Durability, Mode, sync_dir};

/// The largest file of FAT32.
pub const PART_BYTES_FAT32: u64 = u32::MAX as u64;

/// Their numbers have three digits, so that a shell's `*` has them in order.
const PARTS_MAX: usize = 999;

/// The open files of a bundle.
#[derive(Debug, Default)]
pub(crate) struct Parts {
    /// With the position of each in the whole, and its length.
    files: Vec<(u64, u64, Arc<File>)>,
    /// The likely cause of damage, if the bundle is in parts.
    pub(crate) damage_hint: Option<String>,
}

/// `Read` and `Seek` over all parts.
pub(crate) struct Cursor<'a>(pub(crate) &'a Parts, pub(crate) u64);

/// Writes a bundle under temporary names.
pub(crate) struct Output {
    scratch: PathBuf,
    part_bytes: u64,
    drafts: Vec<Draft>,
    bytes_left: u64,
}

impl Parts {
    /// `path` is a whole bundle, a first part, or the name of the parts without their number.
    pub(crate) fn open(path: &Path) -> Result<Self> {
        let mut parts = Self::default();
        let Some(name) = split_name(path) else {
            return parts.add(path).map(|()| parts);
        };
        loop {
            let next = part(&name, parts.files.len() + 1);
            if !next.exists() && !parts.files.is_empty() {
                let lengths = Vec::from_iter(parts.files.iter().map(|(_, length, _)| *length));
                let short = lengths[..lengths.len() - 1]
                    .iter()
                    .position(|length| Some(length) < lengths.iter().max());
                parts.damage_hint = Some(match short {
                    Some(index) => format!("{} is incomplete", part(&name, index + 1).display()),
                    None => format!("the last one is incomplete, or {} is missing", next.display()),
                });
                return Ok(parts);
            }
            parts.add(&next)?;
        }
    }

    fn add(&mut self, path: &Path) -> Result<()> {
        let metadata = path.metadata().map_err(Error::disk(path))?;
        if !metadata.is_file() {
            return Err(Error::Invalid(format!(
                "{} is not a regular file",
                path.display()
            )));
        }
        let file = File::open(path).map_err(Error::disk(path))?;
        self.files.push((
            self.length(),
            file.metadata().map_err(Error::disk(path))?.len(),
            Arc::new(file),
        ));
        Ok(())
    }

    pub(crate) fn length(&self) -> u64 {
        self.files.last().map_or(0, |(start, length, _)| start + length)
    }

    /// Reads from one part; 0 bytes at the end of the last.
    pub(crate) fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        match self
            .files
            .iter()
            .find(|(start, length, _)| position < start + length)
        {
            Some((start, _, file)) => file.read_at(buffer, position - start),
            None => Ok(0),
        }
    }

    pub(crate) fn stream(&self, position: u64, count: u64) -> ByteStream {
        let pieces = self.files.iter().filter_map(|(start, length, file)| {
            let from = position.max(*start);
            let to = (position + count).min(start + length);
            (from < to).then(|| file_stream(Arc::clone(file), from - start, to - from))
        });
        stream::iter(Vec::from_iter(pieces)).flatten().boxed()
    }
}

impl Read for Cursor<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0
            .read_at(buffer, self.1)
            .inspect(|count| self.1 += *count as u64)
    }
}

impl Seek for Cursor<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::Current(offset) => self.1.checked_add_signed(offset),
            SeekFrom::End(offset) => self.0.length().checked_add_signed(offset),
        };
        self.1 = position.ok_or(ErrorKind::InvalidInput)?;
        Ok(self.1)
    }
}

impl Output {
    /// `scratch` is a name on the file system of the result.
    pub(crate) fn new(scratch: PathBuf, part_bytes: Option<u64>) -> Self {
        Self {
            scratch,
            part_bytes: part_bytes.unwrap_or(u64::MAX),
            drafts: Vec::new(),
            bytes_left: 0,
        }
    }

    /// Replaces the bundle of this name, whole or in parts. The first part appears last, as it is the one that readers look for.
    pub(crate) fn commit(mut self, path: &Path) -> io::Result<()> {
        let count = self.drafts.len();
        self.drafts
            .iter_mut()
            .try_for_each(|draft| draft.file().sync_all())?;
        let old = (1..)
            .map(|number| part(path, number))
            .take_while(|part| part.is_file());
        let mut old = Vec::from_iter(old);
        // Old and new parts must not be seen together.
        if count > 1 {
            std::mem::take(&mut old).iter().try_for_each(fs::remove_file)?;
            old.extend(path.is_file().then(|| path.to_owned()));
        }
        for (index, draft) in self.drafts.into_iter().enumerate().rev() {
            let target = if count == 1 {
                path.to_owned()
            } else {
                part(path, index + 1)
            };
            draft.commit(&target, Durability::Cached)?;
        }
        old.iter().try_for_each(fs::remove_file)?;
        // The stick may be pulled as soon as the command has ended.
        sync_dir(&std::path::absolute(path)?.with_file_name(""))
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes_left == 0 {
            if self.drafts.len() == PARTS_MAX {
                return Err(io::Error::other(format!(
                    "it would have more than {PARTS_MAX} parts: choose larger ones"
                )));
            }
            self.drafts.push(Draft::at(
                part(&self.scratch, self.drafts.len() + 1),
                Mode::Umask,
            )?);
            self.bytes_left = self.part_bytes;
        }
        let draft = self.drafts.last_mut().expect("there is a part by now");
        let count = draft.write(&bytes[..self.bytes_left.min(bytes.len() as u64) as usize])?;
        self.bytes_left -= count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// True if there is a bundle of this name, whole or in parts.
pub fn exists(path: &Path) -> bool {
    path.exists() || part(path, 1).exists()
}

/// The name of the parts without their number, if the path stands for parts.
fn split_name(path: &Path) -> Option<PathBuf> {
    if path.extension().is_some_and(|number| number == "001") {
        return Some(path.with_extension(""));
    }
    (!path.exists() && exists(path)).then(|| path.to_owned())
}

fn part(name: &Path, number: usize) -> PathBuf {
    name.with_added_extension(format!("{number:03}"))
}
