//! The expressions that change addresses and ports.

use std::net::IpAddr;

use skep_net_plan::rules::{Field, PortRewrite, Target, Value};

use super::{Comparison, Expressions, FIRST, FULLY_RANDOM_PORT, VALUE};
use crate::filter::values::{family_number, length, value_bytes};

impl Expressions<'_, '_> {
    pub(super) fn source(&mut self, address: IpAddr) {
        let address = value_bytes(&Value::Address(address));
        self.immediate(FIRST, |data| data.put(VALUE, &address));
        self.translate_source(Some(FULLY_RANDOM_PORT));
    }

    /// Source NAT to the address in the first register.
    pub(super) fn translate_source(&mut self, flags: Option<u32>) {
        const KIND: u16 = 1;
        const SOURCE: u32 = 0;
        const FAMILY: u16 = 2;
        const ADDRESS: u16 = 3;
        const FLAGS: u16 = 7;
        let family = family_number(self.family) as u32;
        self.expression("nat", |nat| {
            if let Some(flags) = flags {
                nat.big(FLAGS, flags);
            }
            nat.big(KIND, SOURCE);
            nat.big(FAMILY, family);
            nat.big(ADDRESS, FIRST);
        });
    }

    pub(super) fn redirect(&mut self, target: &Target) {
        const KIND: u16 = 1;
        const DESTINATION: u32 = 1;
        const FAMILY: u16 = 2;
        const ADDRESS: u16 = 3;
        const PORT: u16 = 5;
        let after_address = FIRST + length(self.family, Field::Destination) / 4;
        match target {
            Target::One(address, port) => {
                let address = value_bytes(&Value::Address(*address));
                self.immediate(FIRST, |data| data.put(VALUE, &address));
                self.immediate(after_address, |data| data.put(VALUE, &port.to_be_bytes()));
            }
            Target::Address(address) => self.immediate(FIRST, |data| {
                data.put(VALUE, &value_bytes(&Value::Address(*address)));
            }),
            Target::Mapped { key, map } => self.lookup(key, map, Some(FIRST)),
        }
        let family = family_number(self.family) as u32;
        self.expression("nat", |nat| {
            nat.big(KIND, DESTINATION);
            nat.big(FAMILY, family);
            nat.big(ADDRESS, FIRST);
            if !matches!(target, Target::Address(_)) {
                nat.big(PORT, after_address);
            }
        });
    }

    pub(super) fn rewrite_port(&mut self, rewrite: PortRewrite) {
        const BASE: u16 = 2;
        const TRANSPORT_HEADER: u32 = 2;
        const OFFSET: u16 = 3;
        const LENGTH: u16 = 4;
        const REGISTER: u16 = 5;
        const CHECKSUM_KIND: u16 = 6;
        const INTERNET: u32 = 1;
        const CHECKSUM_OFFSET: u16 = 7;
        let (protocol, checksum) = if rewrite.is_tcp { (6, 16) } else { (17, 6) };
        let offset = if rewrite.is_source { 0 } else { 2 };
        self.load(Field::Protocol, FIRST);
        self.compare(Comparison::Equal, &[protocol]);
        self.payload(FIRST, (TRANSPORT_HEADER, offset, 2));
        self.compare(Comparison::Equal, &rewrite.from.to_be_bytes());
        self.immediate(FIRST, |data| data.put(VALUE, &rewrite.to.to_be_bytes()));
        self.expression("payload", |payload| {
            payload.big(REGISTER, FIRST);
            payload.big(BASE, TRANSPORT_HEADER);
            payload.big(OFFSET, offset);
            payload.big(LENGTH, 2);
            payload.big(CHECKSUM_KIND, INTERNET);
            payload.big(CHECKSUM_OFFSET, checksum);
        });
    }
}
