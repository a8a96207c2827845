//! Counts attempts to open or write the store: if one crashes the process each time, the node must still be able to start.

use std::{fs, path::PathBuf};

/// The most failed attempts before the store counts as damaged.
const ATTEMPTS_MAX: u32 = 2;

/// A file with the number of attempts that have begun and not ended.
pub(super) struct Attempts(PathBuf);

impl Attempts {
    pub(super) fn new(path: PathBuf) -> Self {
        Self(path)
    }

    /// Counts an attempt; false if too many have never ended.
    pub(super) fn begin(&self) -> bool {
        let before = self.count();
        self.set(before.saturating_add(1));
        before < ATTEMPTS_MAX
    }

    /// Records that the attempt has ended, successfully or not, and forgets earlier ones.
    pub(super) fn end(&self) {
        self.set(0);
    }

    /// Counts `work` as an attempt while it runs. Earlier attempts stay counted: damage may crash only some writes.
    pub(super) fn during<T>(&self, work: impl FnOnce() -> T) -> T {
        let before = self.count();
        self.set(before.saturating_add(1));
        let result = work();
        self.set(before);
        result
    }

    /// True if too many attempts have never ended.
    pub(super) fn are_exhausted(&self) -> bool {
        self.count() >= ATTEMPTS_MAX
    }

    fn count(&self) -> u32 {
        let text = fs::read_to_string(&self.0).unwrap_or_default();
        text.trim().parse().unwrap_or(0)
    }

    /// If the count cannot be written, as on a full disk, the store is used anyway: pods may have to be started from it.
    fn set(&self, count: u32) {
        if count == 0 {
            // A leftover file counts as a failed attempt.
            drop(fs::remove_file(&self.0));
        } else if let Err(error) = fs::write(&self.0, format!("{count}\n")) {
            tracing::warn!(%error, "cannot count attempts to use the checkpoint in {}", self.0.display());
        }
    }
}
