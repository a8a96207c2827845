//! The logs in a copy.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use skep_api::{Time, hash::fnv};

/// The mean number of lines in a chunk.
const CHUNK_LINES: u64 = 16;

/// Identifies the log of a container's present or previous run.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct LogName {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub pod: String,
    /// The container's name.
    pub container: String,
    /// True for the run before the present one.
    pub previous: bool,
}

/// The chunks of each log. They begin with a time of fixed width, which orders them.
#[derive(Debug, Default)]
pub struct Logs(pub(super) BTreeMap<LogName, BTreeSet<String>>);

impl Logs {
    /// The end of a log as the API gives it; `None` if the copy lacks that log.
    pub fn read(
        &self,
        name: &LogName,
        tail: Option<usize>,
        since: Option<Time>,
        timestamps: bool,
    ) -> Option<String> {
        let lines = self.0.get(name)?.iter().flat_map(|chunk| chunk.lines());
        let shown = lines.filter_map(|line| {
            let (time, text) = line.split_once(' ').unwrap_or((line, ""));
            let is_recent = since.is_none() || time.parse::<Time>().ok() >= since;
            is_recent.then_some(if timestamps { line } else { text })
        });
        let shown = Vec::from_iter(shown);
        let first = tail.map_or(0, |tail| shown.len().saturating_sub(tail));
        Some(shown[first..].iter().flat_map(|line| [line, "\n"]).collect())
    }
}

/// A line's content decides whether a chunk ends there, so the middle chunks of a log stay the same while it grows.
pub(super) fn chunks(text: &str) -> Vec<String> {
    let mut chunks = vec![String::new()];
    for line in text.split_inclusive('\n') {
        chunks.last_mut().expect("there is always one").push_str(line);
        if (fnv(&[line.as_bytes()]) >> 16).is_multiple_of(CHUNK_LINES) {
            chunks.push(String::new());
        }
    }
    chunks
}
