//! The Huffman codes of a DEFLATE block (RFC 1951, sections 3.2.2 to 3.2.7).

use std::{
    io::{BufRead, Result},
    iter::repeat_n,
};

use crate::{
    bits::{BitReader, BitWriter},
    invalid,
};

const END_OF_BLOCK: u32 = 256;
const CODE_LENGTH_ORDER: [usize; 19] = [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];

/// The longest match has a symbol of its own.
const LONGEST_MATCH: u32 = 285;

#[derive(Clone, Copy)]
pub(crate) enum Token {
    Literal(u8),
    /// Both count from their minimum, 3 and 1. The distance has 15 bits.
    Match {
        length: u8,
        distance: u16,
    },
}

pub(crate) struct BlockCodes {
    literals: Code,
    distances: Code,
}

struct Code {
    /// Bits and their number, by symbol.
    words: Vec<(u32, u32)>,
    /// Symbols by the next `longest` bits.
    symbols: Vec<u16>,
    longest: u32,
}

impl BlockCodes {
    /// Reads the header of a block that is not stored.
    pub(crate) fn read(input: &mut BitReader<impl BufRead>) -> Result<Self> {
        let (lengths, literals) = match input.take(3)? >> 1 {
            1 => {
                let runs = [(8, 144), (9, 112), (7, 24), (8, 8), (5, 30)].into_iter();
                (
                    runs.flat_map(|(length, times)| repeat_n(length, times)).collect(),
                    288,
                )
            }
            2 => {
                let literals = input.take(5)? as usize + 257;
                let distances = input.take(5)? as usize + 1;
                (code_lengths(input, literals + distances)?, literals)
            }
            _ => return Err(invalid("unknown type of block")),
        };
        Ok(Self {
            literals: Code::new(&lengths[..literals])?,
            distances: Code::new(&lengths[literals..])?,
        })
    }

    /// `None` at the end of the block.
    pub(crate) fn decode(&self, input: &mut BitReader<impl BufRead>) -> Result<Option<Token>> {
        let length = match self.literals.decode(input)? {
            literal @ ..END_OF_BLOCK => return Ok(Some(Token::Literal(literal as u8))),
            END_OF_BLOCK => return Ok(None),
            LONGEST_MATCH => u8::MAX,
            symbol => match read_number(input, symbol - 257, 2)? {
                length @ ..255 => length as u8,
                _ => return Err(invalid("a length is not in its canonical form")),
            },
        };
        let distance = match self.distances.decode(input)? {
            symbol @ ..30 => read_number(input, symbol, 1)? as u16,
            _ => return Err(invalid("a distance is too large")),
        };
        Ok(Some(Token::Match { length, distance }))
    }

    pub(crate) fn encode(&self, token: Option<Token>, output: &mut BitWriter) -> Result<()> {
        match token {
            None => self.literals.encode(END_OF_BLOCK, output),
            Some(Token::Literal(byte)) => self.literals.encode(byte.into(), output),
            Some(Token::Match { length, distance }) => {
                match length {
                    u8::MAX => self.literals.encode(LONGEST_MATCH, output)?,
                    _ => self.literals.encode_number(length.into(), 257, 2, output)?,
                }
                self.distances.encode_number(distance.into(), 0, 1, output)
            }
        }
    }
}

impl Code {
    fn new(lengths: &[u32]) -> Result<Self> {
        let longest = lengths.iter().copied().max().unwrap_or(0);
        let mut code = Self {
            words: vec![(0, 0); lengths.len()],
            symbols: vec![u16::MAX; 1 << longest],
            longest,
        };
        let mut next = 0_u32;
        for length in 1..=longest {
            next <<= 1;
            for symbol in (0..lengths.len()).filter(|symbol| lengths[*symbol] == length) {
                if next >> length != 0 {
                    return Err(invalid("a code is oversubscribed"));
                }
                let word = next.reverse_bits() >> (32 - length);
                code.words[symbol] = (word, length);
                for slot in code.symbols[word as usize..].iter_mut().step_by(1 << length) {
                    *slot = symbol as u16;
                }
                next += 1;
            }
        }
        Ok(code)
    }

    fn word(&self, symbol: u32) -> Result<(u32, u32)> {
        let word = self.words.get(symbol as usize).filter(|(_, length)| *length > 0);
        word.copied().ok_or_else(|| invalid("a symbol has no code"))
    }

    fn decode(&self, input: &mut BitReader<impl BufRead>) -> Result<u32> {
        let symbol = self.symbols[input.peek(self.longest)? as usize].into();
        input.take(self.word(symbol)?.1)?;
        Ok(symbol)
    }

    fn encode(&self, symbol: u32, output: &mut BitWriter) -> Result<()> {
        self.word(symbol).map(|(word, length)| output.put(word, length))
    }

    /// The inverse of [`read_number`].
    fn encode_number(
        &self,
        number: u32,
        first_symbol: u32,
        mantissa: u32,
        output: &mut BitWriter,
    ) -> Result<()> {
        let extra = number.max(1).ilog2().saturating_sub(mantissa);
        self.encode(first_symbol + (extra << mantissa) + (number >> extra), output)?;
        output.put(number & ((1 << extra) - 1), extra);
        Ok(())
    }
}

/// The symbol of a length or distance is a floating-point number with `mantissa` bits; the lower bits follow it.
fn read_number(input: &mut BitReader<impl BufRead>, symbol: u32, mantissa: u32) -> Result<u32> {
    let extra = (symbol >> mantissa).saturating_sub(1);
    Ok(((symbol - (extra << mantissa)) << extra) | input.take(extra)?)
}

fn code_lengths(input: &mut BitReader<impl BufRead>, count: usize) -> Result<Vec<u32>> {
    let mut own = [0; 19];
    for symbol in &CODE_LENGTH_ORDER[..input.take(4)? as usize + 4] {
        own[*symbol] = input.take(3)?;
    }
    let code = Code::new(&own)?;
    let mut lengths = Vec::with_capacity(count);
    while lengths.len() < count {
        let (length, times) = match code.decode(input)? {
            16 => (lengths.last().copied().unwrap_or(0), 3 + input.take(2)?),
            17 => (0, 3 + input.take(3)?),
            18 => (0, 11 + input.take(7)?),
            length => (length, 1),
        };
        lengths.extend(repeat_n(length, times as usize));
    }
    Ok(lengths)
}
