//! Queues changes of the checkpoint: the latest version of each document waits here, so that nobody waits for the disk.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard},
};

use prost::Message;
use skep_api::{Kind, Object, ObjectKey, PodStatus};
use skep_proto::NetworkSettings;
use skep_sys::Locked;
use tokio::sync::Notify;

use super::{
    saved::{
        ANSWERED, MESH, NODE, OWNER, Owner, SETTINGS, Saved, document, encode, fact, fact_name, is_fact,
        named, pod_name, status_name,
    },
    store::Changes,
};
use crate::documents::Unread;

/// The checkpoint's pending changes.
#[derive(Debug, Default)]
pub struct Checkpoint {
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// Changes that are not written yet.
    pending: Changes,
    /// Documents that are on disk or will be.
    names: BTreeSet<String>,
    /// True once a server has sent all objects; everything else is deleted then.
    is_reported: bool,
    /// During a snapshot of the network facts: the keys received so far.
    facts: Option<BTreeSet<String>>,
    /// Set while changes of the network facts are held back.
    held_facts: Option<Changes>,
    /// See [`Saved::mesh`].
    mesh: Vec<u8>,
    /// See [`Saved::answered`].
    answered: BTreeSet<String>,
}

impl Checkpoint {
    /// Registers the documents that are on disk at the agent's start.
    pub fn begin(&self, saved: &Saved) {
        self.found(&saved.names);
        self.lock().mesh.clone_from(&saved.mesh);
        self.lock().answered.clone_from(&saved.answered);
    }

    /// The other nodes that had answered probes before the agent's start.
    pub fn take_answered(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.lock().answered)
    }

    /// Replaces the names of the nodes that have answered probes.
    pub fn put_answered(&self, nodes: &BTreeSet<String>) {
        self.change(|state| state.put(ANSWERED.to_owned(), encode(nodes)));
    }

    /// The workload certificates that were on disk at the agent's start, as JSON.
    pub fn take_mesh(&self) -> Vec<u8> {
        std::mem::take(&mut self.lock().mesh)
    }

    /// Replaces the workload certificates.
    pub fn put_mesh(&self, certificates: &impl serde::Serialize) {
        self.change(|state| state.put(MESH.to_owned(), encode(certificates)));
    }

    /// Sets the owner.
    pub(crate) fn own(&self, owner: &Owner) {
        self.change(|state| state.put(OWNER.to_owned(), encode(owner)));
    }

    /// Replaces all objects. Existing documents of objects that this version cannot decode are kept.
    pub fn replace(&self, objects: &[Object], unread: &[Unread]) {
        self.change(|state| {
            let mut keep = BTreeSet::from([OWNER.to_owned()]);
            for Unread { kind, key, uid, .. } in unread {
                keep.extend(match kind.as_str() {
                    "Pod" => vec![pod_name(uid), status_name(uid)],
                    "Node" => vec![NODE.to_owned()],
                    kind => vec![named(kind, &key.namespace, &key.name)],
                });
            }
            for object in objects {
                if let Object::Pod(pod) = object {
                    keep.insert(status_name(&pod.metadata.uid));
                }
                if let Some((name, bytes)) = document(object) {
                    keep.insert(name.clone());
                    state.put(name, bytes);
                }
            }
            let is_of_network = |name: &str| is_fact(name) || [SETTINGS, MESH, ANSWERED].contains(&name);
            let gone = state.names.difference(&keep).filter(|name| !is_of_network(name));
            for name in gone.cloned().collect::<Vec<_>>() {
                state.remove(&name);
            }
            state.is_reported = true;
        });
    }

    /// Adds or updates an object.
    pub fn put(&self, object: &Object) {
        if let Some((name, bytes)) = document(object) {
            self.change(|state| state.put(name, bytes));
        }
    }

    /// Removes a pod.
    pub fn remove_pod(&self, uid: &str) {
        self.change(|state| {
            state.remove(&pod_name(uid));
            state.remove(&status_name(uid));
        });
    }

    /// Removes a config map or secret.
    pub fn remove(&self, kind: &str, key: &ObjectKey) {
        self.change(|state| state.remove(&named(kind, &key.namespace, &key.name)));
    }

    /// Begins a snapshot of the network facts.
    pub fn begin_facts(&self) {
        self.lock().facts = Some(BTreeSet::new());
    }

    /// Records a new or changed network fact. The write waits for [`Checkpoint::keep_facts`]: other nodes change facts all the time.
    pub fn put_fact(&self, object: &Object) {
        let mut state = self.lock();
        let name = fact_name(object.kind(), &object.key());
        if let Some(facts) = &mut state.facts {
            facts.insert(name.clone());
        }
        state.put(name, fact(object));
    }

    /// The network does not depend on it any more.
    pub fn remove_fact(&self, kind: Kind, key: &ObjectKey) {
        self.lock().remove(&fact_name(kind, key));
    }

    /// Ends the snapshot, and removes the facts that were not in it.
    pub fn end_facts(&self) {
        let mut state = self.lock();
        let Some(facts) = state.facts.take() else { return };
        let gone = state
            .names
            .iter()
            .filter(|name| is_fact(name) && !facts.contains(*name));
        for name in gone.cloned().collect::<Vec<_>>() {
            state.remove(&name);
        }
    }

    /// The network's settings are these.
    pub fn put_settings(&self, settings: &NetworkSettings) {
        self.lock().put(SETTINGS.to_owned(), settings.encode_to_vec());
    }

    /// Has what the network depends on written.
    pub fn keep_facts(&self) {
        self.changed.notify_one();
    }

    /// Keeps further changes of the network facts off the disk, until [`Checkpoint::release_facts`].
    pub fn hold_facts(&self) {
        self.change(|state| {
            state.held_facts.get_or_insert_default();
        });
    }

    /// Queues the changes that were held back.
    pub fn release_facts(&self) {
        self.change(|state| {
            let held = state.held_facts.take();
            state.pending.extend(held.unwrap_or_default());
        });
    }

    /// Updates a pod's status; ignored for pods that are not assigned to this node.
    pub fn status(&self, uid: &str, status: &PodStatus) {
        self.change(|state| {
            if state.names.contains(&pod_name(uid)) {
                state.put(status_name(uid), encode(status));
            }
        });
    }

    /// Registers documents that are on disk.
    pub(super) fn found(&self, names: &BTreeSet<String>) {
        self.change(|state| {
            for name in names {
                if !state.names.contains(name) && state.is_reported {
                    state.pending.insert(name.clone(), None);
                } else {
                    state.names.insert(name.clone());
                }
            }
        });
    }

    /// Waits for a change.
    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Takes the pending changes.
    pub fn take(&self) -> Changes {
        std::mem::take(&mut self.lock().pending)
    }

    /// Returns changes that could not be written, unless there are newer ones.
    pub(super) fn requeue(&self, changes: &Changes) {
        self.change(|state| {
            for (name, document) in changes {
                let pending = state.pending.entry(name.clone());
                pending.or_insert_with(|| document.clone());
            }
        });
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.lock());
        self.changed.notify_one();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.locked()
    }
}

impl State {
    fn put(&mut self, name: String, bytes: Vec<u8>) {
        self.names.insert(name.clone());
        self.queue_of(&name).insert(name, Some(bytes));
    }

    fn remove(&mut self, name: &str) {
        if self.names.remove(name) {
            self.queue_of(name).insert(name.to_owned(), None);
        }
    }

    fn queue_of(&mut self, name: &str) -> &mut Changes {
        self.held_facts
            .as_mut()
            .filter(|_| is_fact(name))
            .unwrap_or(&mut self.pending)
    }
}
