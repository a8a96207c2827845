//! The cluster that this server belongs to: known from the start, or learned from the first leader that contacts it.

use std::sync::{Mutex, OnceLock};

use skep_sys::Locked;
use tokio::sync::watch;

use crate::{
    Member, OpenError,
    directory::{Directory, Origin},
};

/// The store's directory while it is open, and its cluster.
#[derive(Debug)]
pub(crate) struct StoreIdentity {
    directory: Mutex<Option<Directory>>,
    origin: OnceLock<Origin>,
    mark: u64,
    joins: bool,
    /// Set once the others have refused this server as a copy: the running server that owns the identity.
    displaced: watch::Sender<Option<Member>>,
}

impl StoreIdentity {
    pub(crate) fn new(directory: Directory) -> Self {
        let origin = directory.identity.origin().map_or_default(OnceLock::from);
        Self {
            mark: directory.identity.mark,
            joins: directory.identity.joins,
            directory: Mutex::new(Some(directory)),
            origin,
            displaced: watch::Sender::default(),
        }
    }

    /// `None` until this server has joined.
    pub(crate) fn origin(&self) -> Option<&Origin> {
        self.origin.get()
    }

    /// Random id of the directory, which tells it from a later directory of the same server.
    pub(crate) fn mark(&self) -> u64 {
        self.mark
    }

    /// True for a server that is to join a cluster: it never creates one.
    pub(crate) fn joins(&self) -> bool {
        self.joins
    }

    /// Records that this directory is a copy of a running server's.
    pub(crate) fn displace(&self, living: Member) {
        self.displaced.send_replace(Some(living));
    }

    /// Waits until this directory turns out to be a copy.
    pub(crate) async fn displaced(&self) -> Member {
        let mut displaced = self.displaced.subscribe();
        let living = displaced.wait_for(Option::is_some).await;
        match living.ok().and_then(|living| living.clone()) {
            Some(living) => living,
            None => std::future::pending().await,
        }
    }

    /// Makes this server a member of the cluster, for good. Blocks.
    pub(crate) fn adopt(&self, origin: &Origin) -> Result<(), OpenError> {
        let mut directory = self.directory.locked();
        if let (Some(directory), None) = (directory.as_mut(), self.origin.get()) {
            directory.set_identity(directory.identity.clone().of_cluster(origin.clone()))?;
            self.origin.get_or_init(|| origin.clone());
        }
        Ok(())
    }

    /// Records that the cluster exists: from now on the directory's data matters.
    pub(crate) fn set_ready(&self) -> Result<(), OpenError> {
        let mut directory = self.directory.locked();
        match directory.as_mut() {
            Some(directory) if !directory.identity.ready => directory.set_ready(),
            _ => Ok(()),
        }
    }

    /// Records the label of the key that everything is encrypted with. Blocks.
    pub(crate) fn set_seal(&self, label: Option<String>) -> Result<(), OpenError> {
        let mut directory = self.directory.locked();
        match directory.as_mut() {
            Some(directory) => directory.set_identity(directory.identity.clone().sealed(label)),
            None => Ok(()),
        }
    }

    /// Unlocks the directory.
    pub(crate) fn close(&self) {
        self.directory.locked().take();
    }
}
