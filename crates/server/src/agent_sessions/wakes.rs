//! Wakes only the sessions that a change concerns, so that its cost does not depend on their number.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{Arc, Mutex, MutexGuard},
};

use skep_api::{Kind, Object, PersistentVolume, Resource};
use skep_state::StateEvent;
use skep_sys::Locked;
use tokio::sync::Notify;

use super::references::Reference;
use crate::agent_sessions::Sessions;

/// The most dirty objects that are tracked for a session; beyond that it resyncs fully.
const DIRTY_MAX: usize = 1024;

/// Wakes the sessions of nodes that a change is about, and those whose pods name what has changed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Wakes(Arc<Mutex<Subscribers>>);

#[derive(Debug, Default)]
struct Subscribers {
    next: u64,
    bells: BTreeMap<u64, Arc<Notifier>>,
    /// A node has two of them for a moment when its agent comes back.
    by_node: HashMap<String, BTreeSet<u64>>,
    by_reference: HashMap<Reference, BTreeSet<u64>>,
}

/// Wakes a session, and holds its dirty objects.
#[derive(Debug, Default)]
struct Notifier {
    rings: Notify,
    dirty: Mutex<Dirty>,
}

/// The objects that may have changed since a session last synced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Dirty {
    /// Anything.
    #[default]
    All,
    /// These objects, and no others.
    Of(BTreeSet<Reference>),
}

/// A session that is woken; not any more once dropped.
#[derive(Debug)]
pub(crate) struct Subscriber {
    wakes: Wakes,
    number: u64,
    node: String,
    names: BTreeSet<Reference>,
    notifier: Arc<Notifier>,
}

impl Wakes {
    /// Subscribes a session of this node to all further changes. Until its first sync, everything is dirty.
    pub(crate) fn enter(&self, node: &str) -> Subscriber {
        let notifier = Arc::new(Notifier::default());
        let mut subscribers = self.lock();
        let number = subscribers.next;
        subscribers.next += 1;
        subscribers.bells.insert(number, notifier.clone());
        subscribers
            .by_node
            .entry(node.to_owned())
            .or_default()
            .insert(number);
        Subscriber {
            wakes: self.clone(),
            number,
            node: node.to_owned(),
            names: BTreeSet::new(),
            notifier,
        }
    }

    /// Wakes the sessions that the changes concern.
    pub(super) fn notify<'a>(&self, events: impl Iterator<Item = &'a Arc<StateEvent>>) {
        let subscribers = self.lock();
        for event in events {
            subscribers.notify(event);
        }
    }

    fn notify_all(&self) {
        self.lock()
            .bells
            .values()
            .for_each(|notifier| notifier.ring_for_all());
    }

    fn lock(&self) -> MutexGuard<'_, Subscribers> {
        self.0.locked()
    }
}

impl Subscribers {
    fn notify(&self, event: &StateEvent) {
        match event.kind {
            Kind::Node => self.notify_node(&event.key.name, event),
            Kind::Pod if concerns_agents(event) => {
                let node = |object: &Option<Arc<Object>>| match object.as_deref() {
                    Some(Object::Pod(pod)) => Some(pod.spec.node_name.clone()),
                    _ => None,
                };
                let before = node(&event.before);
                let after = node(&event.after);
                after.iter().for_each(|node| self.notify_node(node, event));
                let left = before.filter(|before| Some(before) != after.as_ref());
                left.iter().for_each(|node| self.notify_node(node, event));
            }
            Kind::PersistentVolume => {
                let versions = event.before.iter().chain(&event.after);
                for volume in versions.filter_map(|object| PersistentVolume::from_object(object)) {
                    volume.nodes().for_each(|node| self.notify_node(node, event));
                    self.notify_each(
                        volume.holder().and_then(|claim| self.by_reference.get(&claim)),
                        event,
                    );
                }
            }
            Kind::HostDevice if concerns_agents(event) => {
                for notifier in self.bells.values() {
                    notifier.notify((event.kind, (*event.key).clone()));
                }
            }
            Kind::ImagePolicy => self.bells.values().for_each(|notifier| notifier.ring_for_all()),
            Kind::ConfigMap
            | Kind::Secret
            | Kind::PersistentVolumeClaim
            | Kind::Namespace
            | Kind::RuntimeClass
            | Kind::CSIDriver
            | Kind::VolumeAttachment
            | Kind::ScanReport
                if !self.by_reference.is_empty() =>
            {
                let reference = (event.kind, (*event.key).clone());
                self.notify_each(self.by_reference.get(&reference), event);
            }
            _ => {}
        }
    }

    fn notify_node(&self, node: &str, event: &StateEvent) {
        self.notify_each(self.by_node.get(node), event);
    }

    fn notify_each(&self, numbers: Option<&BTreeSet<u64>>, event: &StateEvent) {
        let bells = numbers.into_iter().flatten();
        bells
            .filter_map(|number| self.bells.get(number))
            .for_each(|notifier| notifier.notify((event.kind, (*event.key).clone())));
    }
}

impl Notifier {
    fn notify(&self, name: Reference) {
        self.dirty().add(name);
        self.rings.notify_one();
    }

    fn ring_for_all(&self) {
        *self.dirty() = Dirty::All;
        self.rings.notify_one();
    }

    fn dirty(&self) -> MutexGuard<'_, Dirty> {
        self.dirty.locked()
    }
}

impl Dirty {
    /// No object has changed.
    pub(crate) fn none() -> Self {
        Self::Of(BTreeSet::new())
    }

    /// True where nothing has changed.
    pub(crate) fn is_none(&self) -> bool {
        matches!(self, Self::Of(names) if names.is_empty())
    }

    fn add(&mut self, name: Reference) {
        let Self::Of(names) = self else { return };
        names.insert(name);
        if names.len() > DIRTY_MAX {
            *self = Self::All;
        }
    }
}

/// False if only the status of a pod was written, by its agent or on its behalf: the agent needs no update.
fn concerns_agents(event: &StateEvent) -> bool {
    match (&event.before, &event.after) {
        (Some(before), Some(after)) => differs(before, after),
        _ => true,
    }
}

impl Subscriber {
    /// Waits until something has happened that concerns the session, also where it has happened since the last time.
    pub(crate) async fn woken(&self) {
        self.notifier.rings.notified().await;
    }

    /// Takes the objects that may have changed since the last call. A state that is read afterwards contains these changes.
    pub(crate) fn dirty(&self) -> Dirty {
        std::mem::replace(&mut *self.notifier.dirty(), Dirty::none())
    }

    /// Subscribes to exactly these config maps and secrets. Returns as dirty those that were not subscribed to
    /// before: they may have changed.
    pub(crate) fn listen_for(&mut self, names: BTreeSet<Reference>) -> Dirty {
        let mut subscribers = self.wakes.lock();
        for gone in self.names.difference(&names) {
            forget(&mut subscribers.by_reference, gone, self.number);
        }
        let fresh: BTreeSet<Reference> = names.difference(&self.names).cloned().collect();
        for name in &fresh {
            let numbers = subscribers.by_reference.entry(name.clone()).or_default();
            numbers.insert(self.number);
        }
        drop(subscribers);
        self.names = names;
        Dirty::Of(fresh)
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        let mut subscribers = self.wakes.lock();
        subscribers.bells.remove(&self.number);
        forget(&mut subscribers.by_node, &self.node, self.number);
        for name in &self.names {
            forget(&mut subscribers.by_reference, name, self.number);
        }
    }
}

fn forget<K: std::hash::Hash + Eq>(numbers: &mut HashMap<K, BTreeSet<u64>>, key: &K, number: u64) {
    if let Some(of_key) = numbers.get_mut(key) {
        of_key.remove(&number);
        if of_key.is_empty() {
            numbers.remove(key);
        }
    }
}

/// Wakes sessions for what happens, until the server ends.
pub(crate) async fn wake_sessions(sessions: Arc<Sessions>) {
    let mut revisions = sessions.replica.revisions();
    let mut seen = sessions.replica.view().revision();
    loop {
        revisions.borrow_and_update();
        let state = sessions.replica.view();
        match state.changes_since(seen) {
            Ok(events) => sessions.wakes.notify(events),
            // A snapshot came from the leader, or there was more than the history holds.
            Err(_) => sessions.wakes.notify_all(),
        }
        seen = state.revision();
        drop(state);
        tokio::select! {
            changed = revisions.changed() => if changed.is_err() { return },
            () = sessions.replica.shutdown.cancelled() => return,
        }
    }
}

/// True if an agent needs the new version. The status does not count: the agent wrote it.
pub(super) fn differs(before: &Object, after: &Object) -> bool {
    !before.meta().is_same_but_for_revision(after.meta())
        || match (before, after) {
            (Object::Pod(before), Object::Pod(after)) => before.spec != after.spec,
            (Object::HostDevice(before), Object::HostDevice(after)) => before.spec != after.spec,
            // Clients add resources, and the agent waits until the volumes that it uses are on record.
            (Object::Node(before), Object::Node(after)) => {
                before.spec != after.spec
                    || before.status.allocatable != after.status.allocatable
                    || before.status.volumes_in_use != after.status.volumes_in_use
                    || before.status.csi_drivers != after.status.csi_drivers
            }
            _ => true,
        }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use skep_api::{ObjectKey, Time};
    use skep_state::{Change, Entry, State};
    use skep_test_kit::{config_map, namespace, node, pod};

    use super::*;

    struct Fixture {
        state: State,
        wakes: Wakes,
    }

    impl Fixture {
        fn new() -> Self {
            let mut scene = Self {
                state: State::default(),
                wakes: Wakes::default(),
            };
            scene.apply(Change::create(namespace("default").build()));
            scene
        }

        fn apply(&mut self, change: Change) {
            let before = self.state.revision();
            let entry = Entry {
                request_id: String::new(),
                sent: None,
                now: Time::from_secs(0),
                changes: vec![change],
            };
            for outcome in self.state.apply(&entry) {
                outcome.expect("the change is accepted");
            }
            self.wakes
                .notify(self.state.changes_since(before).expect("it is fresh"));
        }
    }

    fn is_woken(subscriber: &Subscriber) -> bool {
        subscriber.woken().now_or_never().is_some()
    }

    #[test]
    fn a_session_is_woken_for_its_own_node_and_the_pods_on_it() {
        let mut scene = Fixture::new();
        let a = scene.wakes.enter("a");
        let b = scene.wakes.enter("b");
        scene.apply(Change::create(node("a").build()));
        assert!(is_woken(&a) && !is_woken(&b));
        scene.apply(Change::create(pod("web").node("b").build()));
        assert!(!is_woken(&a) && is_woken(&b));
        scene.apply(Change::create(pod("waits").build()));
        assert!(!is_woken(&a) && !is_woken(&b));
    }

    #[test]
    fn what_pods_name_wakes_those_that_listen_for_it() {
        let mut scene = Fixture::new();
        let mut a = scene.wakes.enter("a");
        let b = scene.wakes.enter("b");
        let settings = BTreeSet::from([(Kind::ConfigMap, ObjectKey::new("default", "settings"))]);
        assert_eq!(a.listen_for(settings.clone()), Dirty::Of(settings.clone()));
        assert!(a.listen_for(settings.clone()).is_none(), "nothing new");
        assert_eq!(a.dirty(), Dirty::All, "it has not looked yet");
        scene.apply(Change::create(config_map("settings").build()));
        assert!(is_woken(&a) && !is_woken(&b));
        assert_eq!(a.dirty(), Dirty::Of(settings));
        assert!(a.dirty().is_none());
        scene.apply(Change::create(config_map("other").build()));
        assert!(!is_woken(&a));
    }

    #[test]
    fn a_session_that_lags_far_behind_resyncs_fully() {
        let mut dirty = Dirty::none();
        for number in 0..=DIRTY_MAX {
            assert_ne!(dirty, Dirty::All);
            dirty.add((Kind::Pod, ObjectKey::new("default", number.to_string())));
        }
        assert_eq!(dirty, Dirty::All);
    }

    #[test]
    fn what_ended_leaves_nothing_behind() {
        let scene = Fixture::new();
        let mut a = scene.wakes.enter("a");
        let again = scene.wakes.enter("a");
        a.listen_for(BTreeSet::from([(Kind::Secret, ObjectKey::new("default", "key"))]));
        drop((a, again));
        let subscribers = scene.wakes.lock();
        assert!(
            subscribers.bells.is_empty()
                && subscribers.by_node.is_empty()
                && subscribers.by_reference.is_empty()
        );
    }
}
