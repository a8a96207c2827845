//! The warnings in the engine's answers, kept until the agent takes them.

use std::sync::Mutex;

use skep_agent_runtime::ContainerId;
use skep_sys::Locked;

/// Bounds the warnings that nobody takes, as after a cancelled start.
const KEPT_MAX: usize = 256;

/// Warnings with the container that they are about, oldest first.
#[derive(Default)]
pub(super) struct Warnings(Mutex<Vec<(Option<ContainerId>, String)>>);

impl Warnings {
    pub(super) fn add(&self, id: Option<&str>, texts: Vec<String>) {
        let mut kept = self.0.locked();
        for text in texts {
            let warning = (id.map(str::to_owned), text);
            if !warning.1.is_empty() && !kept.contains(&warning) {
                kept.push(warning);
            }
        }
        let excess = kept.len().saturating_sub(KEPT_MAX);
        kept.drain(..excess);
    }

    pub(super) fn take(&self, id: Option<&str>) -> Vec<String> {
        let mut kept = self.0.locked();
        kept.extract_if(.., |(about, _)| about.as_deref() == id)
            .map(|(_, text)| text)
            .collect()
    }
}
