//! The records of a message.

use std::ops::Range;

use super::{HEADER, name, number};

/// The counts of records in the header, by section.
const COUNTS: usize = 6;

/// The part of a message that a record belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Section {
    Answer = 0,
    Authority = 1,
    Additional = 2,
}

/// The offsets of a record in its message, and its fixed fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RecordSpan {
    pub(super) section: Section,
    pub(super) start: usize,
    pub(super) record_type: u16,
    /// Of an EDNS record: the bytes that the sender takes.
    pub(super) class: u16,
    /// The offset of the TTL.
    pub(super) ttl_at: usize,
    pub(super) data: Range<usize>,
}

/// The records from `at` on, where the question ends; `None` where the message is malformed.
pub(super) fn spans(message: &[u8], mut at: usize) -> Option<Vec<RecordSpan>> {
    let mut spans = Vec::new();
    for section in [Section::Answer, Section::Authority, Section::Additional] {
        for _ in 0..number(message, COUNTS + 2 * section as usize)? {
            let fixed = name::end(message, at)?;
            let data = fixed + 10;
            let end = data + usize::from(number(message, fixed + 8)?);
            if end > message.len() {
                return None;
            }
            spans.push(RecordSpan {
                section,
                start: at,
                record_type: number(message, fixed)?,
                class: number(message, fixed + 2)?,
                ttl_at: fixed + 4,
                data: data..end,
            });
            at = end;
        }
    }
    Some(spans)
}

/// Writes the counts of records into the header.
pub(super) fn set_counts(message: &mut [u8], counts: [u16; 3]) {
    for (index, count) in counts.into_iter().enumerate() {
        let at = COUNTS + 2 * index;
        message[at..at + 2].copy_from_slice(&count.to_be_bytes());
    }
}

/// Counts one more record in the last section.
pub(super) fn add_additional(message: &mut [u8]) {
    let at = COUNTS + 2 * Section::Additional as usize;
    let count = number(message, at).unwrap_or(0).saturating_add(1);
    message[at..at + 2].copy_from_slice(&count.to_be_bytes());
}

/// The TTL of a record, in seconds.
pub(super) fn ttl(message: &[u8], index: &RecordSpan) -> u32 {
    let high = number(message, index.ttl_at).unwrap_or(0);
    let low = number(message, index.ttl_at + 2).unwrap_or(0);
    u32::from(high) << 16 | u32::from(low)
}

/// Where the question of a message ends; it has to be the only one, with a plain name.
pub(super) fn end_of_question(message: &[u8]) -> Option<usize> {
    let end = name::end_of_plain(message, HEADER)? + 4;
    (number(message, 4)? == 1 && end <= message.len()).then_some(end)
}
