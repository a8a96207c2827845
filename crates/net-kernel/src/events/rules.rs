//! Events about nftables rules. Each transaction ends with a generation event.

use std::{mem, sync::Arc};

use crate::{
    Error, Notice, firewalld, iptables,
    netlink::{KernelMessage, NFTABLES, find, text},
    shared::Shared,
};

/// All changes of rules.
pub(super) const GROUPS: [u32; 1] = [7];

const TABLE_GONE: u8 = 2;
const NEW_CHAIN: u8 = 3;
const CHAIN_GONE: u8 = 5;
const RULE_GONE: u8 = 8;
const COUNTED: u8 = 15;

/// Detects changes by other programs.
pub(super) struct RuleEvents {
    shared: Arc<Shared>,
    table: String,
    /// The netlink ports of the sockets that change our rules.
    ports: Vec<u32>,
    touched: bool,
    firewall_touched: bool,
}

impl RuleEvents {
    pub(super) fn new(shared: Arc<Shared>, table: &str) -> Result<Self, Error> {
        Ok(Self {
            ports: shared.filter_ports()?,
            shared,
            table: table.to_owned(),
            touched: false,
            firewall_touched: false,
        })
    }

    pub(super) fn notices(&mut self, event: Option<&KernelMessage<'_>>) -> Vec<Notice> {
        match event {
            Some(event) => self.read(event).unwrap_or_default(),
            // Loading many rules causes more events than fit: only a table that is gone counts then.
            None if self.shared.rules_are_intact() => Vec::new(),
            None => vec![Notice::RulesTouched],
        }
    }

    fn read(&mut self, event: &KernelMessage<'_>) -> Option<Vec<Notice>> {
        const TABLE: u16 = 1;
        let [part, message] = event.kind.to_be_bytes();
        if part != NFTABLES {
            return None;
        }
        if message == COUNTED {
            let touched = mem::take(&mut self.touched).then_some(Notice::RulesTouched);
            let firewall = mem::take(&mut self.firewall_touched).then_some(Notice::NodeTouched);
            return Some(touched.into_iter().chain(firewall).collect());
        }
        let attributes = event.body.get(4..)?;
        let table = find(attributes, TABLE).map(text)?;
        self.touched |= table == self.table && !self.ports.contains(&event.port);
        self.firewall_touched |= affects_exceptions(&self.table, &table, message, attributes);
        None
    }
}

/// True if a firewall may have lost an owner's exceptions, or needs some now. A changed policy is reported as a new chain.
fn affects_exceptions(owner: &str, table: &str, message: u8, attributes: &[u8]) -> bool {
    const CHAIN: u16 = 3;
    let is_chain = |wanted: &str| find(attributes, CHAIN).is_some_and(|name| text(name) == wanted);
    match (table, message) {
        (iptables::TABLE, TABLE_GONE) => true,
        (iptables::TABLE, NEW_CHAIN | CHAIN_GONE) => {
            is_chain(iptables::DOCKER_USER) || is_chain(iptables::FORWARD)
        }
        // The owner is the rule's comment, whose encoding depends on the version of iptables.
        (iptables::TABLE, RULE_GONE) => attributes
            .windows(owner.len())
            .any(|part| part == owner.as_bytes()),
        (firewalld::TABLE, NEW_CHAIN) => is_chain(firewalld::CHAIN),
        _ => false,
    }
}
