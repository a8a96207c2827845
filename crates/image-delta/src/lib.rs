//! Binary patches between blobs, in the manner of rsync: the receiver sends the signature of its [`Base`], the sender answers
//! with a [`diff`], and the receiver applies it.
//!
//! One changed byte changes the whole rest of a gzip file, and compressing its content again would give another digest. So
//! only the Huffman coding is removed. The remaining literals and matches resynchronize soon after a change, and encode to
//! the original bit for bit, whichever program compressed it.
//!
//! All functions block. Chunk hashes are short: the caller has to check the result against a digest.
//! Bundles store patches, so the tokens and the boundaries of chunks are part of their format.

mod bits;
mod choice;
mod gzip;
mod huffman;
mod patch;
mod signature;
#[cfg(test)]
mod tests;

pub use choice::{BLOB_BYTES_MIN, likely_bases};
pub use patch::{Base, diff};

fn invalid(why: &'static str) -> std::io::Error {
    std::io::Error::new(std::io::ErrorKind::InvalidData, why)
}

fn read_array<const N: usize>(input: &mut impl std::io::Read) -> std::io::Result<[u8; N]> {
    let mut bytes = [0; N];
    input.read_exact(&mut bytes)?;
    Ok(bytes)
}
