//! Serializes the whole state as a stream of records, and restores it.
//!
//! The stream has a head, the format if it is not the first, every object, then the remembered requests and senders. Each
//! record is one MessagePack document, so that neither side buffers more than one. Equal states give equal streams. The
//! history is not included. MessagePack states the length of a list before its items, so that decoding allocates exactly
//! what is needed.

use std::{borrow::Cow, sync::Arc};

use serde::{Deserialize, Serialize};
use skep_api::Object;

use crate::{
    Format, Outcome, State, TooNew,
    history::History,
    msgpack::{self, DecodeError},
    requests::{CachedResult, OutcomeSummary},
    senders::SenderRecord,
    weight::outcome_weight,
};

/// Why a stream of records cannot be restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// A record cannot be decoded.
    #[error("record {index} of the snapshot cannot be read")]
    Record {
        /// Number of the record, from 0.
        index: u64,
        /// The decoder's error.
        source: DecodeError,
    },
    /// The first record is not a head, or a later one is.
    #[error("record {index} of the snapshot is out of order")]
    Order {
        /// Number of the record, from 0.
        index: u64,
    },
    /// A newer program wrote the snapshot.
    #[error(transparent)]
    TooNew(#[from] TooNew),
    /// The number of records is wrong.
    #[error("the snapshot announces {announced} records and has {found}")]
    Count {
        /// Number of records according to the head, itself included.
        announced: u64,
        /// Number of records found.
        found: u64,
    },
}

#[derive(Serialize)]
enum Written<'a> {
    Head(Head),
    Format(&'a Format),
    Object(&'a Object),
    Request {
        id: &'a str,
        outcomes: Cow<'a, [Outcome]>,
    },
    Present {
        id: &'a str,
        facts: Vec<OutcomeSummary>,
    },
    Facts {
        id: &'a str,
        facts: &'a [OutcomeSummary],
    },
    Sender(SenderRecord),
}

#[derive(Debug, Deserialize)]
enum Read {
    Head(Head),
    /// Omitted for format 1, so that programs of that format can read the snapshot. Precedes every record that older
    /// programs may not know.
    Format(Format),
    Object(Box<Object>),
    Request {
        id: String,
        outcomes: Vec<Outcome>,
    },
    /// A request whose outcomes equal the present objects, which are not written twice.
    Present {
        id: String,
        facts: Vec<OutcomeSummary>,
    },
    /// A request of which only summaries are remembered.
    Facts {
        id: String,
        facts: Vec<OutcomeSummary>,
    },
    Sender(SenderRecord),
}

#[derive(Debug, Serialize, Deserialize)]
struct Head {
    revision: u64,
    records: u64,
}

impl State {
    /// Serializes the state, one record at a time.
    pub fn records(&self) -> impl Iterator<Item = Vec<u8>> {
        let requests = self.requests.iter().map(|(id, memory)| match memory {
            CachedResult::Answer(outcomes) => match self.as_they_are(&outcomes) {
                Some(facts) => Written::Present { id, facts },
                None => Written::Request { id, outcomes },
            },
            CachedResult::Facts(facts) => Written::Facts { id, facts },
        });
        let senders = self.senders.known().map(Written::Sender);
        let format = (self.format != Format::default()).then_some(Written::Format(&self.format));
        let records =
            1 + u64::from(format.is_some()) + (self.len() + self.requests.len() + self.senders.len()) as u64;
        let head = Written::Head(Head {
            revision: self.revision(),
            records,
        });
        let objects = self.all_objects();
        std::iter::once(head)
            .chain(format)
            .chain(objects.map(|object| Written::Object(object)))
            .chain(requests)
            .chain(senders)
            .map(|record| written(&record))
    }

    /// A state of the newest format with these objects, given in any order. Its history begins at `revision`.
    pub fn from_objects(revision: u64, objects: impl IntoIterator<Item = Object>) -> Self {
        let mut state = Self {
            format: Format::newest(""),
            revision,
            history: History::after(revision),
            ..Self::default()
        };
        let mut objects: Vec<_> = objects.into_iter().collect();
        objects.sort_by_key(Object::kind);
        objects.into_iter().for_each(|object| state.insert(object));
        state
    }

    fn insert(&mut self, mut object: Object) {
        self.resolve_object(&mut object);
        self.parts.share(&mut object);
        let object = Arc::new(object);
        let (key, before) = self.tables.put(object.clone());
        self.define(&object);
        self.indexes.follow(&key, before.as_deref(), Some(&object));
        self.follow_quotas(before.as_deref(), Some(&object));
    }

    /// Summaries of the outcomes, if the state still has all their objects unchanged.
    fn as_they_are(&self, outcomes: &[Outcome]) -> Option<Vec<OutcomeSummary>> {
        let is_present = |outcome: &Outcome| {
            let Ok(applied) = outcome else { return true };
            let returned = &applied.object;
            // A definition can change the version of its objects without changing their revisions.
            self.by_uid(&returned.meta().uid).is_some_and(|present| {
                present.meta().resource_version == returned.meta().resource_version
                    && present.kind().version() == returned.kind().version()
            })
        };
        outcomes
            .iter()
            .all(is_present)
            .then(|| outcomes.iter().map(OutcomeSummary::of).collect())
    }
}

fn written(record: &Written<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut out = rmp_serde::Serializer::new(&mut bytes).with_struct_map();
    record
        .serialize(&mut out)
        .expect("objects hold nothing that MessagePack cannot hold");
    bytes
}

/// Builds a state from its records.
#[derive(Debug, Default)]
pub struct Restore {
    state: State,
    announced: u64,
    found: u64,
}

/// A decoded record that has not been added to a state yet. Decoding is the slow part, and can be done on any thread.
#[derive(Debug)]
pub struct Record(Result<Read, DecodeError>);

impl Record {
    /// Decodes a record; [`Restore::take`] reports errors.
    pub fn read(record: &[u8]) -> Self {
        Self(msgpack::from_slice(record))
    }
}

impl Restore {
    /// Decodes and adds the next record.
    ///
    /// # Errors
    /// As for [`Restore::take`].
    pub fn push(&mut self, record: &[u8]) -> Result<(), RestoreError> {
        self.take(Record::read(record))
    }

    /// Adds the next record.
    ///
    /// # Errors
    /// If it could not be decoded or is out of order; the restore is unusable then.
    pub fn take(&mut self, record: Record) -> Result<(), RestoreError> {
        let index = self.found;
        self.found += 1;
        let record = record
            .0
            .map_err(|source| RestoreError::Record { index, source })?;
        match (index, record) {
            (0, Read::Head(head)) => {
                self.state.revision = head.revision;
                self.announced = head.records;
            }
            (1, Read::Format(format)) => {
                format.check()?;
                self.state.format = format;
                self.state.define_bundled();
            }
            (1.., Read::Object(object)) => self.state.insert(*object),
            (1.., Read::Request { id, outcomes }) => {
                let weight = outcomes.iter().map(outcome_weight).sum();
                self.state.requests.remember(&id, &outcomes, weight);
            }
            (1.., Read::Present { id, facts }) => {
                let outcomes: Vec<_> = facts.iter().map(|fact| fact.outcome(&self.state)).collect();
                let weight = outcomes.iter().map(outcome_weight).sum();
                self.state.requests.remember(&id, &outcomes, weight);
            }
            (1.., Read::Facts { id, facts }) => self.state.requests.remember_summaries(&id, facts),
            (1.., Read::Sender(known)) => self.state.senders.restore(known),
            _ => return Err(RestoreError::Order { index }),
        }
        Ok(())
    }

    /// Returns the state. Its history begins at its revision.
    ///
    /// # Errors
    /// If the number of records is wrong.
    pub fn finish(mut self) -> Result<State, RestoreError> {
        if self.found != self.announced || self.found == 0 {
            return Err(RestoreError::Count {
                announced: self.announced,
                found: self.found,
            });
        }
        self.state.history = History::after(self.state.revision);
        Ok(self.state)
    }
}
