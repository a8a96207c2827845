//! The length-prefixed records of a snapshot.

use std::io::{self, Read, Write};

use super::frames::damaged;

/// The longest record; a greater length is damage that the checksums missed.
const RECORD_BYTES_MAX: usize = 256 * 1024 * 1024;

pub(super) fn write_record(out: &mut impl Write, record: &[u8]) -> io::Result<()> {
    let len = u32::try_from(record.len()).map_err(io::Error::other)?;
    out.write_all(&len.to_be_bytes())?;
    out.write_all(record)
}

/// Reads the next record into `out`; false at the end.
pub(super) fn read_record(input: &mut impl Read, out: &mut Vec<u8>) -> io::Result<bool> {
    let mut len = [0; 4];
    if input.read(&mut len[..1])? == 0 {
        return Ok(false);
    }
    input.read_exact(&mut len[1..])?;
    let len = u32::from_be_bytes(len) as usize;
    if len > RECORD_BYTES_MAX {
        return Err(damaged("the length of a record is damaged"));
    }
    // Memory grows with the bytes that are there, not with a length that may be damaged.
    if input.take(len as u64).read_to_end(out)? < len {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(true)
}
