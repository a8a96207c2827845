//! Counters by topology domain: a map while few are non-zero, then a vector.

use std::collections::BTreeMap;

/// The most entries kept in the map.
const SPARSE_MAX: usize = 64;

/// Counters by topology domain.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counts {
    sparse: BTreeMap<u32, i64>,
    dense: Vec<i64>,
    /// The sum of all counters.
    total: i64,
}

impl Counts {
    pub(crate) fn get(&self, domain: u32) -> i64 {
        if !self.dense.is_empty() {
            return self.dense.get(domain as usize).copied().unwrap_or(0);
        }
        if self.sparse.is_empty() {
            return 0;
        }
        self.sparse.get(&domain).copied().unwrap_or(0)
    }

    /// Adds to a counter and returns its new value.
    pub(crate) fn add(&mut self, domain: u32, amount: i64) -> i64 {
        self.total += amount;
        if self.dense.is_empty() {
            let count = self.sparse.entry(domain).or_default();
            *count += amount;
            let now = *count;
            if now == 0 {
                self.sparse.remove(&domain);
            }
            if self.sparse.len() > SPARSE_MAX {
                self.spread_out();
            }
            return now;
        }
        let domain = domain as usize;
        if self.dense.len() <= domain {
            self.dense.resize(domain + 1, 0);
        }
        self.dense[domain] += amount;
        self.dense[domain]
    }

    pub(crate) fn total(&self) -> i64 {
        self.total
    }

    fn spread_out(&mut self) {
        for (domain, count) in std::mem::take(&mut self.sparse) {
            let domain = domain as usize;
            if self.dense.len() <= domain {
                self.dense.resize(domain + 1, 0);
            }
            self.dense[domain] = count;
        }
    }
}
