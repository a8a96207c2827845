//! nftables rules, changed in atomic transactions.

mod affinity;
mod batch;
mod expression;
mod features;
mod table;
mod values;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    os::fd::OwnedFd,
};

use nix::{errno::Errno, sys::socket::SockProtocol};
use skep_net_plan::{
    IpFamily,
    rules::{Change, Name, SetKind},
};

use crate::{
    Error,
    error::OperationContext,
    netlink::{NetlinkError, Socket},
};
use batch::Batch;
pub(crate) use table::has_chain;
use table::{Generation, Table, count_rules};
pub(crate) use values::family_number;

/// Changes in one transaction of an initial load, which holds the kernel's lock on all rules.
const PART: usize = 2000;
/// How often a transaction is retried after a concurrent change by another program.
const ATTEMPTS: usize = 20;

/// The features of nftables that the pod network needs and this kernel lacks. Changes no rule, and finds none without root.
pub fn missing_features() -> Vec<Error> {
    match Socket::open(SockProtocol::NetlinkNetFilter).doing("open a netlink socket for nftables") {
        Ok(mut socket) => features::missing(&mut socket, IpFamily::IPv4),
        Err(error) => vec![error],
    }
}

/// The table of one owner.
pub(crate) struct Filter {
    socket: Socket,
    family: IpFamily,
    name: String,
    log_group: u16,
    /// The table as of the last change, and the kernel's generation after it.
    table: Option<(Table, Generation)>,
    /// Emptied chains that older kernels cannot delete in the transaction that removes the last reference.
    emptied: BTreeSet<Name>,
    /// The number of rules in each chain.
    counts: BTreeMap<Name, usize>,
    /// Another transaction has come between ours since the rules were counted in the kernel.
    is_count_due: bool,
}

impl Filter {
    pub(crate) fn open(family: IpFamily, name: &str, log_group: u16) -> Result<Self, Error> {
        Ok(Self {
            socket: Socket::open(SockProtocol::NetlinkNetFilter).doing("open a netlink socket")?,
            family,
            name: name.to_owned(),
            log_group,
            table: None,
            emptied: BTreeSet::new(),
            counts: BTreeMap::new(),
            is_count_due: false,
        })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The netlink port of the socket.
    pub(crate) fn port(&self) -> Result<u32, Error> {
        self.socket.port().doing("look at a netlink socket")
    }

    /// The first feature that this kernel lacks.
    pub(crate) fn missing(&mut self) -> Option<Error> {
        features::missing(&mut self.socket, self.family)
            .into_iter()
            .next()
    }

    pub(crate) fn exists(&mut self) -> Result<bool, Error> {
        let found =
            Table::find(&mut self.socket, self.family, &self.name).doing("look for packet filter rules")?;
        Ok(found.is_some())
    }

    /// True if the table still is the one that was last changed.
    pub(crate) fn is_intact(&mut self) -> Result<bool, Error> {
        let found = Table::find(&mut self.socket, self.family, &self.name)
            .doing("look at the packet filter rules")?;
        Ok(found.is_some() && found == self.table.as_ref().map(|(table, _)| *table))
    }

    /// True if the table is intact, and has as many rules as were set. They are listed only after a foreign transaction.
    pub(crate) fn has_all_rules(&mut self) -> Result<bool, Error> {
        let doing = "look at the packet filter rules";
        let now = Generation::now(&mut self.socket).doing(doing)?;
        let Some((table, known)) = self.table else {
            return Ok(false);
        };
        if known == now && !self.is_count_due {
            return Ok(true);
        }
        let count = count_rules(&mut self.socket, self.family, &self.name).doing(doing)?;
        let has_all = self.is_intact()? && count == self.counts.values().sum::<usize>();
        if has_all {
            self.table = Some((table, now));
            self.is_count_due = false;
        }
        Ok(has_all)
    }

    fn count(&mut self, changes: &[Change]) {
        for change in changes {
            match change {
                Change::SetRules(chain, rules) => drop(self.counts.insert(chain.clone(), rules.len())),
                Change::RemoveChain(chain) => drop(self.counts.remove(chain)),
                _ => {}
            }
        }
    }

    /// Replaces all rules. An existing table is replaced in one transaction; a new one is filled first, and gets its base chains
    /// last.
    pub(crate) fn replace(&mut self, rules: &[Change]) -> Result<(), Error> {
        self.table = None;
        self.emptied.clear();
        let there =
            Table::find(&mut self.socket, self.family, &self.name).doing("look for packet filter rules")?;
        let done = match there {
            Some(_) => self.replace_at_once(rules),
            None => self.load(rules),
        };
        if let Err(error) = done {
            return Err(self.missing().unwrap_or_else(|| refused(error)));
        }
        let doing = "look at the packet filter rules";
        let generation = Generation::now(&mut self.socket).doing(doing)?;
        let table = Table::find(&mut self.socket, self.family, &self.name).doing(doing)?;
        self.table = Some((table.ok_or_else(|| self.gone())?, generation));
        self.counts.clear();
        self.count(rules);
        Ok(())
    }

    /// Applies changes. Fails if another program has removed the table.
    pub(crate) fn change(&mut self, changes: &[Change]) -> Result<(), Error> {
        let emptied = mem::take(&mut self.emptied);
        if !emptied.is_empty() {
            self.remove_emptied(emptied, changes)?;
        }
        match self.change_at_once(changes, false) {
            // Before Linux 6.2, a chain cannot be deleted in the transaction that removes the last reference to it.
            Err(Failure::Refused(error))
                if error.errno == Errno::EBUSY && removed(changes).next().is_some() =>
            {
                self.change_at_once(changes, true)?;
                self.emptied.extend(removed(changes).cloned());
                Ok(())
            }
            result => result.map_err(Error::from),
        }
    }

    /// Creates a table that lasts as long as the returned socket.
    pub(crate) fn into_owner(mut self, rules: &[Change]) -> Result<OwnedFd, Error> {
        let mut batch = Batch::new(self.family, &self.name, self.log_group, None);
        batch.add_owned_table();
        rules.iter().for_each(|change| batch.add(change));
        self.socket.execute(batch.finish()).map_err(refused)?;
        Ok(self.socket.into_file())
    }

    /// Removes the table if it exists.
    pub(crate) fn remove(&mut self) -> Result<(), Error> {
        self.table = None;
        let mut batch = Batch::new(self.family, &self.name, self.log_group, None);
        batch.remove_table();
        self.socket
            .execute(batch.finish())
            .doing("remove the packet filter rules")
    }

    fn replace_at_once(&mut self, rules: &[Change]) -> Result<(), NetlinkError> {
        let mut batch = Batch::new(self.family, &self.name, self.log_group, None);
        batch.remove_table();
        batch.add_table();
        for change in rules {
            batch.add(change);
            if let Change::AddSet(
                set,
                SetKind {
                    timeout: Some(timeout),
                    ..
                },
            ) = change
            {
                let clients = affinity::read(&mut self.socket, self.family, &self.name, set)?;
                batch.remember(set, &clients, *timeout);
            }
        }
        self.socket.execute(batch.finish())
    }

    /// Loads the base chains last: without them, the other chains have no effect.
    fn load(&mut self, rules: &[Change]) -> Result<(), NetlinkError> {
        let entered = |change: &Change| match change {
            Change::AddChain(name, Some(_)) => Some(name.clone()),
            _ => None,
        };
        let hooks: BTreeSet<Name> = rules.iter().filter_map(entered).collect();
        let is_last = |change: &&Change| match change {
            Change::AddChain(name, _) | Change::SetRules(name, _) => hooks.contains(name),
            _ => false,
        };
        let (last, first): (Vec<&Change>, Vec<&Change>) = rules.iter().partition(is_last);
        for part in first.chunks(PART).chain([last.as_slice()]) {
            let mut batch = Batch::new(self.family, &self.name, self.log_group, None);
            batch.add_table();
            part.iter().for_each(|change| batch.add(change));
            self.socket.execute(batch.finish())?;
        }
        Ok(())
    }

    /// Deletes emptied chains, except those that the changes add again.
    fn remove_emptied(&mut self, mut emptied: BTreeSet<Name>, changes: &[Change]) -> Result<(), Error> {
        for change in changes {
            if let Change::AddChain(name, _) = change {
                emptied.remove(name);
            }
        }
        let removals: Vec<Change> = emptied.into_iter().map(Change::RemoveChain).collect();
        match self.change_at_once(&removals, false) {
            Err(Failure::Refused(error)) if error.errno == Errno::EBUSY => {
                self.emptied.extend(removed(&removals).cloned());
                Ok(())
            }
            result => result.map_err(Error::from),
        }
    }

    /// Sends one transaction, and retries it if another program has changed rules meanwhile.
    fn change_at_once(&mut self, changes: &[Change], only_empty: bool) -> Result<(), Failure> {
        let mut error = NetlinkError::from(Errno::EAGAIN);
        for _ in 0..ATTEMPTS {
            let (table, generation) = self.table.ok_or_else(|| self.gone())?;
            let mut batch = Batch::new(self.family, &self.name, self.log_group, Some(generation));
            for change in changes {
                match change {
                    Change::RemoveChain(name) if only_empty => batch.set_rules(name, &[]),
                    change => batch.add(change),
                }
            }
            if batch.is_empty() {
                return Ok(());
            }
            match self.socket.execute(batch.finish()) {
                Ok(()) => {
                    self.table = Some((table, generation.next()));
                    self.count(changes);
                    return Ok(());
                }
                Err(outdated) if outdated.errno == Errno::ERESTART => error = outdated,
                Err(error) => return Err(Failure::Refused(error)),
            }
            if !self.is_intact()? {
                self.table = None;
                return Err(self.gone().into());
            }
            let now = Generation::now(&mut self.socket).doing("look at the packet filter rules")?;
            self.table = Some((table, now));
            self.is_count_due = true;
        }
        Err(Failure::Refused(error))
    }

    fn gone(&self) -> Error {
        let family = if self.family == IpFamily::IPv4 {
            "ip"
        } else {
            "ip6"
        };
        Error::Gone(format!("packet filter table {family} {}", self.name))
    }
}

/// Why a transaction failed.
enum Failure {
    Refused(NetlinkError),
    Other(Error),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Other(error)
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Refused(error) => refused(error),
            Failure::Other(error) => error,
        }
    }
}

fn refused(error: NetlinkError) -> Error {
    Error::Kernel {
        doing: "change packet filter rules".to_owned(),
        source: error.into(),
    }
}

fn removed(changes: &[Change]) -> impl Iterator<Item = &Name> {
    changes.iter().filter_map(|change| match change {
        Change::RemoveChain(name) => Some(name),
        _ => None,
    })
}
