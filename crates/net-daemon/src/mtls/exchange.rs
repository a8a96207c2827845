//! Finds requests and their responses in the bytes of a connection, without buffering or changing them.

use std::{collections::BTreeMap, time::Instant};

use skep_proto::FlowCounters;

/// RFC 9113, sections 3.4, 4.1 and 6.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const FRAME_HEADER_BYTES: usize = 9;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;

/// Further unanswered requests of a connection are not timed.
const STREAMS_MAX: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sender {
    Client,
    Server,
}

/// The unanswered requests of a connection.
#[derive(Debug, Default)]
pub(super) struct Exchanges {
    /// Decided by the client's first bytes.
    is_http2: Option<bool>,
    /// In other protocols, the sides take turns: a response is the server's first data after the client's last.
    requested_at: Option<Instant>,
    /// By [`Sender`].
    frames: [Frames; 2],
    streams: BTreeMap<u32, Instant>,
    last_stream: u32,
}

/// The position in a sequence of HTTP/2 frames.
#[derive(Debug, Default)]
struct Frames {
    header: Vec<u8>,
    payload_left: usize,
}

impl Exchanges {
    pub(super) fn observe(
        &mut self,
        sender: Sender,
        mut bytes: &[u8],
        now: Instant,
        counters: &mut FlowCounters,
    ) {
        if sender == Sender::Client && self.is_http2.is_none() {
            self.is_http2 = Some(bytes.starts_with(PREFACE));
            bytes = bytes.strip_prefix(PREFACE).unwrap_or(bytes);
        }
        if self.is_http2 == Some(false) {
            return self.observe_alternating(sender, bytes, now, counters);
        }
        // A server may send its settings before the client's preface.
        while let Some((kind, stream)) = self.frames[sender as usize].next(&mut bytes) {
            match (kind, sender) {
                (HEADERS, Sender::Client)
                    if stream > self.last_stream && self.streams.len() < STREAMS_MAX =>
                {
                    self.last_stream = stream;
                    self.streams.insert(stream, now);
                }
                (HEADERS, Sender::Server) | (RST_STREAM, _) => {
                    if let Some(requested_at) = self.streams.remove(&stream).filter(|_| kind == HEADERS) {
                        counters.observe(now - requested_at);
                    }
                }
                _ => {}
            }
        }
    }

    fn observe_alternating(
        &mut self,
        sender: Sender,
        bytes: &[u8],
        now: Instant,
        counters: &mut FlowCounters,
    ) {
        if sender == Sender::Client {
            self.requested_at = Some(now);
        } else if let Some(requested_at) = self.requested_at.take() {
            counters.observe(now - requested_at);
            let is_error = matches!(bytes.strip_prefix(b"HTTP/1."), Some([_, b' ', b'5', ..]));
            counters.server_errors += u64::from(is_error);
        }
    }
}

impl Frames {
    /// Consumes bytes up to the end of the next frame header, and returns its type and stream.
    fn next(&mut self, bytes: &mut &[u8]) -> Option<(u8, u32)> {
        let mut take = |count: usize| bytes.split_off(..count.min(bytes.len())).unwrap_or_default();
        self.payload_left -= take(self.payload_left).len();
        self.header.extend(take(FRAME_HEADER_BYTES - self.header.len()));
        let [high, middle, low, kind, _flags, stream @ ..] =
            *self.header.first_chunk::<FRAME_HEADER_BYTES>()?;
        self.header.clear();
        self.payload_left = u32::from_be_bytes([0, high, middle, low]) as usize;
        Some((kind, u32::from_be_bytes(stream)))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{
        Sender::{Client, Server},
        *,
    };

    /// Responses, their summed latency in milliseconds, and server errors.
    fn count<'a>(reads: impl IntoIterator<Item = (u64, Sender, &'a [u8])>) -> [u64; 3] {
        let mut exchanges = Exchanges::default();
        let mut counters = FlowCounters::default();
        let start = Instant::now();
        for (millis, sender, bytes) in reads {
            exchanges.observe(
                sender,
                bytes,
                start + Duration::from_millis(millis),
                &mut counters,
            );
        }
        [
            counters.response_count(),
            counters.latency_micros / 1000,
            counters.server_errors,
        ]
    }

    fn frame(kind: u8, stream: u8) -> Vec<u8> {
        [&[0, 0, 20, kind, 0, 0, 0, 0, stream][..], &[HEADERS; 20]].concat()
    }

    #[test]
    fn a_response_is_timed_from_the_end_of_its_request() {
        let reads = [
            (0, Server, "a greeting is no response"),
            (1, Client, "POST / HTTP/1.1"),
            (5, Client, "body"),
            (8, Server, "HTTP/1.1 200 OK"),
            (9, Server, "HTTP/1.1 500 in a body"),
            (20, Client, "GET / HTTP/1.1"),
            (30, Server, "HTTP/1.1 503 Busy"),
        ];
        assert_eq!(
            count(reads.map(|(at, sender, text)| (at, sender, text.as_bytes()))),
            [2, 13, 1]
        );
    }

    #[test]
    fn http2_streams_are_timed_apart_however_their_frames_are_split() {
        const PING: u8 = 6;
        let frames = [
            (1, Client, [1, 3, 5].map(|stream| frame(HEADERS, stream)).concat()),
            (2, Server, [frame(PING, 0), frame(RST_STREAM, 5)].concat()),
            (4, Server, frame(HEADERS, 3)),
            // Trailers.
            (5, Client, frame(HEADERS, 3)),
            (6, Server, frame(HEADERS, 3)),
            (11, Server, frame(HEADERS, 1)),
        ];
        for size in 1..90 {
            let reads = frames
                .iter()
                .flat_map(|(at, sender, bytes)| bytes.chunks(size).map(|chunk| (*at, *sender, chunk)));
            assert_eq!(
                count([(0, Client, PREFACE)].into_iter().chain(reads)),
                [2, 13, 0],
                "{size}"
            );
        }
    }
}
