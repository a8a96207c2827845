//! The pods assigned to this node, for local queries.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};

use skep_api::{ObjectKey, Pod};
use skep_sys::Locked;
use tokio::sync::SetOnce;

/// The pods assigned to this node.
#[derive(Debug, Default)]
pub struct Roster(Mutex<List>, SetOnce<()>);

#[derive(Clone, Debug, Default)]
struct List {
    pods: BTreeMap<ObjectKey, Arc<Pod>>,
    from_checkpoint: bool,
}

impl Roster {
    /// Replaces the pods; `from_checkpoint` if they do not come from a server.
    pub fn set(&self, pods: impl Iterator<Item = Arc<Pod>>, from_checkpoint: bool) {
        let pods = pods.map(|pod| (pod.metadata.key(), pod)).collect();
        *self.lock() = List {
            pods,
            from_checkpoint,
        };
        self.1.set(()).ok();
    }

    /// Waits until the pods are known, from a server or from the checkpoint.
    pub async fn assigned(&self) {
        self.1.wait().await;
    }

    /// The pods by namespace and name, with their status at the time of assignment.
    pub fn all(&self) -> Vec<Arc<Pod>> {
        self.lock().pods.values().cloned().collect()
    }

    /// The uid of a pod; `None` if it is not assigned to this node.
    pub fn uid(&self, key: &ObjectKey) -> Option<String> {
        let list = self.lock();
        list.pods.get(key).map(|pod| pod.metadata.uid.clone())
    }

    /// `None` if the node has no such pod.
    pub fn by_uid(&self, uid: &str) -> Option<Arc<Pod>> {
        self.lock()
            .pods
            .values()
            .find(|pod| pod.metadata.uid == uid)
            .cloned()
    }

    /// True until a server has sent the assignments for the first time since the agent's start.
    pub fn is_from_checkpoint(&self) -> bool {
        self.lock().from_checkpoint
    }

    fn lock(&self) -> MutexGuard<'_, List> {
        self.0.locked()
    }
}
