//! [`Schedule`]: when ExternalSecrets and SealedSecrets are synced, and when Secrets get their reminders.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{CustomObject, ExternalSecret, Kind, Object, ObjectKey, Resource, Secret, SecretSource, Time};
use skep_state::{Handover, State, StateEvent};

use crate::{
    KeyRing,
    operators::{wakes, writers_of},
};

const GENERATORS: [Kind; 2] = [Kind::ExternalSecret, Kind::SealedSecret];

type Name = (Kind, ObjectKey);

/// A work queue with timers. An object is handed out once at a time.
#[derive(Debug, Default)]
pub struct Schedule {
    /// The revision up to which changes were followed.
    seen: Option<u64>,
    due: BTreeMap<Name, Time>,
    /// The entries of `due`, by time.
    order: BTreeSet<(Time, Name)>,
    /// With the Secret's changes that arrived meanwhile.
    running: BTreeMap<Name, Vec<u64>>,
    /// The revision of each generator's last write. Waking for it would loop with a source that never answers the same.
    written: BTreeMap<Name, u64>,
}

impl Schedule {
    /// Follows the changes since the last call.
    pub fn follow(&mut self, state: &State, now: Time) {
        match self
            .seen
            .replace(state.revision())
            .map(|seen| state.changes_since(seen))
        {
            Some(Ok(events)) => events.for_each(|event| self.on_event(state, event, now)),
            Some(Err(_)) | None => {
                self.written.clear();
                self.wake_each(wakes::all(state), now);
                for kind in GENERATORS {
                    self.wake_all(state, kind, now);
                }
                for secret in state.list::<Secret>(None) {
                    self.plan_reminder(secret.key(), secret.rotation_due(), now);
                }
            }
        }
    }

    /// Has the next [`Schedule::follow`] plan everything anew: after a step of the clock, the times here are wrong.
    pub fn resync(&mut self) {
        self.seen = None;
    }

    /// The time of the next object that is not running.
    pub fn next_at(&self) -> Option<Time> {
        self.next().map(|(at, _)| *at)
    }

    /// The next object that is due; it counts as running until [`Schedule::done`].
    pub fn take(&mut self, now: Time) -> Option<(Kind, ObjectKey)> {
        let (_, name) = self.next().filter(|(at, _)| *at <= now)?.clone();
        self.set(name.clone(), None);
        self.running.insert(name.clone(), Vec::new());
        Some(name)
    }

    /// Ends a run, which has `written` the Secret at this revision. A change during the run takes precedence over `again_at`.
    pub fn done(&mut self, name: (Kind, ObjectKey), written: Option<u64>, again_at: Option<Time>, now: Time) {
        let changes = self.running.remove(&name).unwrap_or_default();
        if let Some(revision) = written.filter(|_| written > self.seen) {
            self.written.insert(name.clone(), revision);
        }
        if changes.into_iter().any(|revision| Some(revision) != written) {
            self.set(name, Some(now));
        } else if !self.due.contains_key(&name) {
            self.set(name, again_at);
        }
    }

    fn next(&self) -> Option<&(Time, Name)> {
        self.order
            .iter()
            .find(|(_, name)| !self.running.contains_key(name))
    }

    fn set(&mut self, name: Name, at: Option<Time>) {
        if let Some(old) = self.due.remove(&name) {
            self.order.remove(&(old, name.clone()));
        }
        if let Some(at) = at {
            self.due.insert(name.clone(), at);
            self.order.insert((at, name));
        }
    }

    fn on_event(&mut self, state: &State, event: &StateEvent, now: Time) {
        self.on_operator_event(state, event, now);
        match event.kind {
            Kind::ExternalSecret | Kind::SealedSecret if is_edit(event) => {
                self.set(
                    (event.kind, (*event.key).clone()),
                    event.after.as_ref().map(|_| now),
                );
            }
            Kind::SecretSource => self.wake_readers(state, &event.key.name, now),
            Kind::Secret => {
                self.wake_generators(state, event, now);
                self.on_secret(state, event, now);
            }
            _ => {}
        }
    }

    fn on_operator_event(&mut self, state: &State, event: &StateEvent, now: Time) {
        match event.kind {
            Kind::Namespace if Handover::concerns(event) => self.wake_each(wakes::all(state), now),
            // Another program may have written the status.
            Kind::Custom(_) if !is_edit(event) && event.author.is_none() => return,
            Kind::Custom(_) if event.after.is_none() => self.set((event.kind, (*event.key).clone()), None),
            Kind::Custom(_) | Kind::Secret | Kind::ConfigMap | Kind::ServiceAccount | Kind::Namespace => {}
            _ => return,
        }
        self.wake_each(wakes::by_edit(state, event.kind, &event.key), now);
    }

    fn wake_each(&mut self, objects: Vec<&CustomObject>, now: Time) {
        for object in objects {
            self.set((object.kind, object.metadata.key()), Some(now));
        }
    }

    fn on_secret(&mut self, state: &State, event: &StateEvent, now: Time) {
        let key = &*event.key;
        let [before, after] = [&event.before, &event.after]
            .map(|object| Secret::from_object(object.as_deref()?)?.rotation_due());
        if before != after {
            self.plan_reminder(key.clone(), after, now);
        }
        if *key == KeyRing::key() {
            self.wake_all(state, Kind::SealedSecret, now);
        }
        for source in state.list::<SecretSource>(None) {
            if source
                .spec
                .credentials()
                .any(|credential| credential.secret() == *key)
            {
                self.wake_readers(state, &source.metadata.name, now);
            }
        }
    }

    /// Overdue Secrets queue behind the syncs that are due now.
    fn plan_reminder(&mut self, secret: ObjectKey, due: Option<Time>, now: Time) {
        let earliest = Time::from_millis(now.as_millis() + 1);
        self.set((Kind::Secret, secret), due.map(|due| due.max(earliest)));
    }

    fn wake_generators(&mut self, state: &State, event: &StateEvent, now: Time) {
        let own = GENERATORS.map(|kind| (kind, (*event.key).clone()));
        let writers = writers_of(state, &event.key).into_iter();
        for name in writers
            .map(|writer| (writer.kind, writer.metadata.key()))
            .chain(own)
        {
            if self.written.remove(&name) == Some(event.revision) {
                continue;
            }
            if let Some(changes) = self.running.get_mut(&name) {
                // Of two changes, one is another writer's.
                changes.truncate(1);
                changes.push(event.revision);
            } else if state.object(name.0, &name.1).is_some() {
                self.set(name, Some(now));
            }
        }
    }

    fn wake_readers(&mut self, state: &State, source: &str, now: Time) {
        for external in state
            .list::<ExternalSecret>(None)
            .filter(|one| one.spec.source == source)
        {
            self.set((Kind::ExternalSecret, external.key()), Some(now));
        }
    }

    fn wake_all(&mut self, state: &State, kind: Kind, now: Time) {
        for object in state.objects(kind, None) {
            self.set((kind, object.key()), Some(now));
        }
    }
}

/// False for a change of the status. A changed annotation is how users ask for a refresh.
fn is_edit(event: &StateEvent) -> bool {
    let [before, after] = [&event.before, &event.after].map(|object| object.as_deref().map(Object::meta));
    before
        .zip(after)
        .is_none_or(|(before, after)| !before.is_same_but_for_revision(after))
}
