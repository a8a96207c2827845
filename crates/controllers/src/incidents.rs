//! Incidents of the leader's controllers: steps that were slow, did not end, or ended the process.
//!
//! They are replicated in a ConfigMap, so that every leader skips a step that was set aside, and every server can report it.
//! An incident ends when its object changes, when the program's version does, or when the ConfigMap is deleted.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};
use skep_api::{
    ConfigMap, EventType, Kind, Object, ObjectKey, ObjectMeta, Resource, Time,
    hash::{fnv, word},
};
use skep_state::{Change, DeleteOptions, State};

use crate::{EventNote, SYSTEM_NAMESPACE, Step, events};

/// The name of the ConfigMap, and its only key.
const NAME: &str = "skep-incidents";
const DATA_KEY: &str = "incidents.json";

/// The most incidents that are kept; the oldest makes room.
const INCIDENTS_MAX: usize = 256;

/// How long a slow step is reported.
const SLOW_REPORTED_FOR: Duration = Duration::from_secs(3600);

/// A fault of one step of the controllers. `Display` gives the text for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    cause: Cause,
    task: String,
    kind: Option<Kind>,
    key: Option<ObjectKey>,
    /// The step's object, such as `deployment shop/web`.
    subject: String,
    /// Of the object without its status, and of the program's version.
    fingerprint: String,
    at: Time,
}

/// The kind of an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The step has run for this many seconds.
    Slow(u32),
    /// The step was abandoned after this many seconds, and is set aside.
    Hung(u32),
    /// The process ended twice during the step, which is set aside.
    Crashed,
    /// The leader runs no controllers.
    Disabled,
}

/// The incidents that have not ended.
pub fn current(state: &State, now: Time) -> Vec<Incident> {
    let mut incidents = stored(state);
    incidents.retain(|incident| incident.lasts(state, now));
    incidents
}

/// The changes that record an incident, with an event about its object.
pub fn record(state: &State, step: Step<'_>, cause: Cause, now: Time) -> Vec<Change> {
    let subject = subject(state, step.kind, step.key);
    let incident = Incident {
        cause,
        task: step.task.to_owned(),
        kind: step.kind,
        key: step.key.cloned(),
        subject: match (subject, step.key) {
            (Some(object), _) => format!("{} {}", object.kind().singular(), object.key()),
            (None, Some(key)) if !key.name.is_empty() => key.to_string(),
            (None, _) => "the cluster".to_owned(),
        },
        fingerprint: fingerprint(subject),
        at: now,
    };
    let reason = if incident.sets_aside() {
        "SetAside"
    } else {
        "SlowReconcile"
    };
    let note = subject.map(|object| {
        EventNote::about(
            object,
            EventType::Warning,
            step.task,
            reason,
            incident.to_string(),
        )
    });
    let mut incidents = current(state, now);
    incidents.retain(|other| !other.is_of(step));
    incidents.drain(..incidents.len().saturating_sub(INCIDENTS_MAX - 1));
    incidents.push(incident);
    let mut changes = Vec::from_iter(store(state, &incidents));
    changes.extend(events::record(state, note.as_slice(), "", now));
    changes
}

/// The change that removes the incidents that have ended; for a leader that runs its controllers.
pub(crate) fn prune(state: &State, now: Time) -> Option<Change> {
    let mut incidents = stored(state);
    let count = incidents.len();
    incidents.retain(|incident| incident.cause != Cause::Disabled && incident.lasts(state, now));
    (incidents.len() < count).then(|| store(state, &incidents))?
}

/// True if the step is to be skipped.
pub fn is_set_aside(state: &State, step: Step<'_>) -> bool {
    set_aside(state).iter().any(|incident| incident.is_of(step))
}

/// The incidents whose steps are skipped.
pub(crate) fn set_aside(state: &State) -> Vec<Incident> {
    let mut incidents = stored(state);
    incidents.retain(Incident::sets_aside);
    incidents
}

impl Incident {
    /// Its task and its object, which stay the same while it lasts.
    pub fn name(&self) -> String {
        format!("{} {}", self.task, self.subject)
    }

    pub(crate) fn is_of(&self, step: Step<'_>) -> bool {
        self.key.as_ref() == step.key && self.task == step.task
    }

    fn sets_aside(&self) -> bool {
        matches!(self.cause, Cause::Hung(_) | Cause::Crashed) && self.key.is_some()
    }

    fn lasts(&self, state: &State, now: Time) -> bool {
        match self.cause {
            Cause::Disabled => true,
            _ if self.sets_aside() => {
                self.fingerprint == fingerprint(subject(state, self.kind, self.key.as_ref()))
            }
            _ => now.since(self.at) < SLOW_REPORTED_FOR,
        }
    }
}

impl fmt::Display for Incident {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            task, subject, at, ..
        } = self;
        let at = at.whole_secs();
        match self.cause {
            Cause::Slow(secs) => write!(f, "{task} took more than {secs} s for {subject}, at {at}")?,
            Cause::Hung(secs) => write!(
                f,
                "{task} did not finish {subject} within {secs} s, at {at}; a restart of that server frees the processor"
            )?,
            Cause::Crashed => write!(
                f,
                "the server ended twice while {task} worked on {subject}, before {at}"
            )?,
            Cause::Disabled => write!(f, "OFF since {at}: the leader was started with --no-controllers")?,
        }
        if self.sets_aside() {
            write!(f, ". SET ASIDE until it is changed or deleted")?;
        }
        Ok(())
    }
}

fn key() -> ObjectKey {
    ObjectKey::new(SYSTEM_NAMESPACE, NAME)
}

/// A list that cannot be read counts as empty: its steps are tried again.
fn stored(state: &State) -> Vec<Incident> {
    let text = state
        .get::<ConfigMap>(&key())
        .and_then(|map| map.data.get(DATA_KEY));
    text.and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}

fn store(state: &State, incidents: &[Incident]) -> Option<Change> {
    let live = state.get::<ConfigMap>(&key());
    if incidents.is_empty() {
        return Some(Change::delete(
            &live?.clone().into_object(),
            DeleteOptions::default(),
        ));
    }
    let mut map = live.cloned().unwrap_or_else(|| ConfigMap {
        metadata: ObjectMeta {
            namespace: SYSTEM_NAMESPACE.to_owned(),
            name: NAME.to_owned(),
            ..ObjectMeta::default()
        },
        ..ConfigMap::default()
    });
    let text = serde_json::to_string_pretty(incidents).expect("incidents hold nothing that JSON cannot hold");
    map.data.insert(DATA_KEY.to_owned(), text);
    Some(if live.is_some() {
        Change::update(map)
    } else {
        Change::create(map)
    })
}

fn subject<'a>(state: &'a State, kind: Option<Kind>, key: Option<&ObjectKey>) -> Option<&'a Object> {
    match kind {
        Some(kind) => state.object(kind, key?).map(|object| &**object),
        None => state.by_uid(&key?.name).map(|object| &**object),
    }
}

fn fingerprint(subject: Option<&Object>) -> String {
    let facts = subject.map(Object::meta).map(|meta| {
        let owned = (&meta.owner_references, &meta.finalizers, meta.is_deleting());
        (&meta.uid, meta.generation, &meta.labels, &meta.annotations, owned)
    });
    let facts = serde_json::to_vec(&facts).expect("metadata holds nothing that JSON cannot hold");
    word(fnv(&[env!("CARGO_PKG_VERSION").as_bytes(), &facts]), 12)
}
