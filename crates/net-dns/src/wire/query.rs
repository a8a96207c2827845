//! Parses queries.

use super::{CLASS_IN, Code, HEADER, OPT, flags, more_flags, name, number, record};

/// The UDP message size without EDNS.
const UDP_MIN: usize = 512;

/// The EDNS flag DO.
const DNSSEC: u8 = 0x80;

/// A query with one question.
#[derive(Clone, Copy)]
pub(crate) struct Query<'a> {
    message: &'a [u8],
    end: usize,
    edns: Option<Edns>,
}

/// The EDNS options of the client.
#[derive(Clone, Copy)]
struct Edns {
    /// The maximum UDP message size.
    size: u16,
    version: u8,
    dnssec: bool,
}

/// A message that cannot be answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unanswerable {
    /// The message is not a query.
    Ignore,
    /// The query is answered with this response code.
    Refuse(Code),
}

impl<'a> Query<'a> {
    pub(crate) fn parse(message: &'a [u8]) -> Result<Self, Unanswerable> {
        if message.len() < HEADER || message[2] & flags::RESPONSE != 0 {
            return Err(Unanswerable::Ignore);
        }
        if message[2] & flags::OPCODE != 0 {
            return Err(Unanswerable::Refuse(Code::NotImplemented));
        }
        Self::read(message).ok_or(Unanswerable::Refuse(Code::Malformed))
    }

    fn read(message: &'a [u8]) -> Option<Self> {
        let end = record::end_of_question(message)?;
        let records = record::spans(message, end)?;
        let edns = records
            .iter()
            .find(|span| span.record_type == OPT)
            .map(|span| Edns {
                size: span.class,
                version: message[span.ttl_at + 1],
                dnssec: message[span.ttl_at + 2] & DNSSEC != 0,
            });
        Some(Self { message, end, edns })
    }

    pub(crate) fn id(&self) -> u16 {
        number(self.message, 0).unwrap_or(0)
    }

    /// Name, type and class as they were sent.
    pub(crate) fn question(&self) -> &'a [u8] {
        &self.message[HEADER..self.end]
    }

    pub(crate) fn name(&self) -> String {
        name::read(self.message, HEADER).unwrap_or_default()
    }

    pub(crate) fn record_type(&self) -> u16 {
        number(self.message, self.end - 4).unwrap_or(0)
    }

    /// The response code for unsupported queries.
    pub(crate) fn unsupported(&self) -> Option<Code> {
        if self.edns.is_some_and(|edns| edns.version > 0) {
            return Some(Code::BadVersion);
        }
        (number(self.message, self.end - 2) != Some(CLASS_IN)).then_some(Code::Refused)
    }

    /// The maximum length of an answer over UDP.
    pub(crate) fn udp_limit(&self) -> usize {
        self.edns.map_or(0, |edns| usize::from(edns.size)).max(UDP_MIN)
    }

    pub(super) fn has_edns(&self) -> bool {
        self.edns.is_some()
    }

    /// True if the flag DO is set.
    pub(crate) fn dnssec(&self) -> bool {
        self.edns.is_some_and(|edns| edns.dnssec)
    }

    /// The flag RD.
    pub(crate) fn recursion_desired(&self) -> u8 {
        self.message[2] & flags::RECURSION_DESIRED
    }

    /// The flags AD and CD.
    pub(crate) fn checking(&self) -> u8 {
        self.message[3] & (more_flags::AUTHENTIC | more_flags::CHECKING_DISABLED)
    }
}
