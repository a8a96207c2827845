//! A cache of answers, limited by their TTL and by memory.

use std::{collections::HashMap, mem, sync::Arc, time::Duration};

use tokio::time::Instant;

use super::Question;
use crate::wire::Relayed;

/// Bytes of each of the two generations.
const GENERATION_MAX: usize = 256 * 1024;

/// The overhead of an entry, in bytes.
const ENTRY: usize = 128;

/// A cache with two generations: entries that are not used while the young generation fills up are dropped.
#[derive(Default)]
pub(super) struct Cache {
    young: HashMap<Question, Kept>,
    old: HashMap<Question, Kept>,
    young_bytes: usize,
}

struct Kept {
    answer: Arc<Relayed>,
    since: Instant,
}

/// A cached answer and its age.
pub(crate) struct Found {
    pub(crate) answer: Arc<Relayed>,
    /// In seconds.
    pub(crate) age: u32,
}

impl Cache {
    pub(super) fn get(&mut self, question: &Question) -> Option<Found> {
        if let Some((question, kept)) = self.old.remove_entry(question) {
            self.insert(question, kept);
        }
        let kept = self.young.get(question)?;
        let age = u32::try_from(kept.since.elapsed().as_secs()).unwrap_or(u32::MAX);
        if age >= kept.answer.keep {
            self.young.remove(question);
            return None;
        }
        Some(Found {
            answer: kept.answer.clone(),
            age,
        })
    }

    pub(super) fn keep(&mut self, question: Question, answer: Arc<Relayed>) {
        if Duration::from_secs(answer.keep.into()) > Duration::ZERO {
            let since = Instant::now();
            self.insert(question, Kept { answer, since });
        }
    }

    fn insert(&mut self, question: Question, kept: Kept) {
        self.young_bytes += ENTRY + question.len() + kept.answer.len();
        self.young.insert(question, kept);
        if self.young_bytes > GENERATION_MAX {
            self.old = mem::take(&mut self.young);
            self.young_bytes = 0;
        }
    }
}
