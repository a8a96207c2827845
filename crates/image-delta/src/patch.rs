//! A patch is a zstd stream: the gzip frames with their length, then one instruction for each chunk of tokens.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Cursor, ErrorKind, Read, Result, Seek, SeekFrom, Write},
    os::unix::fs::FileExt,
    path::Path,
};

use crate::{
    gzip, invalid, read_array,
    signature::{self, Signature},
};

/// Followed by the number of a chunk of the base, relative to the last one.
const COPY: u8 = 0;
/// Followed by a length and that many bytes.
const INSERT: u8 = 1;

const ZSTD_LEVEL: i32 = 6;

/// The blobs that the receiver has, as tokens in a temporary file.
pub struct Base {
    tokens: File,
    signature: Vec<u8>,
    boundaries: Vec<u64>,
}

impl Base {
    /// Needs about twice the size of the blobs in the directory `scratch`.
    pub fn new(blobs: &[File], scratch: &Path) -> Result<Self> {
        let tokens = tempfile::tempfile_in(scratch)?;
        for blob in blobs {
            append_tokens(blob, &tokens)?;
        }
        let (signature, boundaries) = signature::sign(&tokens)?;
        Ok(Self {
            tokens,
            signature,
            boundaries,
        })
    }

    /// The input for [`diff`].
    pub fn signature(&self) -> &[u8] {
        &self.signature
    }

    /// Writes the sender's blob. Fails if it would be larger than `size`.
    pub fn apply(&self, patch: impl Read, size: u64, output: &File) -> Result<()> {
        let mut patch = BufReader::new(zstd::Decoder::new(patch)?);
        let frames = read_sized(&mut patch)?;
        let mut tokens = BufReader::new(Patched {
            base: self,
            patch,
            chunk: Cursor::default(),
            last: 0,
        });
        let mut output = Bounded { output, left: size };
        if frames.is_empty() {
            return io::copy(&mut tokens, &mut output).map(drop);
        }
        gzip::join(&frames, tokens, &mut output)
    }

    fn chunk(&self, number: u32) -> Result<Vec<u8>> {
        let Some(&[start, end, ..]) = self.boundaries.get(number as usize..) else {
            return Err(invalid("the patch is for another base"));
        };
        let mut chunk = vec![0; (end - start) as usize];
        self.tokens.read_exact_at(&mut chunk, start)?;
        Ok(chunk)
    }
}

/// Writes the patch from the base with this signature to `blob`. Equal inputs give equal patches.
pub fn diff(signature: &[u8], blob: &File, scratch: &Path, patch: impl Write) -> Result<()> {
    let signature = Signature::parse(signature)?;
    let tokens = tempfile::tempfile_in(scratch)?;
    let mut patch = zstd::Encoder::new(patch, ZSTD_LEVEL)?;
    write_sized(&mut patch, &append_tokens(blob, &tokens)?)?;
    let mut last = 0;
    for chunk in signature::chunks(&tokens, signature.size_log)? {
        let chunk = chunk?;
        if let Some(number) = signature.find(&chunk) {
            patch.write_all(&[COPY])?;
            patch.write_all(&number.wrapping_sub(last).to_le_bytes())?;
            last = number;
        } else {
            patch.write_all(&[INSERT])?;
            write_sized(&mut patch, &chunk)?;
        }
    }
    patch.finish().map(drop)
}

/// Returns the frames. A blob that is not gzip has none, and its bytes are its tokens.
fn append_tokens(mut blob: &File, mut tokens: &File) -> Result<Vec<u8>> {
    let start = tokens.stream_position()?;
    blob.rewind()?;
    match gzip::split(BufReader::new(blob), BufWriter::new(tokens)) {
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            tokens.set_len(start)?;
            tokens.seek(SeekFrom::Start(start))?;
            blob.rewind()?;
            io::copy(&mut blob, &mut tokens).map(|_| Vec::new())
        }
        frames => frames,
    }
}

fn write_sized(output: &mut impl Write, bytes: &[u8]) -> Result<()> {
    output.write_all(&(bytes.len() as u32).to_le_bytes())?;
    output.write_all(bytes)
}

fn read_sized(input: &mut impl Read) -> Result<Vec<u8>> {
    let length = u32::from_le_bytes(read_array(input)?) as usize;
    if length > gzip::FRAMES_BYTES_MAX {
        return Err(invalid("a part of the patch is too large"));
    }
    let mut bytes = vec![0; length];
    input.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// The sender's tokens.
struct Patched<'a, R> {
    base: &'a Base,
    patch: R,
    chunk: Cursor<Vec<u8>>,
    last: u32,
}

impl<R: BufRead> Read for Patched<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        if self.chunk.fill_buf()?.is_empty() && !self.patch.fill_buf()?.is_empty() {
            self.chunk = Cursor::new(match read_array(&mut self.patch)? {
                [COPY] => {
                    self.last = self
                        .last
                        .wrapping_add(u32::from_le_bytes(read_array(&mut self.patch)?));
                    self.base.chunk(self.last)?
                }
                [INSERT] => read_sized(&mut self.patch)?,
                _ => return Err(invalid("unknown instruction")),
            });
        }
        self.chunk.read(buffer)
    }
}

struct Bounded<'a> {
    output: &'a File,
    left: u64,
}

impl Write for Bounded<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        self.left = self
            .left
            .checked_sub(bytes.len() as u64)
            .ok_or_else(|| invalid("the result is too large"))?;
        self.output.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> Result<()> {
        self.output.flush()
    }
}
