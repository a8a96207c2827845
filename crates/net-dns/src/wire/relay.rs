//! Relays the answers of other name servers.

use std::net::IpAddr;

use skep_net_plan::names::{Data, Record, RecordType};

use super::{
    Code, HEADER, OPT, OPT_LENGTH, Query, flags, more_flags, name, number,
    record::{self, RecordSpan, Section},
    reply,
};

/// The record type SOA, which determines the TTL of negative answers.
const SOA: u16 = 6;

/// The maximum time in the cache.
const KEEP_MAX_SECONDS: u32 = 3600;

/// An answer of another name server, without its EDNS record.
#[derive(Debug)]
pub(crate) struct Relayed {
    message: Vec<u8>,
    question_end: usize,
    /// The time in seconds for which it may be cached.
    pub(crate) keep: u32,
}

/// True if `message` answers the query `request`.
pub(crate) fn answers(request: &[u8], message: &[u8]) -> bool {
    if message.len() < HEADER || message[..2] != request[..2] || message[2] & flags::RESPONSE == 0 {
        return false;
    }
    // A server that does not understand the message need not repeat the question, nor any server the zone of an update.
    is_malformed(message)
        || request[2] & flags::OPCODE == flags::UPDATE
        || record::end_of_question(message).is_some_and(|end| {
            let question = request.get(HEADER..end).unwrap_or_default();
            message[HEADER..end].eq_ignore_ascii_case(question)
        })
}

/// True for the response code FORMERR.
pub(crate) fn is_malformed(message: &[u8]) -> bool {
    message[3] & more_flags::CODE == Code::Malformed as u8
}

/// True if the answer is truncated.
pub(crate) fn is_truncated(message: &[u8]) -> bool {
    message[2] & flags::TRUNCATED != 0
}

impl Relayed {
    /// `None` where the server could not answer, or in a malformed message.
    pub(crate) fn parse(mut message: Vec<u8>) -> Option<Self> {
        let question_end = record::end_of_question(&message)?;
        let mut spans = record::spans(&message, question_end)?;
        let code = message[3] & more_flags::CODE;
        if code != Code::Ok as u8 && code != Code::Missing as u8 {
            return None;
        }
        let edns = spans.iter().position(|span| span.record_type == OPT);
        spans.truncate(edns.unwrap_or(spans.len()));
        let keep = keep(&message, &spans);
        cut(&mut message, question_end, &spans);
        Some(Self {
            message,
            question_end,
            keep,
        })
    }

    /// False where there is no such name.
    pub(crate) fn exists(&self) -> bool {
        self.message[3] & more_flags::CODE != Code::Missing as u8
    }

    /// Bytes of memory.
    pub(crate) fn len(&self) -> usize {
        self.message.len()
    }

    /// Addresses and aliases, `age` seconds after the answer has come.
    pub(crate) fn records(&self, age: u32) -> Vec<Record> {
        let spans = record::spans(&self.message, self.question_end).unwrap_or_default();
        let answers = spans.iter().filter(|span| span.section == Section::Answer);
        answers.filter_map(|span| self.record(span, age)).collect()
    }

    fn record(&self, span: &RecordSpan, age: u32) -> Option<Record> {
        let bytes = &self.message[span.data.clone()];
        let data = match RecordType::from(span.record_type) {
            RecordType::A => Data::Address(IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?)),
            RecordType::Aaaa => Data::Address(IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?)),
            RecordType::Cname => Data::Alias(name::read(&self.message, span.data.start)?),
            _ => return None,
        };
        Some(Record {
            name: name::read(&self.message, span.start)?,
            ttl: record::ttl(&self.message, span).saturating_sub(age),
            data,
        })
    }

    /// Answers a client, `age` seconds after the answer has come.
    pub(crate) fn write(&self, query: &Query<'_>, age: u32, limit: usize, out: &mut Vec<u8>) {
        out.clear();
        out.extend_from_slice(&self.message);
        out[..2].copy_from_slice(&query.id().to_be_bytes());
        out[2] = flags::RESPONSE | query.recursion_desired() | out[2] & flags::TRUNCATED;
        out[3] |= more_flags::RECURSION_AVAILABLE;
        if query.question().len() == self.question_end - HEADER {
            // Some clients compare upper and lower case.
            out[HEADER..self.question_end].copy_from_slice(query.question());
        }
        let mut spans = record::spans(out, self.question_end).unwrap_or_default();
        for span in &spans {
            let ttl = record::ttl(out, span).saturating_sub(age);
            out[span.ttl_at..span.ttl_at + 4].copy_from_slice(&ttl.to_be_bytes());
        }
        let capacity = limit - if query.has_edns() { OPT_LENGTH } else { 0 };
        if let Some(first) = spans.iter().position(|span| span.data.end > capacity) {
            if spans[first].section == Section::Answer {
                out[2] |= flags::TRUNCATED;
            }
            spans.truncate(first);
            cut(out, self.question_end, &spans);
        }
        reply::end(query, Code::Ok, out);
    }
}

/// Truncates the message after these records.
fn cut(message: &mut Vec<u8>, question_end: usize, spans: &[RecordSpan]) {
    message.truncate(spans.last().map_or(question_end, |span| span.data.end));
    let mut counts = [0; 3];
    for span in spans {
        counts[span.section as usize] += 1;
    }
    record::set_counts(message, counts);
}

/// Seconds for which an answer may be kept.
fn keep(message: &[u8], spans: &[RecordSpan]) -> u32 {
    if is_truncated(message) {
        return 0;
    }
    let answers = spans.iter().filter(|span| span.section == Section::Answer);
    let found = answers.map(|span| record::ttl(message, span)).min();
    // A negative answer is cached according to the TTL and the MINIMUM field of the zone's SOA record (RFC 2308).
    let soa = spans
        .iter()
        .find(|span| span.section == Section::Authority && span.record_type == SOA);
    let absent = soa.map(|span| {
        let last = span.data.end.saturating_sub(4);
        let high = number(message, last).unwrap_or(0);
        let low = number(message, last + 2).unwrap_or(0);
        record::ttl(message, span).min(u32::from(high) << 16 | u32::from(low))
    });
    let is_missing = message[3] & more_flags::CODE == Code::Missing as u8;
    match (found, absent) {
        (Some(found), Some(absent)) => found.min(absent),
        (Some(found), None) if !is_missing => found,
        (None, Some(absent)) => absent,
        _ => 0,
    }
    .min(KEEP_MAX_SECONDS)
}
