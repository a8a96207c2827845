//! [`Record`]: one change as the journal stores it.

use serde::{Deserialize, Serialize};
use skep_api::{Object, Time};
use skep_state::{State, StateEvent};

use crate::{change_kind::ChangeKind, redact};

/// Ends cycles of owner references.
const OWNERS_MAX: usize = 4;

#[derive(Serialize, Deserialize)]
pub(crate) struct Record {
    pub mark: Mark,
    pub uid: String,
    /// The new version as JSON; `None` if the object was removed.
    pub document: Option<String>,
    /// `None` for changes that `skep changes` leaves out.
    pub entry: Option<ChangeEntry>,
}

/// A change as `skep changes` lists it.
#[derive(Serialize, Deserialize)]
pub(crate) struct ChangeEntry {
    pub change_kind: ChangeKind,
    pub user: String,
    pub manager: String,
    /// API group, resource and namespace of the changed object, for authorization.
    pub group: String,
    pub resource: String,
    pub namespace: String,
    /// The changed object; for an Event, the object involved.
    pub subject: Subject,
    /// The subject's controller, that one's controller, and so on.
    pub owners: Vec<Subject>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Subject {
    pub kind: String,
    pub namespace: String,
    pub name: String,
    pub uid: String,
}

impl Record {
    /// Owners are looked up in `state`, which may be a little newer than the event.
    pub(crate) fn of(event: &StateEvent, time: Time, state: &State) -> Self {
        let object = event.after.as_ref().or(event.before.as_ref());
        let object = object.expect("a change has an old or a new version");
        let recorded = redact::is_recorded(object);
        Self {
            mark: Mark {
                time,
                revision: event.revision,
            },
            uid: object.meta().uid.clone(),
            document: event.after.as_deref().filter(|_| recorded).map(redact::document),
            entry: ChangeKind::of(event)
                .filter(|_| recorded)
                .map(|change_kind| ChangeEntry::of(change_kind, event, object, state)),
        }
    }

    /// An estimate of the encoded size.
    pub(crate) fn bytes(&self) -> usize {
        size_of::<Self>() + self.document.as_ref().map_or(0, String::len)
    }
}

impl ChangeEntry {
    fn of(change_kind: ChangeKind, event: &StateEvent, object: &Object, state: &State) -> Self {
        let subject = Subject::of(object);
        let owned = match object {
            Object::Event(_) => state.by_uid(&subject.uid).map(AsRef::as_ref),
            _ => Some(object),
        };
        let author = event.author.as_deref();
        Self {
            change_kind,
            user: author.map_or_default(|author| author.user.clone()),
            manager: author.map_or_default(|author| author.manager.clone()),
            group: event.kind.group().to_owned(),
            resource: event.kind.plural().to_owned(),
            namespace: event.key.namespace.clone(),
            owners: owned.map_or_default(|owned| owners(owned, state)),
            subject,
        }
    }

    /// The subject, then its owners.
    pub(crate) fn lineage(&self) -> impl Iterator<Item = &Subject> {
        std::iter::once(&self.subject).chain(&self.owners)
    }
}

impl Subject {
    fn of(object: &Object) -> Self {
        if let Object::Event(event) = object {
            let involved = &event.involved_object;
            return Self::new(&involved.kind, &involved.namespace, &involved.name, &involved.uid);
        }
        let meta = object.meta();
        Self::new(object.kind().as_str(), &meta.namespace, &meta.name, &meta.uid)
    }

    fn new(kind: &str, namespace: &str, name: &str, uid: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            uid: uid.to_owned(),
        }
    }
}

fn owners(object: &Object, state: &State) -> Vec<Subject> {
    let meta = object.meta();
    std::iter::successors(meta.controller(), |owner| {
        state.by_uid(&owner.uid)?.meta().controller()
    })
    .take(OWNERS_MAX)
    .map(|owner| Subject::new(&owner.kind, &meta.namespace, &owner.name, &owner.uid))
    .collect()
}

/// A point in the history: the state had this revision from this time on.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub time: Time,
    pub revision: u64,
}
