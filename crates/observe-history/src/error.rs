//! Errors of writing and reading the journal.

use std::io;

use skep_api::Time;

/// Why the history cannot be recorded or read.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The time lies before the oldest state, whose time is given.
    #[error("this server's history begins at {0}: choose a later time")]
    TooEarly(Time),
    /// The time lies in a period that was not recorded.
    #[error(
        "this server has no history from {} to {} (it was down or overloaded, or its disk was full or damaged): \
         choose another time, or ask another server",
        from.whole_secs(), to.whole_secs()
    )]
    Gap {
        /// The last recorded change before the gap.
        from: Time,
        /// The checkpoint after it.
        to: Time,
    },
    /// A checkpoint exceeds its share of the journal.
    #[error("the cluster's objects take more than a quarter of the history's size: raise --history-size")]
    TooSmall,
    /// The remaining disk space is left to the Raft log.
    #[error("the disk has less than {0} MiB free")]
    NoSpace(u64),
    /// A recorded object cannot be decoded.
    #[error("the history has an object that this version of skep cannot read: {0}")]
    Object(serde_json::Error),
    /// A file cannot be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
}
