//! Splits a log with the engine's timestamps into lines. Pure.

use skep_proto::LogLine;

/// The rest of a longer line is left out.
const LINE_BYTES_MAX: usize = 256 << 10;

/// For one stream of a container.
#[derive(Default)]
pub(super) struct Splitter {
    stderr: bool,
    /// The start of a line.
    pending: Vec<u8>,
}

impl Splitter {
    pub(super) fn new(stderr: bool) -> Self {
        Self {
            stderr,
            pending: Vec::new(),
        }
    }

    /// The lines that a chunk completes.
    pub(super) fn push(&mut self, chunk: &[u8]) -> Vec<LogLine> {
        let mut lines = Vec::new();
        for piece in chunk.split_inclusive(|byte| *byte == b'\n') {
            let remaining = LINE_BYTES_MAX - self.pending.len();
            self.pending
                .extend_from_slice(&piece[..piece.len().min(remaining)]);
            if piece.ends_with(b"\n") {
                lines.extend(self.finish());
            }
        }
        lines
    }

    /// The pending line, also without a line break.
    pub(super) fn finish(&mut self) -> Option<LogLine> {
        let bytes = std::mem::take(&mut self.pending);
        let stamp = &bytes[..=bytes.iter().position(|byte| *byte == b' ')?];
        let time: jiff::Timestamp = str::from_utf8(stamp).ok()?.trim_end().parse().ok()?;
        // Docker splits a line after 16 KiB, also within a character, and repeats its timestamp before each part.
        let mut text = Vec::new();
        let mut rest = &bytes[..];
        while let Some(part) = rest.strip_prefix(stamp) {
            let end = memchr::memmem::find(part, stamp).unwrap_or(part.len());
            text.extend_from_slice(&part[..end]);
            rest = &part[end..];
        }
        Some(LogLine {
            time_nanos: i64::try_from(time.as_nanosecond()).ok()?,
            stderr: self.stderr,
            text: String::from_utf8_lossy(&text)
                .trim_end_matches(['\r', '\n'])
                .to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAMP: &[u8] = b"1970-01-01T00:00:01.000000007Z ";

    #[test]
    fn parts_are_joined_and_an_endless_line_is_cut() {
        let mut splitter = Splitter::new(true);
        let endless = vec![b'x'; 3 * LINE_BYTES_MAX];
        let chunks = [
            STAMP,
            b"a\xc3",
            STAMP,
            b"\xa4 b\r\n",
            STAMP,
            b"\n",
            STAMP,
            &endless,
            b"\n",
            STAMP,
            b"\xff end",
        ];
        let mut lines = Vec::from_iter(chunks.iter().flat_map(|chunk| splitter.push(chunk)));
        lines.extend(splitter.finish());
        let texts = Vec::from_iter(lines.iter().map(|line| line.text.as_str()));
        assert_eq!(
            texts,
            [
                "aä b",
                "",
                &"x".repeat(LINE_BYTES_MAX - STAMP.len()),
                "\u{fffd} end"
            ]
        );
        assert!(
            lines
                .iter()
                .all(|line| line.stderr && line.time_nanos == 1_000_000_007)
        );
    }
}
