//! Splits a gzip file (RFC 1952) into tokens and frames, and joins them again.
//!
//! A literal token is its byte. A match is `ESCAPE`, two bytes of distance and the length; a literal `ESCAPE` is doubled.
//! A frame holds the bits of a header or trailer, and the number of tokens that follow. Frames are kept apart because an
//! insertion moves all later block boundaries.

use std::io::{BufRead, Read, Result, Write};

use crate::{
    bits::{BitReader, BitWriter},
    huffman::{BlockCodes, Token},
    invalid, read_array,
};

/// Frames stay in memory. They are about 0.4 % of a file.
pub(crate) const FRAMES_BYTES_MAX: usize = 32 << 20;

const ESCAPE: u8 = 0xff;
const TEXT_BYTES_MAX: usize = 4096;
const FLUSH_BYTES: usize = 64 << 10;

struct Splitter<R, W> {
    input: BitReader<R>,
    tokens: W,
    frames: Vec<u8>,
}

/// Returns the frames. Fails with `InvalidData` for input that [`join`] could not restore.
pub(crate) fn split(input: impl BufRead, tokens: impl Write) -> Result<Vec<u8>> {
    let mut splitter = Splitter {
        input: BitReader::new(input),
        tokens,
        frames: Vec::new(),
    };
    while !splitter.input.at_end()? {
        splitter.stored(|input| member_header(input).map(|()| 0))?;
        while !splitter.block()? {}
        splitter.stored(|input| input.skip_bytes(8).map(|()| 0))?;
    }
    splitter.tokens.flush()?;
    Ok(splitter.frames)
}

impl<R: BufRead, W: Write> Splitter<R, W> {
    /// True for the last block of a member.
    fn block(&mut self) -> Result<bool> {
        let start = self.input.peek(3)?;
        match start >> 1 {
            0 => self.stored(stored_header)?,
            _ => self.coded()?,
        }
        Ok(start & 1 == 1)
    }

    /// `header` returns the number of plain bytes after it.
    fn stored(&mut self, header: impl FnOnce(&mut BitReader<R>) -> Result<u32>) -> Result<()> {
        let count = self.begin_frame(false, header)?;
        for _ in 0..count {
            write_token(&mut self.tokens, Token::Literal(self.input.take(8)? as u8))?;
        }
        self.frames.extend(u64::from(count).to_le_bytes());
        Ok(())
    }

    fn coded(&mut self) -> Result<()> {
        let codes = self.begin_frame(true, BlockCodes::read)?;
        let mut count = 0_u64;
        while let Some(token) = codes.decode(&mut self.input)? {
            write_token(&mut self.tokens, token)?;
            count += 1;
        }
        self.frames.extend(count.to_le_bytes());
        Ok(())
    }

    fn begin_frame<T>(
        &mut self,
        coded: bool,
        header: impl FnOnce(&mut BitReader<R>) -> Result<T>,
    ) -> Result<T> {
        self.input.copy = Some(BitWriter::default());
        let parsed = header(&mut self.input)?;
        let (length, bits) = self.input.copy.take().unwrap_or_default().finish();
        self.frames.push(coded.into());
        self.frames.extend(length.to_le_bytes());
        self.frames.extend(bits);
        if self.frames.len() + size_of::<u64>() > FRAMES_BYTES_MAX {
            return Err(invalid("too many blocks"));
        }
        Ok(parsed)
    }
}

fn member_header(input: &mut BitReader<impl BufRead>) -> Result<()> {
    if (input.take(16)?, input.take(8)?) != (0x8b1f, 8) {
        return Err(invalid("not gzip"));
    }
    let flags = input.take(8)?;
    let [checksum, extra, name, comment] = [2, 4, 8, 16].map(|flag| flags & flag != 0);
    input.skip_bytes(6)?;
    if extra {
        let length = input.take(16)?;
        input.skip_bytes(length)?;
    }
    for _ in 0..u8::from(name) + u8::from(comment) {
        let end = (0..TEXT_BYTES_MAX)
            .map(|_| input.take(8))
            .find(|byte| !matches!(byte, Ok(1..)));
        end.ok_or_else(|| invalid("the header is too long"))??;
    }
    input.skip_bytes(if checksum { 2 } else { 0 })
}

fn stored_header(input: &mut BitReader<impl BufRead>) -> Result<u32> {
    input.take(3)?;
    input.skip_bytes(0)?;
    let length = input.take(16)?;
    input.skip_bytes(2)?;
    Ok(length)
}

/// The inverse of [`split`].
pub(crate) fn join(mut frames: &[u8], mut tokens: impl Read, output: &mut impl Write) -> Result<()> {
    let mut bits = BitWriter::default();
    while !frames.is_empty() {
        let codes = copy_header(&mut frames, &mut bits)?;
        for _ in 0..u64::from_le_bytes(read_array(&mut frames)?) {
            match (&codes, read_token(&mut tokens)?) {
                (Some(codes), token) => codes.encode(Some(token), &mut bits)?,
                (None, Token::Literal(byte)) => bits.put(byte.into(), 8),
                (None, Token::Match { .. }) => return Err(invalid("a stored block has a match")),
            }
            if bits.bytes.len() >= FLUSH_BYTES {
                output.write_all(bits.bytes.drain(..).as_slice())?;
            }
        }
        if let Some(codes) = codes {
            codes.encode(None, &mut bits)?;
        }
    }
    output.write_all(&bits.bytes)
}

fn copy_header(frames: &mut &[u8], output: &mut BitWriter) -> Result<Option<BlockCodes>> {
    let [coded] = read_array(frames)?;
    let length = u32::from_le_bytes(read_array(frames)?);
    let header = frames
        .split_off(..length.div_ceil(8) as usize)
        .ok_or_else(|| invalid("a frame is cut off"))?;
    for (byte, start) in header.iter().zip((0..length).step_by(8)) {
        output.put((*byte).into(), (length - start).min(8));
    }
    (coded != 0)
        .then(|| BlockCodes::read(&mut BitReader::new(header)))
        .transpose()
}

fn write_token(output: &mut impl Write, token: Token) -> Result<()> {
    match token {
        Token::Literal(ESCAPE) => output.write_all(&[ESCAPE; 2]),
        Token::Literal(byte) => output.write_all(&[byte]),
        Token::Match { length, distance } => {
            output.write_all(&[ESCAPE, (distance >> 8) as u8, distance as u8, length])
        }
    }
}

fn read_token(input: &mut impl Read) -> Result<Token> {
    let [first] = read_array(input)?;
    if first != ESCAPE {
        return Ok(Token::Literal(first));
    }
    let [high] = read_array(input)?;
    if high == ESCAPE {
        return Ok(Token::Literal(ESCAPE));
    }
    let [low, length] = read_array(input)?;
    Ok(Token::Match {
        length,
        distance: u16::from_be_bytes([high, low]),
    })
}
