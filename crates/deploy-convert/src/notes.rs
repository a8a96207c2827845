//! [`Notes`]: messages about objects, grouped, as a repository has the same field in a hundred of them.

use std::collections::{BTreeMap, BTreeSet};

/// More subjects of one message are counted.
const NAMED_MAX: usize = 8;

/// The subjects of each message.
#[derive(Debug, Default)]
pub struct Notes(BTreeMap<String, BTreeSet<String>>);

impl Notes {
    /// A line for each message.
    pub fn lines(&self) -> Vec<String> {
        let line = |(message, subjects): (&String, &BTreeSet<String>)| {
            let named = Vec::from_iter(subjects.iter().take(NAMED_MAX).map(String::as_str)).join(", ");
            match subjects.len().saturating_sub(NAMED_MAX) {
                0 => format!("{message} ({named})"),
                more => format!("{message} ({named} and {more} more)"),
            }
        };
        self.0.iter().map(line).collect()
    }

    pub(crate) fn add(&mut self, subject: &str, message: impl Into<String>) {
        self.0
            .entry(message.into())
            .or_default()
            .insert(subject.to_owned());
    }
}
