//! The part of CBOR (RFC 8949) that COSE envelopes use: items of definite length, without floats.

const DEPTH_MAX: usize = 8;

/// A data item. Tags are dropped.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Item<'a> {
    Integer(i64),
    Bytes(&'a [u8]),
    Text(&'a str),
    Array(Vec<Self>),
    Map(Vec<(Self, Self)>),
    /// Such as `true` and `null`.
    Simple,
}

impl<'a> Item<'a> {
    /// `None` unless the input is exactly one item.
    pub(super) fn parse(mut input: &'a [u8]) -> Option<Self> {
        let item = Self::read(&mut input, DEPTH_MAX)?;
        input.is_empty().then_some(item)
    }

    pub(super) fn bytes(&self) -> Option<Vec<u8>> {
        match self {
            Self::Bytes(bytes) => Some(bytes.to_vec()),
            _ => None,
        }
    }

    fn read(input: &mut &'a [u8], depth: usize) -> Option<Self> {
        let depth = depth.checked_sub(1)?;
        let (major, argument) = read_head(input)?;
        let length = usize::try_from(argument)
            .ok()
            .filter(|length| *length <= input.len());
        Some(match major {
            0 => Self::Integer(i64::try_from(argument).ok()?),
            1 => Self::Integer(-1 - i64::try_from(argument).ok()?),
            2 => Self::Bytes(input.split_off(..length?)?),
            3 => Self::Text(str::from_utf8(input.split_off(..length?)?).ok()?),
            4 => Self::Array(
                (0..length?)
                    .map(|_| Self::read(input, depth))
                    .collect::<Option<_>>()?,
            ),
            5 => {
                let entries =
                    (0..length?).map(|_| Some((Self::read(input, depth)?, Self::read(input, depth)?)));
                Self::Map(entries.collect::<Option<_>>()?)
            }
            6 => Self::read(input, depth)?,
            _ => Self::Simple,
        })
    }
}

/// The shortest encoding of a byte string; `None` from 64 KiB on.
pub(super) fn byte_string(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut encoded = match u16::try_from(bytes.len()).ok()?.to_be_bytes() {
        [0, low @ 0..24] => vec![0x40 | low],
        [0, low] => vec![0x58, low],
        [high, low] => vec![0x59, high, low],
    };
    encoded.extend_from_slice(bytes);
    Some(encoded)
}

/// The major type and its argument.
fn read_head(input: &mut &[u8]) -> Option<(u8, u64)> {
    let first = *input.split_off_first()?;
    let argument = match first & 0x1f {
        small @ 0..24 => u64::from(small),
        size @ 24..28 => {
            let bytes = input.split_off(..1_usize << (size - 24))?;
            bytes
                .iter()
                .fold(0_u64, |sum, byte| (sum << 8) | u64::from(*byte))
        }
        _ => return None,
    };
    Some((first >> 5, argument))
}
