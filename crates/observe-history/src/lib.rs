//! Past states of the cluster, in a bounded journal on disk.
//!
//! A [`Journal`] is a directory of encrypted segments: each has a checkpoint of all objects, followed by the changes after it.
//! An [`Archive`] reads them: the state at a time, or the changes of a period, grouped by cause. All calls block, and take
//! `now` instead of reading a clock.

mod archive;
mod change_kind;
mod changes;
mod diff;
mod error;
mod file;
mod journal;
mod record;
mod redact;
mod segment;

pub use archive::Archive;
pub use changes::{Query, Scope};
pub use diff::{DiffStyle, diff_fields};
pub use error::HistoryError;
pub use file::reseal;
pub use journal::{Continuity, Journal, Retention};
pub use redact::NOT_KEPT;
