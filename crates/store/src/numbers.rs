//! Tracks used server numbers. None is ever reused, and servers may join in any order of their numbers.

use std::collections::BTreeSet;

/// The most skipped numbers that are remembered; smaller ones count as used.
const PASSED_OVER_MAX: usize = 64;

/// Used server numbers and current members, as of the last applied entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Roll {
    pub(crate) numbers: Numbers,
    members: BTreeSet<u64>,
}

impl Roll {
    pub(crate) fn new(numbers: Numbers) -> Self {
        Self {
            numbers,
            members: BTreeSet::new(),
        }
    }

    /// Replaces the members.
    pub(crate) fn call(&mut self, ids: impl IntoIterator<Item = u64>) {
        self.members = ids.into_iter().collect();
        self.numbers.note(self.members.iter().copied());
    }

    /// True if the server was a member and has been removed. False for reserved numbers of servers that are about to join.
    pub(crate) fn was_removed(&self, id: u64) -> bool {
        !self.members.contains(&id) && !self.numbers.is_unused(id)
    }
}

/// The used server numbers. Derived only from the memberships in the log, so all servers agree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Numbers {
    /// The greatest number used so far.
    greatest: u64,
    /// Smaller numbers that have not been used.
    passed_over: BTreeSet<u64>,
}

impl Numbers {
    /// All numbers up to `greatest` are used, except those in `passed_over`.
    pub(crate) fn new(greatest: u64, passed_over: impl IntoIterator<Item = u64>) -> Self {
        let passed_over = passed_over.into_iter().filter(|id| *id < greatest).collect();
        let mut numbers = Self {
            greatest,
            passed_over,
        };
        numbers.forget_small_ones();
        numbers
    }

    /// The greatest number used so far.
    pub(crate) fn greatest(&self) -> u64 {
        self.greatest
    }

    /// Smaller numbers that have not been used, ascending.
    pub(crate) fn passed_over(&self) -> Vec<u64> {
        self.passed_over.iter().copied().collect()
    }

    /// True if the number was never used.
    pub(crate) fn is_unused(&self, id: u64) -> bool {
        id > self.greatest || self.passed_over.contains(&id)
    }

    /// Marks numbers as used.
    pub(crate) fn note(&mut self, ids: impl IntoIterator<Item = u64>) {
        let ids: BTreeSet<u64> = ids.into_iter().collect();
        for id in ids {
            let first = (self.greatest + 1).max(id.saturating_sub(PASSED_OVER_MAX as u64));
            self.passed_over.extend(first..id);
            self.passed_over.remove(&id);
            self.greatest = self.greatest.max(id);
        }
        self.forget_small_ones();
    }

    /// Adds the numbers that `other` counts as used.
    pub(crate) fn merge(&mut self, other: &Self) {
        let mine = self.clone();
        let theirs = other;
        self.greatest = mine.greatest.max(theirs.greatest);
        let both = |id: &u64| mine.is_unused(*id) && theirs.is_unused(*id);
        self.passed_over = mine.passed_over.union(&theirs.passed_over).copied().collect();
        self.passed_over.retain(both);
        self.forget_small_ones();
    }

    fn forget_small_ones(&mut self) {
        while self.passed_over.len() > PASSED_OVER_MAX {
            self.passed_over.pop_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_that_was_passed_over_is_free_until_a_server_has_it() {
        let mut numbers = Numbers::default();
        numbers.note([1]);
        numbers.note([1, 4]);
        assert_eq!(numbers.passed_over(), [2, 3]);
        numbers.note([1, 2, 4]);
        assert!(!numbers.is_unused(2) && numbers.is_unused(3) && numbers.is_unused(5));
        numbers.note([1]);
        assert!(
            [1, 2, 4].into_iter().all(|id| !numbers.is_unused(id)),
            "even of those that went"
        );
        assert_eq!(numbers.greatest(), 4);
    }

    #[test]
    fn who_was_a_member_and_is_none_was_removed() {
        let mut roll = Roll::default();
        assert!(!roll.was_removed(1), "a server that has yet to join knows nobody");
        roll.call([1, 2]);
        roll.call([1, 4]);
        let removed: Vec<u64> = (1..6).filter(|id| roll.was_removed(*id)).collect();
        assert_eq!(removed, [2], "3 and 5 may still enter");
    }

    #[test]
    fn only_so_many_are_remembered_and_the_others_count_as_used() {
        let mut numbers = Numbers::new(5, [2]);
        numbers.note([u64::MAX]);
        assert_eq!(numbers.passed_over().len(), PASSED_OVER_MAX);
        assert!(!numbers.is_unused(2) && numbers.is_unused(u64::MAX - 1));
    }

    #[test]
    fn what_either_of_two_counts_as_used_is_used() {
        let mut one = Numbers::new(5, [2, 3]);
        one.merge(&Numbers::new(8, [3, 4, 6]));
        assert_eq!(one, Numbers::new(8, [3, 6]));
    }
}
