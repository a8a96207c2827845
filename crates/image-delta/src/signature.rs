//! Content-defined chunks. A signature is the logarithm of their average size, followed by the hash of each.

use std::{
    collections::HashMap,
    fs::File,
    io::{Result, Seek},
};

use fastcdc::v2020::StreamCDC;
use ring::digest::{SHA256, digest};

use crate::invalid;

/// Keeps a signature within 2 MiB.
const CHUNKS_MAX: usize = 1 << 18;
const SIZE_LOG_MIN: u8 = 10;
const SIZE_LOG_MAX: u8 = 20;

type Hash = [u8; 8];

/// A parsed signature.
pub(crate) struct Signature {
    pub size_log: u8,
    numbers: HashMap<Hash, u32>,
}

impl Signature {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self> {
        let [size_log @ SIZE_LOG_MIN..=SIZE_LOG_MAX, hashes @ ..] = bytes else {
            return Err(invalid("unknown format of signature"));
        };
        let hashes = hashes.as_chunks().0.iter().copied().take(CHUNKS_MAX);
        Ok(Self {
            size_log: *size_log,
            numbers: hashes.zip(0..).collect(),
        })
    }

    /// The number of an equal chunk in the base.
    pub(crate) fn find(&self, chunk: &[u8]) -> Option<u32> {
        self.numbers.get(&hash(chunk)).copied()
    }
}

/// The signature of a file, and the boundaries of its chunks.
pub(crate) fn sign(file: &File) -> Result<(Vec<u8>, Vec<u64>)> {
    let average = file.metadata()?.len() / (CHUNKS_MAX as u64 / 4);
    let size_log = (average.max(1).ilog2() as u8).clamp(SIZE_LOG_MIN, SIZE_LOG_MAX);
    let mut signature = vec![size_log];
    let mut boundaries = vec![0];
    let mut end = 0;
    for chunk in chunks(file, size_log)?.take(CHUNKS_MAX) {
        let chunk = chunk?;
        signature.extend(hash(&chunk));
        end += chunk.len() as u64;
        boundaries.push(end);
    }
    Ok((signature, boundaries))
}

pub(crate) fn chunks(mut file: &File, size_log: u8) -> Result<impl Iterator<Item = Result<Vec<u8>>>> {
    file.rewind()?;
    let average = 1 << size_log;
    let chunks = StreamCDC::new(std::io::BufReader::new(file), average / 4, average, average * 8);
    Ok(chunks.map(|chunk| Ok(chunk?.data)))
}

fn hash(chunk: &[u8]) -> Hash {
    *digest(&SHA256, chunk)
        .as_ref()
        .first_chunk()
        .expect("SHA-256 has 32 bytes")
}
