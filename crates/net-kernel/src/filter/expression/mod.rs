//! Encodes rules as nftables expressions, which load values into registers, compare them, and act.

mod translate;

use skep_net_plan::{
    Cidr, IpFamily,
    rules::{ConnectionState, Field, Name, Step, Test, Value, Verdict},
};

use super::values::{length, value_bytes};
use crate::netlink::Attributes;

/// The verdict register.
const DECISION: u32 = 0;
/// The first of the registers of four bytes.
const FIRST: u32 = 8;
/// A flag of NAT.
const FULLY_RANDOM_PORT: u32 = 1 << 4;

const VALUE: u16 = 1;
const VERDICT: u16 = 2;

#[derive(Clone, Copy)]
enum Comparison {
    Equal = 0,
    Different = 1,
    AtMost = 3,
    AtLeast = 5,
}

/// The expressions of one rule.
pub(super) struct Expressions<'a, 'b> {
    pub(super) list: &'a mut Attributes<'b>,
    /// The NFLOG group of logged packets.
    pub(super) log_group: u16,
    pub(super) family: IpFamily,
}

impl Expressions<'_, '_> {
    pub(super) fn add_all(mut self, steps: &[Step]) {
        steps.iter().for_each(|step| self.add(step));
    }

    fn add(&mut self, step: &Step) {
        match step {
            Step::Test(field, test) => self.test(*field, test),
            Step::In { key, set } => self.lookup(key, set, None),
            Step::Verdicts { key, map } => self.lookup(key, map, Some(DECISION)),
            Step::State(states) => self.state(states),
            Step::Redirected => {
                const STATUS: u32 = 2;
                const DESTINATION_CHANGED: u32 = 1 << 5;
                self.connection(STATUS, DESTINATION_CHANGED);
            }
            Step::FromNode => self.is_local(1),
            Step::ToNode => self.is_local(2),
            Step::Limit { per_minute, burst } => self.limit(*per_minute, *burst),
            Step::Syn => self.syn(),
            Step::Vxlan(id) => {
                // After 8 bytes of UDP, and 4 of flags (RFC 7348, section 5).
                self.payload(FIRST, (2, 12, 3));
                self.compare(Comparison::Equal, &id.to_be_bytes()[1..]);
            }
            Step::Marked(mark) => {
                self.load_mark(FIRST);
                self.compare(Comparison::Equal, &mark.to_ne_bytes());
            }
            Step::SourceFromMark(None) => {
                self.load_mark(FIRST);
                self.translate_source(None);
            }
            Step::SourceFromMark(Some(prefix)) => {
                self.immediate(FIRST, |data| data.put(VALUE, &prefix.octets()));
                self.load_mark(FIRST + 3);
                self.translate_source(None);
            }
            Step::Source(address) => self.source(*address),
            Step::RewritePort(rewrite) => self.rewrite_port(*rewrite),
            Step::Count => self.expression("counter", |_| {}),
            Step::Remember(set) => self.remember(set),
            Step::Log(prefix) => self.log(prefix),
            Step::Redirect(target) => self.redirect(target),
            Step::Masquerade => self.expression("masq", |masquerade| {
                const FLAGS: u16 = 1;
                masquerade.big(FLAGS, FULLY_RANDOM_PORT);
            }),
            Step::Reset => self.reject(1, None),
            Step::Unreachable => {
                // The codes for an unreachable port differ between ICMP and ICMPv6.
                self.reject(0, Some(if self.family == IpFamily::IPv4 { 3 } else { 4 }));
            }
            Step::Verdict(verdict) => self.immediate(DECISION, |data| put_verdict(data, verdict)),
        }
    }

    fn test(&mut self, field: Field, test: &Test) {
        self.load(field, FIRST);
        match test {
            Test::Is(value) => self.compare(Comparison::Equal, &value_bytes(value)),
            Test::Within(block) => self.block(*block, Comparison::Equal),
            Test::Outside(block) => self.block(*block, Comparison::Different),
            Test::Between(first, last) => {
                self.compare(Comparison::AtLeast, &value_bytes(first));
                self.compare(Comparison::AtMost, &value_bytes(last));
            }
            Test::Prefix(start) => self.compare(Comparison::Equal, start.as_bytes()),
        }
    }

    fn block(&mut self, block: Cidr, comparison: Comparison) {
        let address = value_bytes(&Value::Address(block.address));
        if usize::from(block.prefix) < address.len() * 8 {
            let bits = |byte: usize| usize::from(block.prefix).saturating_sub(byte * 8).min(8);
            let mask: Vec<u8> = (0..address.len())
                .map(|byte| !(0xff_u16 >> bits(byte)) as u8)
                .collect();
            self.mask(&mask);
        }
        self.compare(comparison, &address);
    }

    fn state(&mut self, states: &[ConnectionState]) {
        const STATE: u32 = 0;
        let bit = |state: &ConnectionState| match state {
            ConnectionState::Invalid => 1,
            ConnectionState::Established => 2,
            ConnectionState::Related => 4,
        };
        self.connection(STATE, states.iter().map(bit).sum());
    }

    /// Matches if a conntrack field has one of the bits.
    fn connection(&mut self, what: u32, bits: u32) {
        const REGISTER: u16 = 1;
        const KEY: u16 = 2;
        self.expression("ct", |connection| {
            connection.big(REGISTER, FIRST);
            connection.big(KEY, what);
        });
        self.mask(&bits.to_ne_bytes());
        self.compare(Comparison::Different, &[0; 4]);
    }

    /// Matches if an address is local: the source for 1, the destination for 2.
    fn is_local(&mut self, which: u32) {
        const REGISTER: u16 = 1;
        const RESULT: u16 = 2;
        const KIND_OF_ADDRESS: u32 = 3;
        const FLAGS: u16 = 3;
        const LOCAL: u32 = 2;
        self.expression("fib", |route| {
            route.big(REGISTER, FIRST);
            route.big(RESULT, KIND_OF_ADDRESS);
            route.big(FLAGS, which);
        });
        self.compare(Comparison::Equal, &LOCAL.to_ne_bytes());
    }

    fn syn(&mut self) {
        const SYN: u8 = 0x02;
        const ACK: u8 = 0x10;
        self.payload(FIRST, (2, 13, 1));
        self.mask(&[SYN | ACK]);
        self.compare(Comparison::Equal, &[SYN]);
    }

    fn load_mark(&mut self, register: u32) {
        const REGISTER: u16 = 1;
        const KEY: u16 = 2;
        const MARK: u32 = 3;
        self.expression("meta", |meta| {
            meta.big(REGISTER, register);
            meta.big(KEY, MARK);
        });
    }

    fn limit(&mut self, per_minute: u32, burst: u32) {
        const RATE: u16 = 1;
        const SECONDS: u16 = 2;
        const BURST: u16 = 3;
        self.expression("limit", |limit| {
            limit.put(RATE, &u64::from(per_minute).to_be_bytes());
            limit.put(SECONDS, &60_u64.to_be_bytes());
            limit.big(BURST, burst);
        });
    }

    fn remember(&mut self, set: &str) {
        const SET: u16 = 1;
        const OPERATION: u16 = 3;
        const ADD_OR_RENEW: u32 = 1;
        const KEY: u16 = 4;
        self.load(Field::Source, FIRST);
        self.expression("dynset", |change| {
            change.text(SET, set);
            change.big(OPERATION, ADD_OR_RENEW);
            change.big(KEY, FIRST);
        });
    }

    fn log(&mut self, prefix: &str) {
        const GROUP: u16 = 1;
        const PREFIX: u16 = 2;
        const QUEUE: u16 = 4;
        let group = self.log_group;
        self.expression("log", |log| {
            log.put(GROUP, &group.to_be_bytes());
            log.text(PREFIX, prefix);
            log.put(QUEUE, &1_u16.to_be_bytes());
        });
    }

    fn reject(&mut self, kind: u32, code: Option<u8>) {
        const KIND: u16 = 1;
        const CODE: u16 = 2;
        self.expression("reject", |reject| {
            reject.big(KIND, kind);
            if let Some(code) = code {
                reject.put(CODE, &[code]);
            }
        });
    }

    fn load(&mut self, field: Field, register: u32) {
        /// The first attribute of all expressions that load something.
        const REGISTER: u16 = 1;
        const KEY: u16 = 2;
        const PROTOCOL: u32 = 16;
        const IN_INTERFACE: u32 = 6;
        const OUT_INTERFACE: u32 = 7;
        let header = |base, offset| (base, offset, length(self.family, field));
        let bytes = match field {
            Field::Source if self.family == IpFamily::IPv6 => header(1, 8),
            Field::Destination if self.family == IpFamily::IPv6 => header(1, 24),
            Field::Source => header(1, 12),
            Field::Destination => header(1, 16),
            Field::Port => header(2, 2),
            Field::Protocol | Field::InInterface | Field::OutInterface => {
                let key = match field {
                    Field::Protocol => PROTOCOL,
                    Field::InInterface => IN_INTERFACE,
                    _ => OUT_INTERFACE,
                };
                return self.expression("meta", |meta| {
                    meta.big(REGISTER, register);
                    meta.big(KEY, key);
                });
            }
            Field::Random(below) => {
                const KIND: u16 = 3;
                const RANDOM: u32 = 1;
                return self.expression("numgen", |number| {
                    number.big(REGISTER, register);
                    number.big(KEY, below);
                    number.big(KIND, RANDOM);
                });
            }
        };
        self.payload(register, bytes);
    }

    /// Loads bytes of a header: the network header for base 1, the transport header for 2.
    fn payload(&mut self, register: u32, (base, offset, length): (u32, u32, u32)) {
        self.expression("payload", |payload| {
            const REGISTER: u16 = 1;
            const BASE: u16 = 2;
            const OFFSET: u16 = 3;
            const LENGTH: u16 = 4;
            payload.big(REGISTER, register);
            payload.big(BASE, base);
            payload.big(OFFSET, offset);
            payload.big(LENGTH, length);
        });
    }

    /// Looks a key up; the data of a map goes into the register.
    fn lookup(&mut self, key: &[Field], set: &Name, to: Option<u32>) {
        const SET: u16 = 1;
        const FROM: u16 = 2;
        const TO: u16 = 3;
        let mut register = FIRST;
        for field in key {
            self.load(*field, register);
            register += length(self.family, *field).div_ceil(4);
        }
        self.expression("lookup", |lookup| {
            lookup.text(SET, set);
            lookup.big(FROM, FIRST);
            if let Some(to) = to {
                lookup.big(TO, to);
            }
        });
    }

    fn mask(&mut self, mask: &[u8]) {
        const FROM: u16 = 1;
        const TO: u16 = 2;
        const LENGTH: u16 = 3;
        const MASK: u16 = 4;
        const FLIP: u16 = 5;
        self.expression("bitwise", |bits| {
            bits.big(FROM, FIRST);
            bits.big(TO, FIRST);
            bits.big(LENGTH, mask.len() as u32);
            bits.nest(MASK, |data| data.put(VALUE, mask));
            bits.nest(FLIP, |data| data.put(VALUE, &vec![0; mask.len()]));
        });
    }

    fn compare(&mut self, comparison: Comparison, with: &[u8]) {
        const REGISTER: u16 = 1;
        const COMPARISON: u16 = 2;
        const WITH: u16 = 3;
        self.expression("cmp", |compare| {
            compare.big(REGISTER, FIRST);
            compare.big(COMPARISON, comparison as u32);
            compare.nest(WITH, |data| data.put(VALUE, with));
        });
    }

    fn immediate(&mut self, register: u32, data: impl FnOnce(&mut Attributes<'_>)) {
        const REGISTER: u16 = 1;
        const DATA: u16 = 2;
        self.expression("immediate", |immediate| {
            immediate.big(REGISTER, register);
            immediate.nest(DATA, data);
        });
    }

    fn expression(&mut self, name: &str, fill: impl FnOnce(&mut Attributes<'_>)) {
        const ITEM: u16 = 1;
        const NAME: u16 = 1;
        const DATA: u16 = 2;
        self.list.nest(ITEM, |expression| {
            expression.text(NAME, name);
            expression.nest(DATA, fill);
        });
    }
}

pub(super) fn put_verdict(data: &mut Attributes<'_>, verdict: &Verdict) {
    const CODE: u16 = 1;
    const CHAIN: u16 = 2;
    let (code, chain): (i32, Option<&Name>) = match verdict {
        Verdict::Drop => (0, None),
        Verdict::Accept => (1, None),
        Verdict::Jump(chain) => (-3, Some(chain)),
        Verdict::Goto(chain) => (-4, Some(chain)),
    };
    data.nest(VERDICT, |attributes| {
        attributes.put(CODE, &code.to_be_bytes());
        if let Some(chain) = chain {
            attributes.text(CHAIN, chain);
        }
    });
}
