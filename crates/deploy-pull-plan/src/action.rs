//! The inputs and outputs of a step. The executor answers each [`Action`] with an [`Observation`].

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use skep_api::{SourceStatus, Time};

use crate::{
    protocol::{Outcome, PullSpec, Work},
    sync_condition::SyncCondition,
};

/// The clocks at a step.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// For release windows.
    pub wall: Time,
    /// For pauses, and the age of polls.
    pub monotonic: Instant,
}

/// The result of the last action.
#[derive(Debug)]
pub enum Observation {
    /// There was no action yet.
    Started,
    /// Answers [`Action::Configure`].
    Configured {
        /// Without its work.
        spec: Box<PullSpec>,
        /// `ORIGIN-REST`: hashes of where revisions come from, and of all else that decides on a release.
        settings: String,
    },
    /// Answers [`Action::Configure`], with the cause.
    Misconfigured(String),
    /// Answers [`Action::Poll`].
    Polled {
        /// The text of [`Outcome::Offered`], or why there is none.
        offer: Result<Arc<str>, String>,
        /// When the poll has ended.
        ended: Instant,
    },
    /// Answers [`Action::CheckDependencies`].
    Dependencies(Option<SyncCondition>),
    /// Answers [`Action::Run`] of a pull that was stopped, as the source has another revision or other settings.
    Superseded,
    /// Answers [`Action::Run`]: the outcome and the warnings of the process, or why it has failed.
    Ran(Result<(Outcome, Option<String>), String>),
    /// Answers [`Action::WriteStatus`].
    StatusWritten,
}

/// The executor's next tasks, in the order of the fields.
#[derive(Debug)]
pub struct Step {
    /// To be recorded for the application.
    pub events: Vec<Event>,
    /// True if the files of the fetched revision are to be deleted.
    pub discards_files: bool,
    /// Its result is the next observation.
    pub action: Action,
}

/// An effect that the state machine waits for.
#[derive(Debug)]
pub enum Action {
    /// Build the spec from the cluster's state.
    Configure,
    /// Ask the source for its offer.
    Poll {
        /// For the process.
        spec: Arc<PullSpec>,
        /// A poll of the same source that began at this time or later is reused.
        since: Instant,
    },
    /// Call [`crate::unmet_dependency`] for this revision.
    CheckDependencies(String),
    /// Have the process work in the cluster.
    Run {
        /// For the process.
        spec: Arc<PullSpec>,
        /// A pull or a comparison.
        work: Work,
        /// The earliest start; `None` is at once.
        start_at: Option<Instant>,
    },
    /// Write the status of the source and the condition `Synced`.
    WriteStatus(Box<SourceStatus>, SyncCondition),
    /// End the reconcile.
    Requeue(Requeue),
}

/// When the next reconcile is due, unless a change causes it earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requeue {
    /// Only after a change.
    OnChange,
    /// After this pause.
    After(Duration),
    /// When the window opens.
    At(Time),
}

/// An event of the application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The condition `Synced` changes.
    SyncCondition(SyncCondition),
    /// An installation had warnings; with the message.
    InstalledWithWarnings(String),
    /// Drift was undone; with the message.
    SelfHealed(String),
    /// Dropped objects were deleted or kept; with the message.
    Pruned(String),
    /// New values were refused or rolled back; with the message.
    ValuesRejected(String),
}

impl Event {
    /// The event's field `reason`.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::SyncCondition(sync_condition) => sync_condition.reason.as_str(),
            Self::InstalledWithWarnings(_) => "InstalledWithWarnings",
            Self::SelfHealed(_) => "Mended",
            Self::Pruned(_) => "Pruned",
            Self::ValuesRejected(_) => "ValuesRejected",
        }
    }

    /// The event's field `message`.
    pub fn message(&self) -> &str {
        match self {
            Self::SyncCondition(sync_condition) => &sync_condition.message,
            Self::InstalledWithWarnings(message)
            | Self::SelfHealed(message)
            | Self::Pruned(message)
            | Self::ValuesRejected(message) => message,
        }
    }

    /// True for the type `Warning`, false for `Normal`.
    pub fn is_warning(&self) -> bool {
        match self {
            Self::SyncCondition(sync_condition) => sync_condition.reason.is_warning(),
            Self::InstalledWithWarnings(_) | Self::ValuesRejected(_) => true,
            Self::SelfHealed(_) | Self::Pruned(_) => false,
        }
    }
}
