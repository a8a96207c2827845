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
    young: HashMap<Question, CacheEntry>,
    old: HashMap<Question, CacheEntry>,
    young_bytes: usize,
}

struct CacheEntry {
    answer: Arc<Relayed>,
    since: Instant,
}

/// A cached answer and its age.
pub(crate) struct CachedAnswer {
    pub(crate) answer: Arc<Relayed>,
    /// In seconds.
    pub(crate) age: u32,
}

impl Cache {
    pub(super) fn get(&mut self, question: &Question) -> Option<CachedAnswer> {
        if let Some((question, kept)) = self.old.remove_entry(question) {
            self.insert(question, kept);
        }
        let kept = self.young.get(question)?;
        let age = u32::try_from(kept.since.elapsed().as_secs()).unwrap_or(u32::MAX);
        if age >= kept.answer.keep {
            self.young.remove(question);
            return None;
        }
        Some(CachedAnswer {
            answer: kept.answer.clone(),
            age,
        })
    }

    pub(super) fn keep(&mut self, question: Question, answer: Arc<Relayed>) {
        if Duration::from_secs(answer.keep.into()) > Duration::ZERO {
            let since = Instant::now();
            self.insert(question, CacheEntry { answer, since });
        }
    }

    fn insert(&mut self, question: Question, kept: CacheEntry) {
        self.young_bytes += ENTRY + question.len() + kept.answer.len();
        self.young.insert(question, kept);
        if self.young_bytes > GENERATION_MAX {
            self.old = mem::take(&mut self.young);
            self.young_bytes = 0;
        }
    }
}
