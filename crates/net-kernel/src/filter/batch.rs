//! Encodes a transaction as netlink messages.

use std::time::Duration;

use skep_net_plan::{
    IpFamily,
    rules::{ChainType, Change, Data, DataKind, Element, Field, Hook, HookPoint, Rule, SetKind},
};

use super::{
    affinity::AffinityEntry,
    expression::{Expressions, put_verdict},
    table::Generation,
    values::{family_number, key_bytes, key_length, key_type, target_bytes},
};
use crate::netlink::{APPEND, Attributes, CREATE, Messages, NFTABLES, filter_header, filter_kind};

const BEGIN: u16 = 16;
const END: u16 = 17;

const NEW_TABLE: u8 = 0;
const REMOVE_TABLE: u8 = 2;
const NEW_CHAIN: u8 = 3;
const REMOVE_CHAIN: u8 = 5;
const NEW_RULE: u8 = 6;
const REMOVE_RULE: u8 = 8;
const NEW_SET: u8 = 9;
const REMOVE_SET: u8 = 11;
const NEW_ELEMENTS: u8 = 12;
const REMOVE_ELEMENTS: u8 = 14;

/// All objects name their table first.
const TABLE: u16 = 1;
const LIST_ITEM: u16 = 1;
const VALUE: u16 = 1;
/// Elements in one message: an attribute holds at most 64 KiB, and a name up to 255 bytes.
const ELEMENTS: usize = 128;
/// The most clients that a set remembers.
const REMEMBERED: u32 = 1 << 18;

/// A transaction for one table.
pub(super) struct Batch<'a> {
    family: IpFamily,
    table: &'a str,
    log_group: u16,
    messages: Messages,
    empty: bool,
}

impl<'a> Batch<'a> {
    /// With a generation, the kernel refuses the transaction if the ruleset has changed since.
    pub(super) fn new(
        family: IpFamily,
        table: &'a str,
        log_group: u16,
        generation: Option<Generation>,
    ) -> Self {
        const GENERATION: u16 = 1;
        let mut messages = Messages::default();
        messages.add(BEGIN, 0, &filter_header(0, NFTABLES.into()), |attributes| {
            if let Some(generation) = generation {
                attributes.big(GENERATION, generation.0);
            }
        });
        Self {
            family,
            table,
            log_group,
            messages,
            empty: true,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.empty
    }

    pub(super) fn finish(mut self) -> Messages {
        self.messages.end(END, &filter_header(0, NFTABLES.into()));
        self.messages
    }

    /// Omits the final commit: the kernel validates the transaction and changes nothing.
    pub(super) fn only_check(self) -> Messages {
        self.messages
    }

    pub(super) fn add_table(&mut self) {
        self.message(NEW_TABLE, CREATE, |_| {});
    }

    /// A table that belongs to the socket which sends the transaction.
    pub(super) fn add_owned_table(&mut self) {
        const FLAGS: u16 = 2;
        const OWNER: u32 = 2;
        self.message(NEW_TABLE, CREATE, |table| table.big(FLAGS, OWNER));
    }

    /// Succeeds if the table does not exist.
    pub(super) fn remove_table(&mut self) {
        self.add_table();
        self.message(REMOVE_TABLE, 0, |_| {});
    }

    pub(super) fn add(&mut self, change: &Change) {
        const CHAIN: u16 = 3;
        const SET: u16 = 2;
        let family = self.family;
        match change {
            Change::AddChain(name, hook) => self.message(NEW_CHAIN, CREATE, |chain| {
                chain.text(CHAIN, name);
                if let Some(hook) = hook {
                    put_hook(chain, *hook);
                }
            }),
            Change::SetRules(name, rules) => self.set_rules(name, rules),
            Change::RemoveChain(name) => self.message(REMOVE_CHAIN, 0, |chain| chain.text(CHAIN, name)),
            Change::AddSet(name, kind) => self.message(NEW_SET, CREATE, |set| {
                set.text(SET, name);
                put_kind(set, family, kind);
            }),
            Change::AddElements(name, elements) => self.elements(NEW_ELEMENTS, CREATE, name, elements),
            Change::RemoveElements(name, elements) => self.elements(REMOVE_ELEMENTS, 0, name, elements),
            Change::RemoveSet(name) => self.message(REMOVE_SET, 0, |set| set.text(SET, name)),
        }
    }

    pub(super) fn set_rules(&mut self, chain: &str, rules: &[Rule]) {
        const CHAIN: u16 = 2;
        const EXPRESSIONS: u16 = 4;
        self.message(REMOVE_RULE, 0, |old| old.text(CHAIN, chain));
        let family = self.family;
        let log_group = self.log_group;
        for rule in rules {
            self.message(NEW_RULE, CREATE | APPEND, |new| {
                new.text(CHAIN, chain);
                new.nest(EXPRESSIONS, |list| {
                    Expressions {
                        list,
                        log_group,
                        family,
                    }
                    .add_all(&rule.0);
                });
            });
        }
    }

    /// Adds elements with their remaining timeout.
    pub(super) fn remember(&mut self, set: &str, clients: &[AffinityEntry], timeout: Duration) {
        const KEY: u16 = 1;
        const LEFT: u16 = 5;
        self.list(NEW_ELEMENTS, CREATE, set, clients, |item, client| {
            // The kernel takes 0 for the set's default timeout.
            let left = client.left.clamp(Duration::from_millis(1), timeout).as_millis() as u64;
            item.nest(KEY, |key| key.put(VALUE, &client.key));
            item.put(LEFT, &left.to_be_bytes());
        });
    }

    fn elements(&mut self, kind: u8, flags: u16, set: &str, elements: &[Element]) {
        self.list(kind, flags, set, elements, |item, element| {
            put_element(item, element, kind == NEW_ELEMENTS);
        });
    }

    fn list<T>(
        &mut self,
        kind: u8,
        flags: u16,
        set: &str,
        elements: &[T],
        put: impl Fn(&mut Attributes<'_>, &T),
    ) {
        const SET: u16 = 2;
        const ELEMENTS_OF: u16 = 3;
        for part in elements.chunks(ELEMENTS) {
            self.message(kind, flags, |message| {
                message.text(SET, set);
                message.nest(ELEMENTS_OF, |list| {
                    for element in part {
                        list.nest(LIST_ITEM, |item| put(item, element));
                    }
                });
            });
        }
    }

    fn message(&mut self, kind: u8, flags: u16, fill: impl FnOnce(&mut Attributes<'_>)) {
        self.empty = false;
        let table = self.table;
        self.messages.add(
            filter_kind(NFTABLES, kind),
            flags,
            &filter_header(family_number(self.family), 0),
            |attributes| {
                attributes.text(TABLE, table);
                fill(attributes);
            },
        );
    }
}

fn put_hook(chain: &mut Attributes<'_>, hook: Hook) {
    const HOOK: u16 = 4;
    const NUMBER: u16 = 1;
    const PRIORITY: u16 = 2;
    const TYPE: u16 = 7;
    let number = match hook.at {
        HookPoint::Prerouting => 0,
        HookPoint::Input => 1,
        HookPoint::Forward => 2,
        HookPoint::Output => 3,
        HookPoint::Postrouting => 4,
    };
    chain.nest(HOOK, |attributes| {
        attributes.big(NUMBER, number);
        attributes.put(PRIORITY, &hook.priority.to_be_bytes());
    });
    let kind = match hook.r#type {
        ChainType::Filter => "filter",
        ChainType::Nat => "nat",
    };
    chain.text(TYPE, kind);
}

fn put_kind(set: &mut Attributes<'_>, family: IpFamily, kind: &SetKind) {
    const FLAGS: u16 = 3;
    const KEY_TYPE: u16 = 4;
    const KEY_LENGTH: u16 = 5;
    const DATA_TYPE: u16 = 6;
    const DATA_LENGTH: u16 = 7;
    const DESCRIPTION: u16 = 9;
    const SIZE: u16 = 1;
    const ID: u16 = 10;
    const TIMEOUT: u16 = 11;
    const NOTES: u16 = 13;
    /// Has `nft` read keys in the machine's own order of bytes: kind, length and value of a note.
    const HOST_BYTE_ORDER: [u8; 6] = [0, 4, 1, 0, 0, 0];
    const IS_MAP: u32 = 0x8;
    const HAS_TIMEOUT: u32 = 0x10;
    const CHANGED_BY_RULES: u32 = 0x20;
    const VERDICT: u32 = 0xffff_ff00;
    let map = if kind.data.is_some() { IS_MAP } else { 0 };
    let timeout = if kind.timeout.is_some() {
        HAS_TIMEOUT | CHANGED_BY_RULES
    } else {
        0
    };
    set.big(FLAGS, map | timeout);
    set.big(KEY_TYPE, key_type(family, &kind.key));
    set.big(KEY_LENGTH, key_length(family, &kind.key));
    if let [Field::InInterface | Field::Random(_)] = kind.key[..] {
        set.put(NOTES, &HOST_BYTE_ORDER);
    }
    // Within a batch, rules could refer to a set by this number; ours do so by name.
    set.big(ID, 1);
    match kind.data {
        Some(DataKind::Verdict) => set.big(DATA_TYPE, VERDICT),
        Some(DataKind::Target) => {
            const TARGET: [Field; 2] = [Field::Destination, Field::Port];
            set.big(DATA_TYPE, key_type(family, &TARGET));
            set.big(DATA_LENGTH, key_length(family, &TARGET));
        }
        None => {}
    }
    if let Some(timeout) = kind.timeout {
        set.put(TIMEOUT, &(timeout.as_millis() as u64).to_be_bytes());
        set.nest(DESCRIPTION, |description| description.big(SIZE, REMEMBERED));
    }
}

fn put_element(item: &mut Attributes<'_>, element: &Element, with_data: bool) {
    const KEY: u16 = 1;
    const DATA: u16 = 2;
    item.nest(KEY, |key| key.put(VALUE, &key_bytes(&element.key)));
    match element.data.as_ref().filter(|_| with_data) {
        Some(Data::Verdict(verdict)) => item.nest(DATA, |data| put_verdict(data, verdict)),
        Some(Data::Target(address, port)) => {
            item.nest(DATA, |data| data.put(VALUE, &target_bytes(*address, *port)));
        }
        None => {}
    }
}
