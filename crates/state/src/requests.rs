//! Remembers recent requests and their outcomes, which makes retries idempotent.

use std::{borrow::Cow, sync::Arc};

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use skep_api::{Kind, ObjectKey};

use crate::{Effect, Outcome, Refusal, msgpack};

/// The most requests that are remembered.
pub const REQUESTS_MAX: usize = 65_536;

/// The most requests, the newest ones, whose full outcomes are remembered.
pub const ANSWERS_MAX: usize = 4096;

/// The most memory that those outcomes may take, in bytes.
pub const ANSWERS_WEIGHT_MAX: u64 = 16 * 1024 * 1024;

/// Recent requests; the oldest is forgotten first. Part of the replicated state, so every replica remembers the same.
#[derive(Clone, Debug, Default)]
pub(crate) struct Requests {
    by_id: OrdMap<Arc<str>, Remembered>,
    order: OrdMap<u64, Arc<str>>,
    next: u64,
    /// The oldest request whose full outcomes are remembered.
    whole_from: u64,
    weight: u64,
}

#[derive(Clone, Debug, PartialEq)]
enum Remembered {
    Answer { outcomes: Outcomes, weight: u32 },
    Facts(Arc<[OutcomeSummary]>),
}

/// Full outcomes. Their form is each replica's own affair: both give the same answers and snapshots.
#[derive(Clone, Debug)]
enum Outcomes {
    Shared(Arc<[Outcome]>),
    /// MessagePack, which takes a fraction of the memory.
    Packed(Arc<[u8]>),
}

/// The summary of an outcome that is kept for older requests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum OutcomeSummary {
    Applied {
        kind: Kind,
        key: ObjectKey,
        uid: String,
        revision: u64,
        effect: Effect,
    },
    Refused(Refusal),
}

/// The cached result of a request: full outcomes or their summaries.
pub(crate) enum CachedResult<'a> {
    Answer(Cow<'a, [Outcome]>),
    Facts(&'a [OutcomeSummary]),
}

impl Requests {
    pub(crate) fn get(&self, id: &str) -> Option<CachedResult<'_>> {
        self.by_id.get(id).map(|remembered| match remembered {
            Remembered::Answer { outcomes, .. } => CachedResult::Answer(outcomes.get()),
            Remembered::Facts(facts) => CachedResult::Facts(facts),
        })
    }

    pub(crate) fn len(&self) -> usize {
        self.order.len()
    }

    /// All requests, oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, CachedResult<'_>)> {
        self.order
            .iter()
            .filter_map(|(_, id)| Some((&**id, self.get(id)?)))
    }

    /// Ignores empty ids and ids that are remembered already.
    pub(crate) fn remember(&mut self, id: &str, outcomes: &[Outcome], weight: u32) {
        let outcomes = Outcomes::Shared(outcomes.into());
        if self.insert(id, Remembered::Answer { outcomes, weight }) {
            self.weight += u64::from(weight);
            self.trim();
        }
    }

    /// As [`Self::remember`], from a snapshot: summaries come before all full outcomes.
    pub(crate) fn remember_summaries(&mut self, id: &str, facts: Vec<OutcomeSummary>) {
        if self.insert(id, Remembered::Facts(facts.into())) {
            self.whole_from = self.next;
            self.trim();
        }
    }

    /// Packs the answers whose outcomes are all stale; returns how many.
    pub(crate) fn pack(&mut self, is_stale: impl Fn(&Outcome) -> bool) -> usize {
        let mut count = 0;
        for (_, id) in self.order.range(self.whole_from..) {
            if let Some(Remembered::Answer {
                outcomes: Outcomes::Shared(shared),
                weight,
            }) = self.by_id.get(id)
                && shared.iter().all(&is_stale)
                && let Some(outcomes) = Outcomes::packed(shared)
            {
                let weight = *weight;
                self.by_id
                    .insert(id.clone(), Remembered::Answer { outcomes, weight });
                count += 1;
            }
        }
        count
    }

    fn insert(&mut self, id: &str, remembered: Remembered) -> bool {
        if id.is_empty() || self.by_id.contains_key(id) {
            return false;
        }
        let id: Arc<str> = id.into();
        self.order.insert(self.next, id.clone());
        self.by_id.insert(id, remembered);
        self.next += 1;
        true
    }

    fn trim(&mut self) {
        let whole = |requests: &Self| requests.next - requests.whole_from;
        while whole(self) > ANSWERS_MAX as u64 || (self.weight > ANSWERS_WEIGHT_MAX && whole(self) > 1) {
            self.shorten(self.whole_from);
            self.whole_from += 1;
        }
        while self.order.len() > REQUESTS_MAX {
            let Some((first, id)) = self.order.get_min().cloned() else {
                return;
            };
            self.order.remove(&first);
            self.by_id.remove(&id);
        }
    }

    /// Replaces full outcomes by their summaries.
    fn shorten(&mut self, number: u64) {
        let id = self.order.get(&number);
        let Some(remembered) = id.and_then(|id| self.by_id.get_mut(id)) else {
            return;
        };
        if let Remembered::Answer { outcomes, weight } = remembered {
            self.weight -= u64::from(*weight);
            let facts = outcomes.get().iter().map(OutcomeSummary::of).collect();
            *remembered = Remembered::Facts(facts);
        }
    }
}

impl Outcomes {
    /// `None` unless the bytes decode to equal outcomes.
    fn packed(outcomes: &[Outcome]) -> Option<Self> {
        let mut bytes = Vec::new();
        let mut out = rmp_serde::Serializer::new(&mut bytes).with_struct_map();
        outcomes.serialize(&mut out).ok()?;
        let decoded: Vec<Outcome> = msgpack::from_slice(&bytes).ok()?;
        (decoded == outcomes).then(|| Self::Packed(bytes.into()))
    }

    fn get(&self) -> Cow<'_, [Outcome]> {
        match self {
            Self::Shared(outcomes) => Cow::Borrowed(&outcomes[..]),
            Self::Packed(bytes) => Cow::Owned(
                msgpack::from_slice::<Vec<Outcome>>(bytes)
                    .expect("the bytes were decoded when they were packed"),
            ),
        }
    }
}

impl PartialEq for Outcomes {
    fn eq(&self, other: &Self) -> bool {
        self.get() == other.get()
    }
}

impl OutcomeSummary {
    pub(crate) fn of(outcome: &Outcome) -> Self {
        match outcome {
            Ok(applied) => Self::Applied {
                kind: applied.object.kind(),
                key: applied.object.key(),
                uid: applied.object.meta().uid.clone(),
                revision: applied.revision,
                effect: applied.effect,
            },
            Err(refusal) => Self::Refused(refusal.clone()),
        }
    }
}

impl PartialEq for Requests {
    fn eq(&self, other: &Self) -> bool {
        let remembered = |requests: &Self| -> Vec<_> {
            let ids = requests.order.iter();
            ids.map(|(_, id)| (id.clone(), requests.by_id.get(id).cloned()))
                .collect()
        };
        self.len() == other.len() && remembered(self) == remembered(other)
    }
}
