//! The length prefixes of protobuf fields.

use super::StructError;

pub(super) type WriteResult = Result<(), StructError>;

/// Reserves one byte for a length prefix; returns the offset after it.
pub(super) fn begin(out: &mut Vec<u8>) -> usize {
    out.push(0);
    out.len()
}

/// Fills in the length prefix of what began at `begun`; shifts the content if the length takes more bytes than were
/// reserved.
pub(super) fn end(out: &mut Vec<u8>, begun: usize) {
    let mut rest = out.len() - begun;
    let mut digits = [0; 10];
    let mut count = 0;
    loop {
        let more = rest > 0x7f;
        digits[count] = (rest & 0x7f) as u8 | if more { 0x80 } else { 0 };
        rest >>= 7;
        count += 1;
        if !more {
            break;
        }
    }
    out[begun - 1] = digits[0];
    if count > 1 {
        out.splice(begun..begun, digits[1..count].iter().copied());
    }
}

pub(super) fn length(out: &mut Vec<u8>, bytes: usize) {
    prost::encoding::encode_varint(bytes as u64, out);
}
