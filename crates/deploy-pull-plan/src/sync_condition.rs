//! [`SyncCondition`]: the result of a reconcile, which becomes the application's condition `Synced`.

use skep_api::{Condition, SourceStatus};

use crate::revision::short_revision;

/// The reason and the message of the condition `Synced`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncCondition {
    /// For programs.
    pub reason: Reason,
    /// For people.
    pub message: String,
}

/// The states in which a reconcile leaves an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The revision is installed, and the objects match it.
    Synced,
    /// Objects differ from the last release.
    Drifted,
    /// A revision is being installed, or waits for one of its waves.
    Progressing,
    /// A revision waits for an application in `dependsOn`.
    DependencyNotReady,
    /// A fetched revision waits for the window.
    Waiting,
    /// A revision waits for the upgrade of skep that it has started.
    Upgrading,
    /// The revision is not tried again.
    Rejected,
    /// The directory or channel offers no release.
    Absent,
    /// The source is not polled.
    Suspended,
    /// A Secret, ServiceAccount, dependency or server of the source is missing or unusable.
    Misconfigured,
    /// A remote source cannot be polled.
    Unreachable,
    /// A revision cannot be chosen, fetched, applied or compared.
    Failed,
    /// The source has answered, and yet there is no revision.
    Unknown,
}

impl SyncCondition {
    /// The condition for the last revision; `None` before the first.
    pub(crate) fn of_status(status: &SourceStatus) -> Option<Self> {
        let revision = short_revision(&status.revision);
        Some(match (&status.failure, &status.drift[..]) {
            _ if revision.is_empty() => return None,
            (failure, _) if !failure.is_empty() => Reason::Rejected.with(format!("{revision}: {failure}")),
            (_, []) => Reason::Synced.with(revision),
            (_, drift) => {
                Reason::Drifted.with(format!("changed since the last release: {}", drift.join(", ")))
            }
        })
    }
}

impl Reason {
    /// The condition with this reason.
    pub fn with(self, message: impl Into<String>) -> SyncCondition {
        SyncCondition {
            reason: self,
            message: message.into(),
        }
    }

    /// The reason in conditions and events.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Synced => "Synced",
            Self::Drifted => "Drifted",
            Self::Progressing => "Progressing",
            Self::DependencyNotReady => "DependencyNotReady",
            Self::Waiting => "Waiting",
            Self::Upgrading => "Upgrading",
            Self::Rejected => "Rejected",
            Self::Absent => "Absent",
            Self::Suspended => "Suspended",
            Self::Misconfigured => "Misconfigured",
            Self::Unreachable => "Unreachable",
            Self::Failed => "Failed",
            Self::Unknown => "",
        }
    }

    /// True if the condition has this reason.
    pub fn is_in(self, condition: &Condition) -> bool {
        condition.reason == self.as_str()
    }

    /// True if the next reconcile follows after a backoff, not after the source's interval.
    pub(crate) fn is_retried(self) -> bool {
        matches!(
            self,
            Self::Upgrading | Self::Misconfigured | Self::Unreachable | Self::Failed
        )
    }

    pub(crate) fn is_warning(self) -> bool {
        !matches!(
            self,
            Self::Synced
                | Self::Progressing
                | Self::DependencyNotReady
                | Self::Waiting
                | Self::Upgrading
                | Self::Absent
                | Self::Suspended
        )
    }
}
