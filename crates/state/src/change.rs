//! Changes, the entries of the log that they are grouped in, and their outcomes.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use skep_api::{Author, Kind, Object, ObjectKey, Time};

use crate::Format;

/// The first format whose log names the authors of changes.
const AUTHORS_SINCE: u32 = 5;

/// The causes of [`Refusal::Namespace`]. They are text in released formats, and must not change.
const NAMESPACE_MISSING: &str = "does not exist";
const NAMESPACE_TERMINATING: &str = "is being deleted";

/// An entry of the log: a batch of changes, each accepted or refused on its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    /// Idempotency key of the client's request: a second entry with the same id changes nothing and returns the same
    /// outcomes. Entries of which every change was refused are not remembered, nor are empty ids.
    pub request_id: String,
    /// Identifies a forwarded proposal, which may arrive more than once: duplicates change nothing and return the first
    /// one's outcomes, refusals included.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent: Option<Sent>,
    /// The leader's clock at the time of the proposal: the only clock that `apply` knows.
    pub now: Time,
    /// Applied in this order.
    pub changes: Vec<Change>,
}

/// An operation with its precondition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// If it does not hold, the change is refused with a conflict.
    #[serde(default)]
    pub only_if: Precondition,
    /// The operation.
    pub verb: Verb,
}

/// The condition that must hold for a change to be accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Precondition {
    /// The expected uid.
    pub uid: Option<String>,
    /// The expected revision.
    pub revision: Option<u64>,
}

/// An operation on an object. The proposer has filled in name, uid and creation time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Verb {
    /// Creates an object.
    Create(Box<Object>),
    /// Creates a pod equal to the previous created one in the same entry, except for name and uid.
    CreateLike {
        /// The pod's name.
        name: String,
        /// The pod's uid.
        uid: String,
    },
    /// Replaces everything but the status; increments the generation if the desired state differs. An update without a
    /// difference does not increment the revision. If it removes the last finalizer of an object that is being deleted, the
    /// object is removed.
    Update(Box<Object>),
    /// Replaces the status, and `managedFields` if the object has any.
    UpdateStatus(Box<Object>),
    /// Requests the deletion of an object.
    Delete {
        /// Its kind.
        kind: Kind,
        /// Its namespace and name.
        key: ObjectKey,
        /// Grace period and propagation.
        #[serde(default)]
        options: DeleteOptions,
    },
    /// Binds an unbound pod to a node.
    Bind {
        /// The pod.
        pod: ObjectKey,
        /// The node's name.
        node: String,
    },
    /// A transaction: all changes are applied in order, or none if one is refused. The outcome is that of the last one.
    All(Vec<Change>),
    /// Deletes a pod if the disruption budgets that select it allow it, and charges them with the disruption.
    Evict {
        /// The pod.
        pod: ObjectKey,
        /// Grace period and propagation.
        #[serde(default)]
        options: DeleteOptions,
    },
    /// Raises the format of the state, once every server supports it. Changes no object and takes no revision. Programs
    /// that do not support the format fail to read this entry, which keeps their state from diverging: its encoding must
    /// never change.
    Raise(Format),
    /// A client's change with its author, whom the resulting events name.
    By(Arc<Author>, Box<Change>),
}

/// Options of a deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DeleteOptions {
    /// Grace period in seconds; the pod's own if `None`, and 0 removes a pod at once. Other kinds have no grace period.
    pub grace_seconds: Option<i64>,
    /// The propagation policy for the dependents.
    pub propagation: Propagation,
}

/// The propagation policy: how a deletion affects the object's dependents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Propagation {
    /// They are deleted after the owner.
    #[default]
    Background,
    /// They are deleted first: the finalizer `foregroundDeletion` keeps the owner until then.
    Foreground,
    /// They are kept: the finalizer `orphan` keeps the owner until their owner references are removed.
    Orphan,
}

/// The result of a change.
pub type Outcome = Result<Applied, Refusal>;

/// A change that was accepted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Applied {
    /// The revision of the change, or the object's current one if nothing changed.
    pub revision: u64,
    /// The object after the change; its last version if it was removed.
    pub object: Arc<Object>,
    /// The effect of the change on the object.
    pub effect: Effect,
}

/// The effect of an accepted change on the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    /// Nothing: the object was in the requested state already.
    Nothing,
    /// Created it.
    Added,
    /// Modified it.
    Modified,
    /// Removed it.
    Removed,
}

/// Why a change was refused. It had no effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "camelCase")]
pub enum Refusal {
    /// An object of this name exists already.
    #[error("{kind} {key} already exists")]
    AlreadyExists {
        /// Its kind.
        kind: Kind,
        /// Its namespace and name.
        key: ObjectKey,
    },
    /// No object of this name exists.
    #[error("{kind} {key} not found")]
    NotFound {
        /// Its kind.
        kind: Kind,
        /// Its namespace and name.
        key: ObjectKey,
    },
    /// The precondition does not hold: read the object again and retry.
    #[error("{kind} {key} has changed: {why}; read it again and retry")]
    Conflict {
        /// Its kind.
        kind: Kind,
        /// Its namespace and name.
        key: ObjectKey,
        /// The difference, for people.
        why: String,
    },
    /// The namespace does not exist or is being deleted.
    #[error("namespace {namespace} {why}: nothing can be created in it")]
    Namespace {
        /// Its name.
        namespace: String,
        /// `does not exist` or `is being deleted`.
        why: String,
    },
    /// A policy forbids the change, such as a quota.
    #[error("{kind} {key} is forbidden: {why}")]
    Forbidden {
        /// Its kind.
        kind: Kind,
        /// Its namespace and name.
        key: ObjectKey,
        /// Why, with the numbers.
        why: String,
    },
    /// Another object has an address or port that only one may have. Choose another one and retry.
    #[error("{kind} {key} cannot have {claim}: it belongs to {kind} {holder}")]
    Taken {
        /// Its kind.
        kind: Kind,
        /// Its namespace and name.
        key: ObjectKey,
        /// The address or port, in words.
        claim: String,
        /// The object of the same kind that has it, as `namespace/name`.
        holder: String,
    },
    /// A disruption budget does not allow the eviction at the moment.
    #[error(
        "Cannot evict pod {pod} as it would violate the pod's disruption budget: the budget {budget} {why}"
    )]
    Disruption {
        /// The pod.
        pod: ObjectKey,
        /// The budget's name.
        budget: String,
        /// The budget's requirement, human-readable.
        why: String,
    },
    /// The change is invalid.
    #[error("{0}")]
    Invalid(String),
}

impl Refusal {
    /// Whether the change was refused because its namespace does not exist.
    pub fn is_namespace_missing(&self) -> bool {
        matches!(self, Self::Namespace { why, .. } if why == NAMESPACE_MISSING)
    }

    pub(crate) fn namespace_missing(namespace: &str) -> Self {
        Self::Namespace {
            namespace: namespace.to_owned(),
            why: NAMESPACE_MISSING.to_owned(),
        }
    }

    pub(crate) fn namespace_terminating(namespace: &str) -> Self {
        Self::Namespace {
            namespace: namespace.to_owned(),
            why: NAMESPACE_TERMINATING.to_owned(),
        }
    }
}

impl Verb {
    /// The first format whose log may contain this verb. If only the behaviour of a verb changes, its code checks
    /// [`crate::State::format`] instead.
    pub fn since(&self) -> u32 {
        match self {
            Self::Create(_)
            | Self::CreateLike { .. }
            | Self::Update(_)
            | Self::UpdateStatus(_)
            | Self::Delete { .. }
            | Self::Bind { .. }
            | Self::All(_)
            | Self::Evict { .. }
            // This verb itself leads from one format to the next.
            | Self::Raise(_) => 1,
            Self::By(..) => AUTHORS_SINCE,
        }
    }
}

impl Change {
    /// A change without precondition.
    pub fn new(verb: Verb) -> Self {
        Self {
            only_if: Precondition::default(),
            verb,
        }
    }

    /// Names the change's author, if a log of this format can.
    #[must_use]
    pub fn by(self, author: &Arc<Author>, format: u32) -> Self {
        if format < AUTHORS_SINCE {
            return self;
        }
        Self::new(Verb::By(author.clone(), Box::new(self)))
    }

    /// Creates the object.
    pub fn create(object: impl Into<Object>) -> Self {
        Self::new(Verb::Create(Box::new(object.into())))
    }

    /// Replaces everything but the status, if the object's revision is still that of `object`.
    pub fn update(object: impl Into<Object>) -> Self {
        let object = object.into();
        Self {
            only_if: Precondition::of(&object),
            verb: Verb::Update(Box::new(object)),
        }
    }

    /// Replaces the status of the object with this uid, whatever its revision: a status has a single writer. Only identity
    /// and status are written to the log.
    pub fn update_status(object: impl Into<Object>) -> Self {
        let object = object.into();
        let only_if = Precondition {
            uid: Some(object.meta().uid.clone()),
            revision: None,
        };
        Self {
            only_if,
            verb: Verb::UpdateStatus(Box::new(object.only_status())),
        }
    }

    /// Deletes the object with this uid.
    pub fn delete(object: &Object, options: DeleteOptions) -> Self {
        let only_if = Precondition {
            uid: Some(object.meta().uid.clone()),
            revision: None,
        };
        Self {
            only_if,
            verb: Verb::Delete {
                kind: object.kind(),
                key: object.key(),
                options,
            },
        }
    }
}

impl Precondition {
    /// Requires the uid and revision in the metadata.
    pub fn of(object: &Object) -> Self {
        let meta = object.meta();
        Self {
            uid: Some(meta.uid.clone()).filter(|uid| !uid.is_empty()),
            revision: Some(meta.revision()).filter(|revision| *revision > 0),
        }
    }
}

/// Identifies a forwarded proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    /// Unique id of the sender.
    pub by: u64,
    /// Sequence number of the proposal; a retransmission has the same one.
    pub number: u64,
    /// The sender no longer waits for proposals below this number.
    pub settled: u64,
}

#[cfg(test)]
mod tests {
    use super::Refusal;

    #[test]
    fn the_cause_of_a_namespace_refusal_is_read_as_it_was_written() {
        for (refusal, why, is_missing) in [
            (Refusal::namespace_missing("a"), "does not exist", true),
            (Refusal::namespace_terminating("a"), "is being deleted", false),
        ] {
            let text = format!("namespace a {why}: nothing can be created in it");
            assert_eq!(refusal.to_string(), text);
            assert_eq!(refusal.is_namespace_missing(), is_missing);
        }
    }
}
