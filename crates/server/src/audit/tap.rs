//! [`Tap`]: a copy of the audit log's new lines, for a telemetry export.

use std::sync::{Arc, Mutex, Weak};

use skep_api::Time;
use skep_sys::Locked;

use super::queue::gap;
use crate::clock::now;

const BYTES_MAX: usize = 16 << 20;

/// Gets lines until it is dropped.
#[derive(Default)]
pub(crate) struct Tap(Mutex<Buffer>);

#[derive(Default)]
struct Buffer {
    lines: Vec<(Time, String)>,
    bytes: usize,
    dropped: u64,
}

#[derive(Default)]
pub(super) struct Taps(Mutex<Vec<Weak<Tap>>>);

impl Tap {
    /// The lines since the last call, with their times; after a loss, the last one says how many are missing.
    pub(crate) fn take(&self) -> Vec<(Time, String)> {
        let Buffer {
            mut lines, dropped, ..
        } = std::mem::take(&mut *self.0.locked());
        lines.extend((dropped > 0).then(|| (now(), gap(dropped))));
        lines
    }

    fn push(&self, line: &str) {
        let mut gathered = self.0.locked();
        if gathered.bytes < BYTES_MAX {
            gathered.bytes += line.len();
            gathered.lines.push((now(), line.to_owned()));
        } else {
            gathered.dropped += 1;
        }
    }
}

impl Taps {
    pub(super) fn add(&self) -> Arc<Tap> {
        let tap = Arc::default();
        self.0.locked().push(Arc::downgrade(&tap));
        tap
    }

    pub(super) fn push(&self, line: &str) {
        self.0
            .locked()
            .retain(|tap| tap.upgrade().inspect(|tap| tap.push(line)).is_some());
    }
}
