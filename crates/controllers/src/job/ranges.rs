//! Operations on sets of indexes whose cost depends on the number of ranges, not of indexes.

use std::ops::Range;

use skep_api::IndexSet;

/// The indexes of a set as ascending, disjoint ranges.
#[derive(Debug)]
pub(super) struct Ranges(Vec<Range<i32>>);

impl Ranges {
    pub(super) fn of(set: &IndexSet) -> Self {
        let text = set.to_string();
        let ranges = text.split(',').filter_map(|part| {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            Some(first.parse().ok()?..last.parse::<i32>().ok()? + 1)
        });
        Self(ranges.collect())
    }

    /// The number of indexes below `end`.
    pub(super) fn count_below(&self, end: i32) -> i32 {
        self.count_within(&(0..end))
    }

    /// The number of indexes that are in both sets.
    pub(super) fn count_common(&self, other: &Self) -> i32 {
        other.0.iter().map(|range| self.count_within(range)).sum()
    }

    /// The index after the range that contains `index`; `None` if none does.
    pub(super) fn end_of(&self, index: i32) -> Option<i32> {
        let range = self.ending_after(index).first()?;
        range.contains(&index).then_some(range.end)
    }

    fn count_within(&self, bounds: &Range<i32>) -> i32 {
        let ranges = self.ending_after(bounds.start).iter();
        ranges
            .take_while(|range| range.start < bounds.end)
            .map(|range| range.end.min(bounds.end) - range.start.max(bounds.start))
            .sum()
    }

    fn ending_after(&self, index: i32) -> &[Range<i32>] {
        &self.0[self.0.partition_point(|range| range.end <= index)..]
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::btree_set, prelude::*};

    use super::*;

    proptest! {
        #[test]
        fn counts_agree_with_those_of_plain_sets(one in btree_set(0..30, 0..25), other in btree_set(0..30, 0..25), at in 0..32) {
            let [ranges, others] = [&one, &other].map(|set| Ranges::of(&set.iter().copied().collect()));
            prop_assert_eq!(usize::try_from(ranges.count_common(&others)), Ok(one.intersection(&other).count()));
            prop_assert_eq!(usize::try_from(ranges.count_below(at)), Ok(one.range(..at).count()));
            prop_assert_eq!(ranges.end_of(at).is_some(), one.contains(&at));
        }
    }
}
