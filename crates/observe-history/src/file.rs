//! Segment files: a line with format and key label, then length-prefixed, encrypted frames.
//!
//! A frame is bound to its file's number and its index. Reading ends at the first frame that is torn or not authentic.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, BufRead, BufReader, Read, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use skep_store::{LABEL_BYTES_MAX, Vault};
use skep_sys::file::{Draft, Durability, Mode};

const MAGIC: &str = "skep history 1, ";
const SUFFIX: &str = ".segment";

/// The name of a segment until it is complete. A leftover of a crash is overwritten.
const DRAFT: &str = "draft";

/// The journal's directory and key.
#[derive(Clone)]
pub(crate) struct Directory {
    pub path: PathBuf,
    pub vault: Arc<dyn Vault>,
}

/// A position between two frames.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub number: u64,
    pub bytes: u64,
    frames: u64,
}

pub(crate) struct Reader {
    file: BufReader<File>,
    vault: Arc<dyn Vault>,
    /// Of the oldest key in the file; `None` for a damaged header or an unknown format.
    label: Option<String>,
    pub position: Position,
}

pub(crate) struct Writer {
    file: File,
    vault: Arc<dyn Vault>,
    pub position: Position,
}

/// Encrypts all segments of a directory with the vault's current key, except those whose key is not available. No
/// [`crate::Journal`] may be open on the directory.
///
/// # Errors
/// If a file cannot be read or written: the older keys are still needed then.
pub fn reseal(path: &Path, vault: Arc<dyn Vault>) -> io::Result<()> {
    let directory = Directory {
        path: path.to_owned(),
        vault,
    };
    for number in directory.numbers()? {
        let mut reader = directory.read(number)?;
        if reader.label == Some(directory.vault.label()) {
            continue;
        }
        let Some(first) = reader.frame()? else { continue };
        directory.create(number, |writer| {
            writer.frame(&first)?;
            while let Some(frame) = reader.frame()? {
                writer.frame(&frame)?;
            }
            io::Result::Ok(())
        })?;
    }
    Ok(())
}

impl Directory {
    pub(crate) fn file(&self, number: u64) -> PathBuf {
        self.path.join(format!("{number:010}{SUFFIX}"))
    }

    /// The numbers of the segments, ascending. Other files are ignored.
    pub(crate) fn numbers(&self) -> io::Result<Vec<u64>> {
        let entries = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut numbers = Vec::new();
        for entry in entries {
            let path = entry?.path();
            let number = path
                .file_stem()
                .and_then(|stem| stem.to_str()?.parse::<u64>().ok());
            numbers.extend(number.filter(|number| self.file(*number) == path));
        }
        numbers.sort_unstable();
        Ok(numbers)
    }

    pub(crate) fn read(&self, number: u64) -> io::Result<Reader> {
        let mut file = BufReader::new(File::open(self.file(number))?);
        let mut header = Vec::new();
        let limit = (MAGIC.len() + LABEL_BYTES_MAX + 1) as u64;
        let bytes = file.by_ref().take(limit).read_until(b'\n', &mut header)? as u64;
        let header = String::from_utf8_lossy(&header);
        Ok(Reader {
            file,
            vault: self.vault.clone(),
            label: header.trim_end().strip_prefix(MAGIC).map(str::to_owned),
            position: Position {
                number,
                bytes,
                frames: 0,
            },
        })
    }

    /// Creates or replaces a segment atomically; returns its end.
    pub(crate) fn create<E: From<io::Error>>(
        &self,
        number: u64,
        fill: impl FnOnce(&mut Writer) -> Result<(), E>,
    ) -> Result<Position, E> {
        let mut draft = Draft::at(self.path.join(DRAFT), Mode::PRIVATE)?;
        let header = format!("{MAGIC}{}\n", self.vault.label());
        let mut writer = Writer {
            file: draft.file().try_clone()?,
            vault: self.vault.clone(),
            position: Position {
                number,
                bytes: header.len() as u64,
                frames: 0,
            },
        };
        writer.file.write_all(header.as_bytes())?;
        fill(&mut writer)?;
        draft.commit(&self.file(number), Durability::Synced)?;
        Ok(writer.position)
    }

    /// Continues a segment at a position, cutting off a torn tail.
    pub(crate) fn append(&self, position: Position) -> io::Result<Writer> {
        let file = OpenOptions::new().append(true).open(self.file(position.number))?;
        if file.metadata()?.len() > position.bytes {
            file.set_len(position.bytes)?;
        }
        Ok(Writer {
            file,
            vault: self.vault.clone(),
            position,
        })
    }
}

impl Position {
    fn associated_data(&self) -> Vec<u8> {
        format!("history/{}/{}", self.number, self.frames).into_bytes()
    }

    fn advance(&mut self, sealed: &[u8]) {
        self.bytes += (size_of::<u32>() + sealed.len()) as u64;
        self.frames += 1;
    }
}

impl Reader {
    /// The next frame; `None` at the end of the intact part.
    pub(crate) fn frame(&mut self) -> io::Result<Option<Vec<u8>>> {
        let (Some(_), Ok(length)) = (&self.label, read_up_to(&mut self.file, 4)?.try_into()) else {
            return Ok(None);
        };
        let length = u32::from_le_bytes(length);
        let sealed = read_up_to(&mut self.file, length)?;
        if sealed.len() < length as usize {
            return Ok(None);
        }
        let plain = self.vault.open(&self.position.associated_data(), &sealed).ok();
        Ok(plain.inspect(|_| self.position.advance(&sealed)))
    }
}

impl Writer {
    pub(crate) fn frame(&mut self, plain: &[u8]) -> io::Result<()> {
        let sealed = self.vault.seal(&self.position.associated_data(), plain);
        let length = u32::try_from(sealed.len()).map_err(io::Error::other)?;
        self.file
            .write_all(&[&length.to_le_bytes()[..], &sealed].concat())?;
        self.position.advance(&sealed);
        Ok(())
    }
}

/// Allocates for the bytes that exist, not for a length that may be damaged.
fn read_up_to(file: &mut impl Read, length: u32) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.take(length.into()).read_to_end(&mut bytes)?;
    Ok(bytes)
}
