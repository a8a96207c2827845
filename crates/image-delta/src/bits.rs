//! Bit streams in DEFLATE's order: the least significant bit first. A call moves at most 16 bits.

use std::io::{BufRead, Result};

use crate::invalid;

pub(crate) struct BitReader<R> {
    input: R,
    bits: u64,
    count: u32,
    /// Receives a copy of the consumed bits.
    pub copy: Option<BitWriter>,
}

#[derive(Default)]
pub(crate) struct BitWriter {
    /// The completed bytes.
    pub bytes: Vec<u8>,
    bits: u32,
    count: u32,
}

impl<R: BufRead> BitReader<R> {
    pub(crate) fn new(input: R) -> Self {
        Self {
            input,
            bits: 0,
            count: 0,
            copy: None,
        }
    }

    /// Pads with zeros at the end of the input.
    pub(crate) fn peek(&mut self, count: u32) -> Result<u32> {
        while self.count < count {
            let buffer = self.input.fill_buf()?;
            let taken = buffer.len().min(6);
            if taken == 0 {
                break;
            }
            for byte in &buffer[..taken] {
                self.bits |= u64::from(*byte) << self.count;
                self.count += 8;
            }
            self.input.consume(taken);
        }
        Ok(self.bits as u32 & ((1 << count) - 1))
    }

    pub(crate) fn take(&mut self, count: u32) -> Result<u32> {
        let value = self.peek(count)?;
        self.count = self
            .count
            .checked_sub(count)
            .ok_or_else(|| invalid("the stream is cut off"))?;
        self.bits >>= count;
        if let Some(copy) = &mut self.copy {
            copy.put(value, count);
        }
        Ok(value)
    }

    /// Skips the rest of the current byte, and then whole bytes.
    pub(crate) fn skip_bytes(&mut self, bytes: u32) -> Result<()> {
        self.take(self.count % 8)?;
        (0..bytes).try_for_each(|_| self.take(8).map(drop))
    }

    pub(crate) fn at_end(&mut self) -> Result<bool> {
        self.peek(1)?;
        Ok(self.count == 0)
    }
}

impl BitWriter {
    pub(crate) fn put(&mut self, value: u32, count: u32) {
        self.bits |= value << self.count;
        self.count += count;
        while self.count >= 8 {
            self.bytes.push(self.bits as u8);
            self.bits >>= 8;
            self.count -= 8;
        }
    }

    /// The number of bits, and the bits padded to whole bytes.
    pub(crate) fn finish(mut self) -> (u32, Vec<u8>) {
        let length = self.bytes.len() as u32 * 8 + self.count;
        self.put(0, 7);
        (length, self.bytes)
    }
}
