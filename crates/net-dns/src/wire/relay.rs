//! Relays the answers of other name servers.

use std::net::IpAddr;

use skep_net_plan::names::{Data, Record, RecordType};

use super::{
    Code, HEADER, OPT, OPT_LENGTH, Query, flags, more_flags, name, number,
    record::{self, Place, Section},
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

/// True if `message` answers the query `asked`.
pub(crate) fn answers(asked: &[u8], message: &[u8]) -> bool {
    if message.len() < HEADER || message[..2] != asked[..2] || message[2] & flags::RESPONSE == 0 {
        return false;
    }
    // A server that does not understand the message need not repeat the question, nor any server the zone of an update.
    is_malformed(message)
        || asked[2] & flags::OPCODE == flags::UPDATE
        || record::end_of_question(message).is_some_and(|end| {
            let question = asked.get(HEADER..end).unwrap_or_default();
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
        let mut places = record::places(&message, question_end)?;
        let code = message[3] & more_flags::CODE;
        if code != Code::Ok as u8 && code != Code::Missing as u8 {
            return None;
        }
        let edns = places.iter().position(|place| place.record_type == OPT);
        places.truncate(edns.unwrap_or(places.len()));
        let keep = keep(&message, &places);
        cut(&mut message, question_end, &places);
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
        let places = record::places(&self.message, self.question_end).unwrap_or_default();
        let answers = places.iter().filter(|place| place.section == Section::Answer);
        answers.filter_map(|place| self.record(place, age)).collect()
    }

    fn record(&self, place: &Place, age: u32) -> Option<Record> {
        let bytes = &self.message[place.data.clone()];
        let data = match RecordType::from(place.record_type) {
            RecordType::A => Data::Address(IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?)),
            RecordType::Aaaa => Data::Address(IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?)),
            RecordType::Cname => Data::Alias(name::read(&self.message, place.data.start)?),
            _ => return None,
        };
        Some(Record {
            name: name::read(&self.message, place.start)?,
            ttl: record::ttl(&self.message, place).saturating_sub(age),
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
        let mut places = record::places(out, self.question_end).unwrap_or_default();
        for place in &places {
            let ttl = record::ttl(out, place).saturating_sub(age);
            out[place.ttl_at..place.ttl_at + 4].copy_from_slice(&ttl.to_be_bytes());
        }
        let room = limit - if query.has_edns() { OPT_LENGTH } else { 0 };
        if let Some(first) = places.iter().position(|place| place.data.end > room) {
            if places[first].section == Section::Answer {
                out[2] |= flags::TRUNCATED;
            }
            places.truncate(first);
            cut(out, self.question_end, &places);
        }
        reply::end(query, Code::Ok, out);
    }
}

/// Truncates the message after these records.
fn cut(message: &mut Vec<u8>, question_end: usize, places: &[Place]) {
    message.truncate(places.last().map_or(question_end, |place| place.data.end));
    let mut counts = [0; 3];
    for place in places {
        counts[place.section as usize] += 1;
    }
    record::set_counts(message, counts);
}

/// Seconds for which an answer may be kept.
fn keep(message: &[u8], places: &[Place]) -> u32 {
    if is_truncated(message) {
        return 0;
    }
    let answers = places.iter().filter(|place| place.section == Section::Answer);
    let found = answers.map(|place| record::ttl(message, place)).min();
    // Absence is kept as the zone's SOA record says, by its own TTL and by its last field (RFC 2308).
    let soa = places
        .iter()
        .find(|place| place.section == Section::Authority && place.record_type == SOA);
    let absent = soa.map(|place| {
        let last = place.data.end.saturating_sub(4);
        let high = number(message, last).unwrap_or(0);
        let low = number(message, last + 2).unwrap_or(0);
        record::ttl(message, place).min(u32::from(high) << 16 | u32::from(low))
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
