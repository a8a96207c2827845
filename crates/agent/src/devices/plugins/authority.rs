//! Replaces the `:authority` of requests. Go's gRPC clients, NVIDIA's plug-in among them, send the path of the socket there, and
//! the `h2` crate resets such streams.
//!
//! Each header is passed on as a literal (RFC 7541, 6.2.2). Strings keep their Huffman coding, so none has to be decoded.

use std::{collections::VecDeque, io};

use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream},
    net::UnixStream,
};
use tokio_util::sync::CancellationToken;

const PREFACE_BYTES: usize = 24;
/// The default of HTTP/2; here also the limit for all headers of a request.
const FRAME_BYTES_MAX: usize = 16_384;

const HEADERS: u8 = 1;
const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;
const PRIORITY_BYTES: usize = 5;

const STATIC_ENTRIES: usize = 61;
/// A table of 4,096 bytes has no more. Indexes count from the newest entry, so evicting late does no harm.
const DYNAMIC_ENTRIES_MAX: usize = 128;

/// The name by its index, and spelt out.
const AUTHORITY: [&[u8]; 2] = [b"\x01", b"\x00\x0a:authority"];
const LOCALHOST: &[u8] = b"\x09localhost";

/// The client's dynamic table, newest first: names and values, encoded as parts of a literal.
#[derive(Default)]
struct Table(VecDeque<[Vec<u8>; 2]>);

/// The server's end of a client's connection.
pub(super) fn replace(client: UnixStream, stop: CancellationToken) -> DuplexStream {
    let (server, relay) = tokio::io::duplex(FRAME_BYTES_MAX);
    tokio::spawn(async move {
        let (requests, mut to_client) = client.into_split();
        let (mut responses, to_server) = tokio::io::split(relay);
        tokio::select! {
            _ = forward(requests, to_server) => {}
            _ = tokio::io::copy(&mut responses, &mut to_client) => {}
            () = stop.cancelled() => {}
        }
    });
    server
}

async fn forward(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut preface = [0; PREFACE_BYTES];
    from.read_exact(&mut preface).await?;
    to.write_all(&preface).await?;
    let mut table = Table::default();
    loop {
        let mut head = [0; 9];
        from.read_exact(&mut head).await?;
        let [high, middle, low, kind, flags, ..] = head;
        let length = u32::from_be_bytes([0, high, middle, low]) as usize;
        if length > FRAME_BYTES_MAX {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let mut payload = vec![0; length];
        from.read_exact(&mut payload).await?;
        if kind == HEADERS {
            payload = header_block(&payload, flags)
                .and_then(|block| table.rewrite(block))
                .ok_or(io::ErrorKind::InvalidData)?;
            head[..3].copy_from_slice(&(payload.len() as u32).to_be_bytes()[1..]);
            head[4] = flags & !(PADDED | PRIORITY);
        }
        to.write_all(&head).await?;
        to.write_all(&payload).await?;
    }
}

/// `None` if the frame is malformed, or the headers go on in another.
fn header_block(mut payload: &[u8], flags: u8) -> Option<&[u8]> {
    if flags & PADDED != 0 {
        let padding = usize::from(*payload.split_off_first()?);
        payload = &payload[..payload.len().checked_sub(padding)?];
    }
    if flags & PRIORITY != 0 {
        payload = payload.get(PRIORITY_BYTES..)?;
    }
    (flags & END_HEADERS != 0).then_some(payload)
}

impl Table {
    fn rewrite(&mut self, mut block: &[u8]) -> Option<Vec<u8>> {
        let mut output = Vec::new();
        while let Some(&first) = block.first() {
            match first {
                // An entry of a table.
                0x80.. => match integer(&mut block, 0x7f)?.checked_sub(STATIC_ENTRIES + 1) {
                    Some(index) => output.extend(self.0.get(index)?.concat()),
                    None => output.push(first),
                },
                // A literal that enters the table.
                0x40..=0x7f => {
                    let header = self.literal(&mut block, 0x3f)?;
                    output.extend(header.concat());
                    self.0.push_front(header);
                    self.0.truncate(DYNAMIC_ENTRIES_MAX);
                }
                // A new size of the table.
                0x20..=0x3f => {
                    integer(&mut block, 0x1f)?;
                }
                _ => output.extend(self.literal(&mut block, 0x0f)?.concat()),
            }
            if output.len() > FRAME_BYTES_MAX {
                return None;
            }
        }
        Some(output)
    }

    fn literal(&self, block: &mut &[u8], mask: u8) -> Option<[Vec<u8>; 2]> {
        let name = match integer(block, mask)? {
            0 => [[0].as_slice(), string(block)?].concat(),
            index @ 1..15 => vec![index as u8],
            index @ 15..=STATIC_ENTRIES => vec![15, index as u8 - 15],
            index => self.0.get(index - STATIC_ENTRIES - 1)?[0].clone(),
        };
        let stated = string(block)?;
        let value = if AUTHORITY.contains(&name.as_slice()) {
            LOCALHOST
        } else {
            stated
        };
        Some([name, value.to_vec()])
    }
}

/// Takes an integer that begins in the bits of `mask`.
fn integer(block: &mut &[u8], mask: u8) -> Option<usize> {
    let mut number = usize::from(*block.split_off_first()? & mask);
    if number < usize::from(mask) {
        return Some(number);
    }
    for shift in [0, 7, 14] {
        let byte = *block.split_off_first()?;
        number += usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

/// Takes a string together with its length.
fn string<'a>(block: &mut &'a [u8]) -> Option<&'a [u8]> {
    let whole = *block;
    let length = integer(block, 0x7f)?;
    block.split_off(..length)?;
    Some(&whole[..whole.len() - block.len()])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_later_request_that_refers_to_the_table_gets_the_same_headers() {
        let mut table = Table::default();
        let first = table
            .rewrite(b"\x83\x41\x07/a.sock\x5f\x01x\x40\x02te\x01y")
            .unwrap();
        assert_eq!(first, b"\x83\x01\x09localhost\x0f\x10\x01x\x00\x02te\x01y");
        assert_eq!(table.rewrite(b"\x83\xc0\xbf\xbe"), Some(first));
        assert_eq!(table.rewrite(b"\xc1"), None);
    }

    proptest! {
        #[test]
        fn rewritten_headers_need_no_table(block in prop::collection::vec(any::<u8>(), 0..12), flags in any::<u8>()) {
            if let Some(output) = header_block(&block, flags).and_then(|block| Table::default().rewrite(block)) {
                prop_assert_eq!(Table::default().rewrite(&output), Some(output));
            }
        }
    }
}
