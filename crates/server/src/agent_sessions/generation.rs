//! Decides whether a machine is still the latest holder of its node, and the cluster's state the latest that the node has seen.
//!
//! The agent advances a generation in its data directory, and the Node records it. A disk image keeps the generation of its day.

use std::{fmt, str::FromStr};

use skep_api::{
    Node,
    marks::{ACCEPTED_GENERATION, GENERATION},
};
use skep_proto::Generation;
use skep_state::State;

/// Added to the number when another machine becomes the node, so that the former holder has no later one.
const TAKEOVER: u64 = 1000;

/// A generation as a Node records it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub number: u64,
    pub token: u64,
    directory: u64,
    /// The start of the store's lineage. In another lineage, the state has been set back on purpose.
    lineage: String,
}

/// Why a machine gets no session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outdated {
    /// The machine has gone back to an older disk, or is a clone.
    Machine,
    /// The servers have.
    State,
}

/// What the cluster knows when a machine presents a generation.
#[derive(Clone, Debug)]
pub(super) struct Known {
    record: Option<Record>,
    /// True if a person has said that the next machine is the node.
    is_accepted: bool,
    /// True if the node has the data of volumes or pods. Without, an older disk is as good as the latest.
    has_data: bool,
    lineage: String,
}

/// True if the node has had no session since the store began this lineage.
pub(crate) fn is_of_former_lineage(node: &Node, lineage: &str) -> bool {
    Record::of(node).is_some_and(|record| !lineage.starts_with(&record.lineage))
}

impl Known {
    pub(super) fn of(state: &State, node: Option<&Node>, lineage: &str) -> Self {
        let has_data = |node: &Node| {
            let name = &node.metadata.name;
            let mut paths = state.pods_on(name).flat_map(|pod| pod.spec.data_paths());
            state.volumes_on(name).next().is_some() || paths.any(|path| path.is_written)
        };
        let annotation = |key| node?.metadata.annotations.get(key);
        Self {
            record: node.and_then(Record::of),
            is_accepted: annotation(GENERATION) == annotation(ACCEPTED_GENERATION),
            has_data: node.is_some_and(has_data),
            lineage: lineage.chars().take(8).collect(),
        }
    }

    /// For a node that shares its disk with the only server: neither can be older than the other on purpose.
    pub(super) fn accepting(self) -> Self {
        Self {
            is_accepted: true,
            ..self
        }
    }

    /// The record that the Node gets if this machine may have the session.
    pub(super) fn admit(&self, held: &Generation) -> Result<Record, Outdated> {
        let record = |number| Record {
            number,
            token: held.token,
            directory: held.directory,
            lineage: self.lineage.clone(),
        };
        let Some(last) = self
            .record
            .as_ref()
            .filter(|last| last.directory == held.directory)
        else {
            return Ok(record(held.number));
        };
        if last.token == held.token {
            Ok(record(last.number.max(held.number)))
        } else if held.number <= last.number {
            let may_take_over = self.is_accepted || !self.has_data;
            let taken = may_take_over.then(|| record(last.number.saturating_add(TAKEOVER)));
            taken.ok_or(Outdated::Machine)
        } else if held.recorded > last.number && last.lineage == self.lineage && !self.is_accepted {
            Err(Outdated::State)
        } else {
            Ok(record(held.number))
        }
    }
}

impl Record {
    /// `None` if the node has none, or a damaged one.
    pub(super) fn of(node: &Node) -> Option<Self> {
        node.metadata.annotations.get(GENERATION)?.parse().ok()
    }

    /// The record for the generation that its holder has advanced to.
    pub(super) fn advanced(&self, held: &Generation) -> Self {
        Self {
            number: held.number.max(self.number),
            token: held.token,
            ..self.clone()
        }
    }

    /// True if another machine has advanced the same directory at least as far.
    pub(super) fn is_superseded_by(&self, other: &Self) -> bool {
        self.directory == other.directory && self.token != other.token && self.number <= other.number
    }

    pub(super) fn annotate(&self, node: &mut Node) {
        let annotations = &mut node.metadata.annotations;
        annotations.insert(GENERATION.to_owned(), self.to_string());
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}-{:x}-{:x}-{}",
            self.number, self.token, self.directory, self.lineage
        )
    }
}

impl FromStr for Record {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.splitn(4, '-');
        let mut next = || parts.next().unwrap_or_default();
        Ok(Self {
            number: next().parse()?,
            token: u64::from_str_radix(next(), 16)?,
            directory: u64::from_str_radix(next(), 16)?,
            lineage: next().to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The Node of a machine with data has the number 5, with the token `a`.
    fn known() -> Known {
        Known {
            record: "5-a-d-first".parse().ok(),
            is_accepted: false,
            has_data: true,
            lineage: "first".to_owned(),
        }
    }

    fn admit(known: &Known, (number, token, recorded): (u64, u64, u64)) -> Result<u64, Outdated> {
        let held = Generation {
            directory: 0xd,
            number,
            token,
            recorded,
        };
        known.admit(&held).map(|record| record.number)
    }

    const OLDER: (u64, u64, u64) = (4, 0xb, 4);
    const FORKED: (u64, u64, u64) = (5, 0xb, 4);
    const FORGOTTEN: (u64, u64, u64) = (7, 0xb, 6);

    #[test]
    fn the_latest_holder_is_admitted_whenever_it_was_interrupted() {
        for (held, number) in [
            ((5, 0xa, 4), 5),
            ((5, 0xa, 5), 5),
            ((6, 0xb, 5), 6),
            ((2, 0xa, 2), 5),
        ] {
            assert_eq!(admit(&known(), held), Ok(number), "{held:?}");
        }
    }

    #[test]
    fn the_side_that_has_gone_back_is_named() {
        let verdicts = [OLDER, FORKED, FORGOTTEN].map(|held| admit(&known(), held));
        assert_eq!(
            verdicts,
            [Outdated::Machine, Outdated::Machine, Outdated::State].map(Err)
        );
    }

    #[test]
    fn an_accepted_machine_displaces_the_former_holder() {
        let accepted = known().accepting();
        assert_eq!(
            [OLDER, FORGOTTEN].map(|held| admit(&accepted, held)),
            [Ok(1005), Ok(7)]
        );
        let after = Known {
            record: "1005-b-d-first".parse().ok(),
            ..known()
        };
        assert_eq!(admit(&after, (6, 0xc, 5)), Err(Outdated::Machine));
    }

    #[test]
    fn nothing_is_refused_where_nothing_is_at_stake() {
        let without_data = Known {
            has_data: false,
            ..known()
        };
        let restored = Known {
            lineage: "second".to_owned(),
            ..known()
        };
        assert_eq!(admit(&without_data, OLDER), Ok(1005));
        assert_eq!(admit(&restored, FORGOTTEN), Ok(7));
        assert_eq!(admit(&restored, OLDER), Err(Outdated::Machine));
        for record in ["9-a-e-first", "damaged", ""] {
            let other = Known {
                record: record.parse().ok(),
                ..known()
            };
            assert_eq!(admit(&other, OLDER), Ok(4), "{record}");
        }
    }
}
