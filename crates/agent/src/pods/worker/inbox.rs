//! Updates for a pod's task. The newest of each kind replaces an older one, so it is bounded and nothing is lost.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
};

use skep_agent_node::{Events, PodEvent};
use skep_agent_runtime::{Container, ContainerId, RunState};
use skep_api::Time;
use skep_sys::Locked;
use tokio::sync::Notify;

use crate::{
    eviction::Evicted,
    pods::{
        lifecycle::{Desired, Probed},
        probe::Listener,
    },
};

/// Updates for a pod's task.
pub(crate) struct Inbox {
    updates: Mutex<Updates>,
    arrived: Notify,
    events: Arc<Events>,
    pod: Mutex<Arc<skep_api::Pod>>,
}

/// The updates since the inbox was last emptied.
#[derive(Default)]
pub(crate) struct Updates {
    /// The new desired state.
    pub(crate) desired: Option<Desired>,
    /// All the pod's containers, and when the list was requested.
    pub(crate) listed: Option<(Time, Vec<Container>)>,
    /// Containers that something happened to.
    pub(crate) touched: BTreeSet<ContainerId>,
    /// The results of probes.
    pub(crate) probed: BTreeMap<ContainerId, Probed>,
    /// Whether the engine is away.
    pub(crate) engine_away: Option<bool>,
    /// The node's containers whose process has ended, although the engine has not said so.
    pub(crate) dead: Option<Arc<BTreeSet<ContainerId>>>,
    /// The pod is to go for what the node is short of.
    pub(crate) evicted: Option<Evicted>,
    /// Work that failed for a missing dependency may succeed now.
    pub(crate) retry: bool,
    /// While the pod is idle: its containers, and whether each has exited.
    idle_with: Option<BTreeMap<ContainerId, bool>>,
}

impl Inbox {
    pub(crate) fn new(events: Arc<Events>, pod: Arc<skep_api::Pod>) -> Self {
        Self {
            updates: Mutex::default(),
            arrived: Notify::new(),
            events,
            pod: Mutex::new(pod),
        }
    }

    /// Something else is wanted.
    pub(crate) fn desire(&self, desired: Desired) {
        *self.pod.locked() = Arc::clone(&desired.pod);
        self.update(|updates| {
            updates.desired = Some(desired);
            updates.retry = true;
        });
    }

    /// The engine's list of the pod's containers as of `requested_at`. It wakes an idle pod only if it has news.
    pub(crate) fn list(&self, requested_at: Time, containers: Vec<Container>) {
        if self.lock().is_news(&containers) {
            self.update(|updates| updates.listed = Some((requested_at, containers)));
        }
    }

    /// Declares the pod idle until the next [`Inbox::take`], with its containers and whether each has exited.
    pub(super) fn set_idle(&self, containers: BTreeMap<ContainerId, bool>) {
        self.lock().idle_with = Some(containers);
    }

    /// Something happened to a container.
    pub(crate) fn touch(&self, id: ContainerId) {
        self.update(|updates| {
            updates.touched.insert(id);
        });
    }

    /// The engine went away or came back.
    pub(crate) fn engine(&self, away: bool) {
        self.update(|updates| updates.engine_away = Some(away));
    }

    /// The node's containers whose process has ended. Wakes an idle pod only if one of its own is among the `changed` ones.
    pub(crate) fn dead(&self, dead: &Arc<BTreeSet<ContainerId>>, changed: &BTreeSet<ContainerId>) {
        let mut updates = self.lock();
        updates.dead = Some(Arc::clone(dead));
        let is_affected = |own: &BTreeMap<ContainerId, bool>| own.keys().any(|id| changed.contains(id));
        if updates.idle_with.as_ref().is_none_or(is_affected) {
            self.arrived.notify_one();
        }
    }

    /// Work that failed for a missing dependency may succeed now. An idle pod has no such work, and is not woken.
    pub(crate) fn retry(&self) {
        let mut updates = self.lock();
        updates.retry = true;
        if updates.idle_with.is_none() {
            self.arrived.notify_one();
        }
    }

    /// The pod is to go for what the node is short of.
    pub(crate) fn evict(&self, why: Evicted) {
        self.update(|updates| updates.evicted = Some(why));
    }

    /// Waits for an update.
    pub(super) async fn arrived(&self) {
        self.arrived.notified().await;
    }

    /// Takes the pending updates.
    pub(super) fn take(&self) -> Updates {
        std::mem::take(&mut self.lock())
    }

    fn update(&self, change: impl FnOnce(&mut Updates)) {
        change(&mut self.lock());
        self.arrived.notify_one();
    }

    fn lock(&self) -> MutexGuard<'_, Updates> {
        self.updates.locked()
    }
}

impl Updates {
    /// False if the engine's list only confirms what an idle pod knows.
    fn is_news(&self, listed: &[Container]) -> bool {
        let Some(known) = self.idle_with.as_ref().filter(|_| self.listed.is_none()) else {
            return true;
        };
        let differs = |container: &Container| {
            known.get(&container.id).copied() != Some(matches!(container.state, RunState::Exited { .. }))
        };
        known.len() != listed.len() || listed.iter().any(differs)
    }
}

impl Listener for Inbox {
    fn probed(&self, id: &str, probed: &Probed) {
        self.update(|updates| {
            updates.probed.insert(id.to_owned(), probed.clone());
        });
    }

    fn emit_event(&self, event: PodEvent) {
        let pod = Arc::clone(&self.pod.locked());
        self.events.pod(&pod, event);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_retry_wakes_only_a_busy_pod() {
        let inbox = Inbox::new(Arc::new(Events::new("a", Arc::default())), Arc::default());
        inbox.set_idle(BTreeMap::new());
        inbox.retry();
        assert!(inbox.arrived().now_or_never().is_none());
        assert!(inbox.take().retry);
        inbox.retry();
        assert!(inbox.arrived().now_or_never().is_some());
    }

    #[test]
    fn a_list_wakes_an_idle_pod_only_if_a_container_has_changed() {
        let listed = |id: &str| {
            [Container {
                id: id.to_owned(),
                ..Container::default()
            }]
        };
        let idle = |has_exited| Updates {
            idle_with: Some(BTreeMap::from([("a".to_owned(), has_exited)])),
            ..Updates::default()
        };
        assert!(!idle(false).is_news(&listed("a")));
        assert!(idle(true).is_news(&listed("a")));
        assert!(idle(false).is_news(&listed("b")));
        assert!(idle(false).is_news(&[]));
        assert!(
            Updates::default().is_news(&listed("a")),
            "a busy pod gets every list"
        );
    }
}
