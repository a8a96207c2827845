//! Answers that are written here.

use std::collections::HashMap;

use skep_net_plan::names::{Answer, Data, Record};

use super::{
    CLASS_IN, Code, HEADER, OPT, OPT_LENGTH, Query, UDP_SIZE, flags, more_flags, name,
    record::{add_additional, set_counts},
};

/// A pointer to the name of the question.
const QUESTION_NAME: u16 = 0xc000 | HEADER as u16;

/// Pointers have 14 bits.
const POINTER_MAX: usize = 0x3fff;

/// Answers with a code alone.
pub(crate) fn code(query: &Query<'_>, code: Code, out: &mut Vec<u8>) {
    begin(query, code, 0, out);
    end(query, code, out);
}

/// Answers a message whose question is not understood.
pub(crate) fn refuse(message: &[u8], code: Code, out: &mut Vec<u8>) {
    out.clear();
    out.extend_from_slice(&message[..2]);
    out.push(flags::RESPONSE | message[2] & (flags::OPCODE | flags::RECURSION_DESIRED));
    out.push(more_flags::RECURSION_AVAILABLE | code as u8);
    out.resize(HEADER, 0);
}

/// Answers with records, as many as `limit` bytes hold. There is no SOA record: without it, no client and no other name server
/// may remember that a name does not exist (RFC 2308, section 5).
pub(crate) fn answer(query: &Query<'_>, name: &str, answer: &Answer, limit: usize, out: &mut Vec<u8>) {
    let outcome = if answer.exists { Code::Ok } else { Code::Missing };
    begin(query, outcome, flags::AUTHORITATIVE, out);
    let capacity = limit - if query.has_edns() { OPT_LENGTH } else { 0 };
    let mut writer = Writer {
        out,
        question: name,
        hosts: HashMap::new(),
        capacity,
    };
    let written = writer.records(&answer.records);
    let complete = usize::from(written) == answer.records.len();
    let additional = if complete {
        writer.records(&answer.additional)
    } else {
        0
    };
    if !complete {
        out[2] |= flags::TRUNCATED;
    }
    set_counts(out, [written, 0, additional]);
    end(query, outcome, out);
}

/// The header and the question.
fn begin(query: &Query<'_>, code: Code, more: u8, out: &mut Vec<u8>) {
    out.clear();
    out.extend_from_slice(&query.id().to_be_bytes());
    out.push(flags::RESPONSE | query.recursion_desired() | more);
    out.push(more_flags::RECURSION_AVAILABLE | code as u8 & more_flags::CODE);
    out.extend_from_slice(&[0, 1, 0, 0, 0, 0, 0, 0]);
    out.extend_from_slice(query.question());
}

/// The EDNS record, which only clients that send one understand.
pub(super) fn end(query: &Query<'_>, code: Code, out: &mut Vec<u8>) {
    if !query.has_edns() {
        return;
    }
    let size = UDP_SIZE.to_be_bytes();
    let dnssec = if query.dnssec() { 0x80 } else { 0 };
    let [_, opt] = OPT.to_be_bytes();
    out.extend_from_slice(&[0, 0, opt, size[0], size[1], code as u8 >> 4, 0, dnssec, 0, 0, 0]);
    add_additional(out);
}

struct Writer<'a, 'o> {
    out: &'o mut Vec<u8>,
    question: &'a str,
    /// The names in the data of earlier records, with their offsets.
    hosts: HashMap<&'a str, u16>,
    /// Bytes that the message may have.
    capacity: usize,
}

impl<'a> Writer<'a, '_> {
    /// Writes the records that there is room for.
    fn records(&mut self, records: &'a [Record]) -> u16 {
        let mut written = 0;
        for record in records {
            let before = self.out.len();
            if self.record(record).is_none() || self.out.len() > self.capacity || written == u16::MAX {
                self.out.truncate(before);
                break;
            }
            written += 1;
        }
        written
    }

    fn record(&mut self, record: &'a Record) -> Option<()> {
        self.owner(&record.name)?;
        self.out
            .extend_from_slice(&record.data.record_type().number().to_be_bytes());
        self.out.extend_from_slice(&CLASS_IN.to_be_bytes());
        self.out.extend_from_slice(&record.ttl.to_be_bytes());
        let length_at = self.out.len();
        self.out.extend_from_slice(&[0, 0]);
        self.data(&record.data)?;
        let length = u16::try_from(self.out.len() - length_at - 2).ok()?;
        self.out[length_at..length_at + 2].copy_from_slice(&length.to_be_bytes());
        Some(())
    }

    fn owner(&mut self, name: &str) -> Option<()> {
        let known = if name.eq_ignore_ascii_case(self.question) {
            Some(QUESTION_NAME)
        } else {
            self.hosts.get(name).copied()
        };
        match known {
            Some(pointer) => self.out.extend_from_slice(&pointer.to_be_bytes()),
            None => name::write(self.out, name)?,
        }
        Some(())
    }

    fn data(&mut self, data: &'a Data) -> Option<()> {
        match data {
            Data::Address(std::net::IpAddr::V4(address)) => self.out.extend_from_slice(&address.octets()),
            Data::Address(std::net::IpAddr::V6(address)) => self.out.extend_from_slice(&address.octets()),
            Data::Alias(host) | Data::Pointer(host) => self.host(host)?,
            Data::Srv { port, host } => {
                // Priority and weight: all hosts are alike.
                self.out.extend_from_slice(&[0, 0, 0, 1]);
                self.out.extend_from_slice(&port.to_be_bytes());
                self.host(host)?;
            }
            Data::Text(text) => {
                self.out.push(u8::try_from(text.len()).ok()?);
                self.out.extend_from_slice(text.as_bytes());
            }
        }
        Some(())
    }

    fn host(&mut self, host: &'a str) -> Option<()> {
        let at = self.out.len();
        if let Ok(at) = u16::try_from(at)
            && usize::from(at) <= POINTER_MAX
        {
            self.hosts.entry(host).or_insert(0xc000 | at);
        }
        name::write(self.out, host)
    }
}
