//! A layer as the classic store keeps it: its files in a directory, and the rest of its tar stream in a list of the library tar-split.

use std::{
    ffi::OsString,
    fs::File,
    io::{self, BufReader, Cursor, Read},
    os::unix::ffi::OsStringExt,
    path::{Path, PathBuf},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use flate2::read::GzDecoder;
use futures::{StreamExt, stream};
use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use serde::Deserialize;

use crate::{
    ByteStream, Error, Result,
    stream::{CHUNK_BYTES, blocking},
};

const ENTRY_FILE: u8 = 1;
const ENTRY_SEGMENT: u8 = 2;

#[derive(Debug)]
pub(super) struct SplitLayer {
    list: PathBuf,
    directory: PathBuf,
    size: u64,
}

/// A line of the list. Bytes are in Base64; a name that is not UTF-8 is in `name_raw`.
#[derive(Deserialize)]
struct Entry {
    r#type: u8,
    name: Option<String>,
    name_raw: Option<String>,
    size: Option<u64>,
    payload: Option<String>,
}

/// A part of the tar stream.
enum Piece {
    /// Headers and padding.
    Bytes(Vec<u8>),
    File {
        /// Within the layer.
        path: PathBuf,
        size: u64,
    },
}

/// Reads the pieces one after another.
struct Assembly {
    directory: File,
    pieces: Box<dyn Iterator<Item = io::Result<Piece>> + Send>,
    current: Box<dyn Read + Send>,
}

impl SplitLayer {
    /// Blocks. Fails unless the directory has every file of the list, with its size.
    pub(super) fn open(list: PathBuf, directory: PathBuf) -> io::Result<Self> {
        let mut size = 0;
        let root = File::open(&directory)?;
        for piece in pieces(&list)? {
            size += match piece? {
                Piece::Bytes(bytes) => bytes.len() as u64,
                Piece::File { path, size } => {
                    let found = open_in(&root, &path, OFlag::O_PATH)?.metadata()?;
                    if !found.is_file() || found.len() != size {
                        return Err(io::Error::other(format!("{path:?} is not the layer's file")));
                    }
                    size
                }
            };
        }
        Ok(Self {
            list,
            directory,
            size,
        })
    }

    /// Of the tar stream.
    pub(super) fn size(&self) -> u64 {
        self.size
    }

    /// The tar stream, not verified.
    pub(super) fn stream(&self) -> Result<ByteStream> {
        let assembly = Assembly {
            directory: File::open(&self.directory).map_err(Error::disk(&self.directory))?,
            pieces: Box::new(pieces(&self.list).map_err(Error::disk(&self.list))?),
            current: Box::new(io::empty()),
        };
        let step = |mut assembly: Assembly| {
            blocking(move || {
                let chunk = assembly.next_chunk().map_err(|error| {
                    Error::Disk(format!("cannot read a layer in the engine's directory: {error}"))
                })?;
                Ok((!chunk.is_empty()).then_some((chunk, assembly)))
            })
        };
        Ok(stream::try_unfold(assembly, step).boxed())
    }
}

fn pieces(list: &Path) -> io::Result<impl Iterator<Item = io::Result<Piece>> + use<>> {
    let lines = BufReader::new(GzDecoder::new(File::open(list)?));
    let entries = serde_json::Deserializer::from_reader(lines).into_iter::<Entry>();
    Ok(entries.map(|entry| entry?.piece()))
}

impl Entry {
    fn piece(self) -> io::Result<Piece> {
        let decode = |text: String| BASE64_STANDARD.decode(text).map_err(io::Error::other);
        match (self.r#type, self.size.unwrap_or(0)) {
            (ENTRY_SEGMENT, _) => decode(self.payload.unwrap_or_default()).map(Piece::Bytes),
            // Directories, links and whiteouts too.
            (ENTRY_FILE, 0) => Ok(Piece::Bytes(Vec::new())),
            (ENTRY_FILE, size) => {
                let name = match self.name_raw {
                    Some(raw) => OsString::from_vec(decode(raw)?),
                    None => self.name.unwrap_or_default().into(),
                };
                let path = name.into();
                Ok(Piece::File { path, size })
            }
            (other, _) => Err(io::Error::other(format!(
                "tar-split has the unknown type {other}"
            ))),
        }
    }
}

/// Resolves links and `..` as the engine did when it unpacked the layer: with the layer's directory as the root.
fn open_in(directory: &File, path: &Path, flags: OFlag) -> io::Result<File> {
    let how = OpenHow::new()
        .flags(flags | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC)
        .resolve(ResolveFlag::RESOLVE_IN_ROOT);
    Ok(openat2(directory, path, how)?.into())
}

impl Assembly {
    /// Empty at the end.
    fn next_chunk(&mut self) -> io::Result<Bytes> {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        loop {
            let free_bytes = (CHUNK_BYTES - chunk.len()) as u64;
            self.current.by_ref().take(free_bytes).read_to_end(&mut chunk)?;
            if chunk.len() == CHUNK_BYTES {
                return Ok(chunk.into());
            }
            self.current = match self.pieces.next().transpose()? {
                Some(Piece::Bytes(bytes)) => Box::new(Cursor::new(bytes)),
                Some(Piece::File { path, size }) => {
                    Box::new(open_in(&self.directory, &path, OFlag::O_RDONLY)?.take(size))
                }
                None => return Ok(chunk.into()),
            };
        }
    }
}
