//! [`IndexSet`]: completion indexes of a job, as text such as `1,3-5`.

use std::{fmt, str::FromStr};

/// A set of completion indexes. Written as ascending numbers, three or more in a row as a range: `1,3-5,7`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndexSet {
    /// First and last index of each range: ascending, with a gap between ranges.
    ranges: Vec<(i32, i32)>,
}

/// Why a text is not a set of indexes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("must list indexes from 0 in ascending order, such as 1,3-5,7")]
pub struct ParseIndexSetError;

impl IndexSet {
    /// True if there is no index.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// The number of indexes.
    pub fn len(&self) -> i32 {
        let lengths = self.ranges.iter().map(|(first, last)| last - first + 1);
        lengths.fold(0, i32::saturating_add)
    }

    /// The highest index.
    pub fn last(&self) -> Option<i32> {
        self.ranges.last().map(|(_, last)| *last)
    }

    /// True if the index is in the set.
    pub fn contains(&self, index: i32) -> bool {
        let after = self.ranges.partition_point(|(first, _)| *first <= index);
        after > 0 && index <= self.ranges[after - 1].1
    }

    /// Adds an index; false if it was there before.
    pub fn insert(&mut self, index: i32) -> bool {
        if self.contains(index) {
            return false;
        }
        let at = self.ranges.partition_point(|(first, _)| *first <= index);
        let joins_before = at > 0 && self.ranges[at - 1].1 + 1 == index;
        let joins_after = self.ranges.get(at).is_some_and(|(first, _)| *first == index + 1);
        match (joins_before, joins_after) {
            (true, true) => {
                let (_, last) = self.ranges.remove(at);
                self.ranges[at - 1].1 = last;
            }
            (true, false) => self.ranges[at - 1].1 = index,
            (false, true) => self.ranges[at].0 = index,
            (false, false) => self.ranges.insert(at, (index, index)),
        }
        true
    }

    /// The indexes, ascending.
    pub fn iter(&self) -> impl Iterator<Item = i32> {
        self.ranges.iter().flat_map(|(first, last)| *first..=*last)
    }

    /// The number of indexes below `end`. As with the methods below, the cost depends on the ranges, not on their length.
    pub fn count_below(&self, end: i32) -> i32 {
        self.count_within(0, end.saturating_sub(1))
    }

    /// The number of indexes that are in both sets.
    pub fn count_common(&self, other: &Self) -> i32 {
        let counts = other
            .ranges
            .iter()
            .map(|(first, last)| self.count_within(*first, *last));
        counts.sum()
    }

    /// The index after the range that contains `index`; `None` if none does.
    pub fn end_of(&self, index: i32) -> Option<i32> {
        let (first, last) = self.ranges_from(index).first()?;
        (*first <= index).then(|| last + 1)
    }

    fn count_within(&self, from: i32, to: i32) -> i32 {
        let ranges = self
            .ranges_from(from)
            .iter()
            .take_while(|(first, _)| *first <= to);
        ranges
            .map(|(first, last)| to.min(*last) - from.max(*first) + 1)
            .sum()
    }

    /// The ranges that do not end before `index`.
    fn ranges_from(&self, index: i32) -> &[(i32, i32)] {
        &self.ranges[self.ranges.partition_point(|(_, last)| *last < index)..]
    }
}

impl FromIterator<i32> for IndexSet {
    fn from_iter<I: IntoIterator<Item = i32>>(indexes: I) -> Self {
        let mut set = Self::default();
        for index in indexes {
            set.insert(index);
        }
        set
    }
}

impl fmt::Display for IndexSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (first, last)) in self.ranges.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            match last - first {
                0 => write!(f, "{comma}{first}")?,
                1 => write!(f, "{comma}{first},{last}")?,
                _ => write!(f, "{comma}{first}-{last}")?,
            }
        }
        Ok(())
    }
}

impl FromStr for IndexSet {
    type Err = ParseIndexSetError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut set = Self::default();
        for part in text.split(',').filter(|_| !text.is_empty()) {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            let first = number(first)?;
            let last = number(last)?;
            match set.ranges.last_mut() {
                _ if last < first => return Err(ParseIndexSetError),
                Some(before) if before.1 >= first => return Err(ParseIndexSetError),
                Some(before) if before.1 + 1 == first => before.1 = last,
                _ => set.ranges.push((first, last)),
            }
        }
        Ok(set)
    }
}

/// Reserves the highest number, so that the one after an index always exists.
fn number(text: &str) -> Result<i32, ParseIndexSetError> {
    let number = text.parse().ok().filter(|number| (0..i32::MAX).contains(number));
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit());
    number.filter(|_| is_plain).ok_or(ParseIndexSetError)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn three_in_a_row_are_a_range() {
        let set = IndexSet::from_iter([7, 5, 1, 4, 3, 9, 10]);
        assert_eq!(set.to_string(), "1,3-5,7,9,10");
        assert_eq!((set.len(), set.last()), (7, Some(10)));
        assert_eq!("1,3-5,7,9,10".parse(), Ok(set));
        assert_eq!("".parse(), Ok(IndexSet::default()));
    }

    #[test]
    fn indexes_out_of_order_are_refused() {
        for wrong in [
            "a",
            "1,",
            "3-1",
            "2,1",
            "1,1",
            "1-3,3",
            "-1",
            "+1",
            "1-2-3",
            "2147483647",
            "99999999999",
        ] {
            assert_eq!(wrong.parse::<IndexSet>(), Err(ParseIndexSetError), "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn counts_agree_with_those_of_plain_sets(
            one in prop::collection::btree_set(0..30, 0..25),
            other in prop::collection::btree_set(0..30, 0..25),
            at in 0..32,
        ) {
            let [set, others] = [&one, &other].map(|plain| plain.iter().copied().collect::<IndexSet>());
            prop_assert_eq!(usize::try_from(set.count_common(&others)), Ok(one.intersection(&other).count()));
            prop_assert_eq!(usize::try_from(set.count_below(at)), Ok(one.range(..at).count()));
            prop_assert_eq!(set.end_of(at), one.contains(&at).then(|| (at..).find(|next| !one.contains(next))).flatten());
        }

        #[test]
        fn it_is_a_set(indexes in prop::collection::vec(0..30, 0..30)) {
            let mut set = IndexSet::default();
            let mut plain = BTreeSet::new();
            for index in indexes {
                prop_assert_eq!(set.insert(index), plain.insert(index));
            }
            prop_assert!(set.iter().eq(plain.iter().copied()));
            prop_assert!((0..31).all(|index| set.contains(index) == plain.contains(&index)));
            prop_assert_eq!(set.to_string().parse(), Ok(set));
        }
    }
}
