//! Encodes and decodes SPDY frames.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use flate2::{Decompress, FlushDecompress};

use super::dictionary::dictionary;

/// The control bit and version 3.
const CONTROL: u32 = 0x8003_0000;
const SYN_STREAM: u32 = CONTROL | 1;
const SYN_REPLY: u32 = CONTROL | 2;
const RST_STREAM: u32 = CONTROL | 3;
const PING: u32 = CONTROL | 6;
const HEADERS: u32 = CONTROL | 8;

const STREAM_ID: u32 = 0x7fff_ffff;
const FIN: u8 = 1;
const REFUSED_STREAM: u32 = 3;

const HEADER_BLOCK_BYTES_MAX: usize = 16 << 10;

/// Opens a zlib stream with a preset dictionary, named by its Adler-32 checksum.
const ZLIB_HEADER: [u8; 6] = [0x78, 0x20, 0xe3, 0xc6, 0xa7, 0xc2];

/// A stored deflate block with a count of zero headers, and a sync flush. Replies need no compressor.
const NO_HEADERS: [u8; 14] = [0, 4, 0, !4, !0, 0, 0, 0, 0, 0, 0, 0, !0, !0];

/// A frame from the client; each begins with the id of its stream or ping.
#[derive(Debug, PartialEq, Eq)]
pub enum Frame {
    /// A new stream with its headers, whose names are in lower case.
    Open(u32, BTreeMap<String, String>),
    /// Data, and whether the client closes its half of the stream with it.
    Data(u32, Bytes, bool),
    /// The client aborts a stream.
    Reset(u32),
    /// Odd ids are the client's and want an echo.
    Ping(u32),
}

/// A violation of the protocol, which ends the connection.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid SPDY frame: {0}")]
pub struct FrameError(&'static str);

const TRUNCATED: FrameError = FrameError("truncated");

/// Splits a byte stream into frames.
#[derive(Debug)]
pub struct Decoder {
    buffer: BytesMut,
    /// All header blocks of a connection are one zlib stream.
    headers: Decompress,
}

impl Default for Decoder {
    fn default() -> Self {
        Self {
            buffer: BytesMut::new(),
            headers: Decompress::new(true),
        }
    }
}

impl Decoder {
    /// Adds received bytes.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The next complete frame; settings, window updates and the like are skipped.
    ///
    /// # Errors
    /// If a frame is malformed.
    pub fn pop(&mut self) -> Result<Option<Frame>, FrameError> {
        while let Some(mut head) = self.buffer.get(..8) {
            let word = head.get_u32();
            let flags = head.get_u8();
            let length = head.get_uint(3) as usize;
            if self.buffer.len() < 8 + length {
                break;
            }
            let payload = self.buffer.split_to(8 + length).freeze().slice(8..);
            if let Some(frame) = self.frame(word, flags, payload)? {
                return Ok(Some(frame));
            }
        }
        Ok(None)
    }

    fn frame(&mut self, word: u32, flags: u8, payload: Bytes) -> Result<Option<Frame>, FrameError> {
        let id = payload
            .first_chunk()
            .map(|id| u32::from_be_bytes(*id))
            .ok_or(TRUNCATED);
        Ok(Some(match word {
            ..=STREAM_ID => Frame::Data(word, payload, flags & FIN != 0),
            SYN_STREAM => {
                let block = self.inflate(payload.get(10..).ok_or(TRUNCATED)?)?;
                Frame::Open(id? & STREAM_ID, headers(&block).ok_or(TRUNCATED)?)
            }
            RST_STREAM => Frame::Reset(id? & STREAM_ID),
            PING => Frame::Ping(id?),
            SYN_REPLY | HEADERS => return self.inflate(payload.get(4..).ok_or(TRUNCATED)?).map(|_| None),
            _ if word & 0xffff_0000 == CONTROL => return Ok(None),
            _ => return Err(FrameError("the version is not 3")),
        }))
    }

    fn inflate(&mut self, compressed: &[u8]) -> Result<Vec<u8>, FrameError> {
        let mut block = Vec::with_capacity(HEADER_BLOCK_BYTES_MAX);
        let before = self.headers.total_in();
        let mut result = self
            .headers
            .decompress_vec(compressed, &mut block, FlushDecompress::Sync);
        if result
            .as_ref()
            .is_err_and(|error| error.needs_dictionary().is_some())
        {
            let rest = compressed
                .get((self.headers.total_in() - before) as usize..)
                .ok_or(TRUNCATED)?;
            result = self.headers.set_dictionary(&dictionary()).and_then(|_| {
                self.headers
                    .decompress_vec(rest, &mut block, FlushDecompress::Sync)
            });
        }
        match result {
            Ok(_) if block.len() < HEADER_BLOCK_BYTES_MAX => Ok(block),
            Ok(_) => Err(FrameError("the headers are too large")),
            Err(_) => Err(FrameError("the headers are not zlib data")),
        }
    }
}

fn headers(mut block: &[u8]) -> Option<BTreeMap<String, String>> {
    let count = block.try_get_u32().ok()?;
    let mut text = || {
        let length = block.try_get_u32().ok()? as usize;
        Some(String::from_utf8_lossy(block.split_off(..length)?).into_owned())
    };
    (0..count)
        .map(|_| Some((text()?.to_ascii_lowercase(), text()?)))
        .collect()
}

/// Accepts a stream; `is_first` for the first reply on a connection.
pub(super) fn reply(stream: u32, is_first: bool) -> Bytes {
    let header: &[u8] = if is_first { &ZLIB_HEADER } else { &[] };
    encode(
        SYN_REPLY,
        0,
        &[&stream.to_be_bytes(), header, &NO_HEADERS].concat(),
    )
}

pub(super) fn refuse(stream: u32) -> Bytes {
    encode(
        RST_STREAM,
        0,
        [stream, REFUSED_STREAM].map(u32::to_be_bytes).as_flattened(),
    )
}

pub(super) fn ping(id: u32) -> Bytes {
    encode(PING, 0, &id.to_be_bytes())
}

/// `data` is shorter than 16 MiB, as all gRPC messages from agents are.
pub(super) fn data(stream: u32, data: &[u8]) -> Bytes {
    encode(stream, 0, data)
}

/// Closes the server's half of a stream.
pub(super) fn finish(stream: u32) -> Bytes {
    encode(stream, FIN, &[])
}

fn encode(word: u32, flags: u8, payload: &[u8]) -> Bytes {
    let mut frame = BytesMut::with_capacity(8 + payload.len());
    frame.put_u32(word);
    frame.put_u8(flags);
    frame.put_uint(payload.len() as u64, 3);
    frame.put_slice(payload);
    frame.freeze()
}

#[cfg(test)]
mod tests {
    use flate2::{Compress, Compression, FlushCompress};

    use super::*;

    /// Opens streams 1, 3, … with these values of the header `streamType`.
    fn opening(types: &[&str]) -> Vec<u8> {
        let mut zlib = Compress::new(Compression::best(), true);
        zlib.set_dictionary(&dictionary()).unwrap();
        let frames = types.iter().zip((1_u32..).step_by(2)).flat_map(|(value, id)| {
            let length = (value.len() as u32).to_be_bytes();
            let block = [
                b"\0\0\0\x01\0\0\0\x0astreamType".as_slice(),
                &length,
                value.as_bytes(),
            ]
            .concat();
            let mut payload = Vec::with_capacity(4096);
            payload.extend(id.to_be_bytes().into_iter().chain([0; 6]));
            zlib.compress_vec(&block, &mut payload, FlushCompress::Sync)
                .unwrap();
            encode(SYN_STREAM, 0, &payload)
        });
        frames.collect()
    }

    #[test]
    fn frames_may_arrive_byte_by_byte() {
        let settings = encode(CONTROL | 4, 0, &[0; 4]);
        let bytes = [
            opening(&["error", "stdin"]).into(),
            settings,
            data(3, b"hi"),
            finish(3),
            ping(7),
            refuse(1),
        ]
        .concat();
        let mut decoder = Decoder::default();
        let frames = bytes.chunks(1).filter_map(|byte| {
            decoder.push(byte);
            decoder.pop().unwrap()
        });
        let open = |id, value: &str| Frame::Open(id, [("streamtype".into(), value.into())].into());
        assert_eq!(
            frames.collect::<Vec<_>>(),
            [
                open(1, "error"),
                open(3, "stdin"),
                Frame::Data(3, "hi".into(), false),
                Frame::Data(3, Bytes::new(), true),
                Frame::Ping(7),
                Frame::Reset(1)
            ]
        );
    }

    #[test]
    fn replies_are_one_zlib_stream_of_empty_header_blocks() {
        let mut decoder = Decoder::default();
        for is_first in [true, false] {
            assert_eq!(decoder.inflate(&reply(1, is_first)[12..]).unwrap(), [0; 4]);
        }
    }

    #[test]
    fn malformed_frames_are_refused() {
        for (bytes, why) in [
            (
                opening(&[&"x".repeat(1 << 20)]).into(),
                "the headers are too large",
            ),
            (encode(SYN_STREAM, 0, &[1; 20]), "the headers are not zlib data"),
            (encode(PING, 0, &[1]), "truncated"),
            (encode(0x8002_0001, 0, &[]), "the version is not 3"),
        ] {
            let mut decoder = Decoder::default();
            decoder.push(&bytes);
            assert_eq!(decoder.pop(), Err(FrameError(why)));
        }
    }
}
