//! Deliberate faults, which prove that the invariants can fail.

use std::sync::OnceLock;

use clap::ValueEnum;

/// A fault of the simulated system, or of its observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Mutant {
    /// Acknowledge writes before a majority has them
    EarlyAnswers,
    /// Answer reads from the state of any server, without asking the leader
    StaleReads,
    /// Watchers miss a change now and then
    LostEvents,
}

static CHOSEN: OnceLock<Mutant> = OnceLock::new();

impl Mutant {
    /// Selects the fault for this process.
    pub(crate) fn choose(self) {
        CHOSEN.set(self).expect("a process has one fault");
    }

    /// True if this fault is selected.
    pub(crate) fn is_selected(self) -> bool {
        CHOSEN.get() == Some(&self)
    }

    pub(crate) fn name(self) -> String {
        let value = self.to_possible_value();
        value.map_or_else(String::new, |value| value.get_name().to_owned())
    }
}
