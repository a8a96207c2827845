//! The listening sockets by name: those that a predecessor has handed over, and those that a successor gets.

use std::{
    collections::BTreeMap,
    io,
    os::fd::{BorrowedFd, OwnedFd},
    sync::{Arc, Mutex, Weak},
};

use skep_sys::Locked;

/// The most sockets under one name.
pub(crate) const GROUP_MAX: usize = 2;

/// Copies of sockets that belong together. A successor gets them while this value lives.
pub(crate) type Group = Arc<Vec<OwnedFd>>;

#[derive(Default)]
pub(crate) struct Sockets {
    inherited: Mutex<BTreeMap<String, Vec<OwnedFd>>>,
    open: Mutex<BTreeMap<String, Weak<Vec<OwnedFd>>>>,
}

impl Sockets {
    pub(crate) fn inherit(&self, sockets: BTreeMap<String, Vec<OwnedFd>>) {
        *self.inherited.locked() = sockets;
    }

    pub(crate) fn is_inherited(&self, name: &str) -> bool {
        self.inherited.locked().contains_key(name)
    }

    /// Takes the predecessor's sockets of this name.
    pub(crate) fn take<const N: usize>(&self, name: &str) -> Option<[OwnedFd; N]> {
        self.inherited.locked().remove(name)?.try_into().ok()
    }

    pub(crate) fn keep(&self, name: String, sockets: &[BorrowedFd<'_>]) -> io::Result<Group> {
        let copies = sockets.iter().map(BorrowedFd::try_clone_to_owned);
        let group = Arc::new(copies.collect::<io::Result<Vec<_>>>()?);
        self.open.locked().insert(name, Arc::downgrade(&group));
        Ok(group)
    }

    /// Closes the inherited sockets that nothing has taken.
    pub(crate) fn prune(&self) {
        self.inherited.locked().clear();
        self.open.locked().retain(|_, group| group.strong_count() > 0);
    }

    pub(crate) fn all(&self) -> BTreeMap<String, Group> {
        let open = self.open.locked();
        let groups = open
            .iter()
            .filter_map(|(name, group)| Some((name.clone(), group.upgrade()?)));
        groups.collect()
    }
}
