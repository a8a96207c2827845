//! The pods of a stateful set by their numbers.

use std::{collections::BTreeMap, ops::Range};

use skep_api::{Pod, StatefulSet};
use skep_state::{PodCounts, State};

use crate::pods::selected_pods;

/// The pods of a stateful set.
#[derive(Debug)]
pub(super) struct Members<'a> {
    /// The numbers that the set wants. There may be billions.
    pub(super) ordinals: Range<i32>,
    /// The pods with these numbers.
    pub(super) wanted: BTreeMap<i32, &'a Pod>,
    /// The pods with other numbers, highest first.
    pub(super) surplus: Vec<&'a Pod>,
}

impl<'a> Members<'a> {
    pub(super) fn of(state: &'a State, set: &'a StatefulSet) -> Self {
        let start = first(set);
        let ordinals = start..start.saturating_add(set.spec.replicas.max(0));
        let (wanted, surplus): (BTreeMap<i32, &Pod>, BTreeMap<i32, &Pod>) =
            selected_pods(state, &set.metadata.uid, &set.spec.selector)
                .filter_map(|pod| Some((ordinal(&set.metadata.name, &pod.metadata.name)?, pod)))
                .partition(|(ordinal, _)| ordinals.contains(ordinal));
        Self {
            ordinals,
            wanted,
            surplus: surplus.into_values().rev().collect(),
        }
    }

    /// All pods.
    pub(super) fn pods(&self) -> impl Iterator<Item = &'a Pod> {
        self.wanted.values().chain(&self.surplus).copied()
    }

    /// The numbers of all pods and of the terminated ones.
    pub(super) fn counts(&self) -> PodCounts {
        PodCounts {
            all: self.pods().count(),
            ended: self.pods().filter(|pod| pod.is_terminal()).count(),
            ..PodCounts::default()
        }
    }
}

/// The number of the set's first pod.
pub(super) fn first(set: &StatefulSet) -> i32 {
    set.spec.ordinals.as_ref().map_or(0, |ordinals| ordinals.start)
}

/// The number in the name of a set's pod: 3 in `web-3`. `None` if the name is not one of the set's.
pub(crate) fn ordinal(set: &str, pod: &str) -> Option<i32> {
    let digits = pod.strip_prefix(set)?.strip_prefix('-')?;
    let number: i32 = digits.parse().ok()?;
    (number >= 0 && number.to_string() == digits).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::ordinal;

    #[test]
    fn only_whole_numbers_after_the_set_s_name_are_ordinals() {
        assert_eq!(
            (ordinal("web", "web-0"), ordinal("web", "web-12")),
            (Some(0), Some(12))
        );
        for other in [
            "web", "web-", "web-x", "web-01", "web-+1", "web--1", "api-1", "web-a-1",
        ] {
            assert_eq!(ordinal("web", other), None, "{other}");
        }
    }
}
