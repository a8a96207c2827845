//! The messages of [`client`](crate::client): queries and updates, and the records of their responses.

use std::net::IpAddr;

use super::{
    CLASS_IN, HEADER, flags, more_flags, name, number,
    record::{self, RecordSpan, Section},
};

/// The class that deletes one record in an update (RFC 2136, 2.5.4).
const CLASS_NONE: u16 = 254;

const CLASS_ANY: u16 = 255;

/// A request to a name server, with a random id.
#[derive(Clone, Debug)]
pub struct Message(Vec<u8>);

/// The types of records that the client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordType {
    /// An IPv4 address.
    A = 1,
    /// A name server of a zone.
    Ns = 2,
    /// An alias.
    Cname = 5,
    /// The start of a zone.
    Soa = 6,
    /// Text.
    Txt = 16,
    /// An IPv6 address.
    Aaaa = 28,
    /// The signature of a message (RFC 8945).
    Tsig = 250,
}

/// The change that an update makes to one TXT record; others of the same name stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxtChange {
    /// Adds it.
    Add {
        /// The record's TTL.
        ttl_secs: u32,
    },
    /// Deletes it.
    Delete,
}

/// The response of a name server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The response code.
    pub code: u8,
    /// The flag AA.
    pub is_authoritative: bool,
    /// The records of known types in the answer section.
    pub answers: Vec<Record>,
    /// The records in the authority section.
    pub authority: Vec<Record>,
    /// The error in its TSIG record; 0 if there is none.
    pub tsig_error: u16,
}

/// A record. Names are in lower case, without a final dot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Its owner.
    pub name: String,
    /// Its type and content.
    pub data: Data,
}

/// The content of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Data {
    /// A or AAAA.
    Address(IpAddr),
    /// NS.
    Ns(String),
    /// CNAME.
    Cname(String),
    /// SOA.
    Soa,
    /// TXT, with its strings joined.
    Txt(Vec<u8>),
}

impl Message {
    /// A query that asks for recursion; `None` if the name is too long.
    pub fn query(name: &str, record_type: RecordType) -> Option<Self> {
        Self::new(flags::RECURSION_DESIRED, name, record_type)
    }

    /// An update of a zone; `None` if a name or the text is too long.
    pub fn update(zone: &str, name: &str, text: &str, change: TxtChange) -> Option<Self> {
        let mut message = Self::new(flags::UPDATE, zone, RecordType::Soa)?;
        let (class, ttl_secs) = match change {
            TxtChange::Add { ttl_secs } => (CLASS_IN, ttl_secs),
            TxtChange::Delete => (CLASS_NONE, 0),
        };
        let data = [&[u8::try_from(text.len()).ok()?], text.as_bytes()].concat();
        message.push(name, RecordType::Txt, class, ttl_secs, &data)?;
        record::set_counts(&mut message.0, [0, 1, 0]);
        Some(message)
    }

    /// The message with a TSIG record of this content; `None` if the key's name is too long.
    pub fn with_tsig(mut self, key_name: &str, data: &[u8]) -> Option<Self> {
        self.push(key_name, RecordType::Tsig, CLASS_ANY, 0, data)?;
        record::add_additional(&mut self.0);
        Some(self)
    }

    /// As it is sent; the first two bytes are the id.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    fn new(flags: u8, name: &str, record_type: RecordType) -> Option<Self> {
        let mut bytes = rand::random::<[u8; 2]>().to_vec();
        bytes.extend([flags, 0, 0, 1]);
        bytes.resize(HEADER, 0);
        name::write(&mut bytes, name)?;
        bytes.extend((record_type as u16).to_be_bytes());
        bytes.extend(CLASS_IN.to_be_bytes());
        Some(Self(bytes))
    }

    fn push(
        &mut self,
        name: &str,
        record_type: RecordType,
        class: u16,
        ttl_secs: u32,
        data: &[u8],
    ) -> Option<()> {
        name::write(&mut self.0, name)?;
        self.0.extend((record_type as u16).to_be_bytes());
        self.0.extend(class.to_be_bytes());
        self.0.extend(ttl_secs.to_be_bytes());
        self.0.extend(u16::try_from(data.len()).ok()?.to_be_bytes());
        self.0.extend(data);
        Some(())
    }
}

impl Response {
    /// `None` if the message is malformed.
    pub(crate) fn parse(message: &[u8]) -> Option<Self> {
        let header = message.get(..HEADER)?;
        let start = match number(header, 4)? {
            0 => HEADER,
            _ => record::end_of_question(message)?,
        };
        let spans = record::spans(message, start)?;
        let records = |section| {
            let spans = spans.iter().filter(|span| span.section == section);
            spans.filter_map(|span| read(message, span)).collect()
        };
        let tsig = spans
            .last()
            .filter(|span| span.record_type == RecordType::Tsig as u16);
        Some(Self {
            code: header[3] & more_flags::CODE,
            is_authoritative: header[2] & flags::AUTHORITATIVE != 0,
            answers: records(Section::Answer),
            authority: records(Section::Authority),
            tsig_error: tsig
                .and_then(|span| tsig_error(message, span))
                .unwrap_or_default(),
        })
    }

    /// True for NOERROR and NXDOMAIN: the server knows what there is.
    pub fn is_conclusive(&self) -> bool {
        matches!(self.code, 0 | 3)
    }

    /// The name of the response code, such as `REFUSED`.
    pub fn code_name(&self) -> &'static str {
        const NAMES: [&str; 11] = [
            "NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET",
            "NXRRSET", "NOTAUTH", "NOTZONE",
        ];
        NAMES.get(usize::from(self.code)).unwrap_or(&"an unknown code")
    }
}

/// A name as messages have it, without compression; `None` if it is too long.
pub fn encode_name(name: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    name::write(&mut bytes, name).map(|()| bytes)
}

/// `None` for other types, and malformed records.
fn read(message: &[u8], span: &RecordSpan) -> Option<Record> {
    let name_at = |at| name::read(message, at).map(|name| name.to_ascii_lowercase());
    let bytes = &message[span.data.clone()];
    let is = |record_type: RecordType| span.record_type == record_type as u16;
    let data = if is(RecordType::A) {
        Data::Address(<[u8; 4]>::try_from(bytes).ok()?.into())
    } else if is(RecordType::Aaaa) {
        Data::Address(<[u8; 16]>::try_from(bytes).ok()?.into())
    } else if is(RecordType::Ns) {
        Data::Ns(name_at(span.data.start)?)
    } else if is(RecordType::Cname) {
        Data::Cname(name_at(span.data.start)?)
    } else if is(RecordType::Txt) {
        Data::Txt(joined(bytes)?)
    } else {
        is(RecordType::Soa).then_some(Data::Soa)?
    };
    let name = name_at(span.start)?;
    Some(Record { name, data })
}

fn joined(mut strings: &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::new();
    while let Some((length, rest)) = strings.split_first() {
        let (string, rest) = rest.split_at_checked(usize::from(*length))?;
        text.extend(string);
        strings = rest;
    }
    Some(text)
}

/// The error follows the algorithm, time, fudge, MAC and original id (RFC 8945, 4.2).
fn tsig_error(message: &[u8], span: &RecordSpan) -> Option<u16> {
    let mac_size_at = name::end(message, span.data.start)? + 8;
    let mac_size = usize::from(number(message, mac_size_at)?);
    number(message, mac_size_at + 2 + mac_size + 2)
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;

    proptest! {
        #[test]
        fn no_damage_to_a_message_makes_the_parser_panic(
            damage in vec(any::<(usize, u8)>(), 0..6),
            length in 0..120_usize,
        ) {
            let update = Message::update("a.test", "b.a.test", "text", TxtChange::Delete).unwrap();
            let mut bytes = update.with_tsig("key", &[0; 20]).unwrap().0;
            for (at, byte) in damage {
                let at = at % bytes.len();
                bytes[at] = byte;
            }
            bytes.truncate(length);
            Response::parse(&bytes);
        }
    }
}
