//! The progress of a transfer: a bar on a terminal, else a line now and then.

use std::{
    pin::pin,
    time::{Duration, Instant},
};

use indicatif::{ProgressBar, ProgressFinish};
use skep_registry::Progress;

use crate::output::{progress, size};

const REDRAW: Duration = Duration::from_millis(200);
const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// Dropping it clears the bar.
pub(super) struct Meter {
    label: String,
    bar: ProgressBar,
    last_line: Instant,
}

impl Meter {
    pub(super) fn new(label: impl Into<String>) -> Self {
        Self {
            label: label.into(),
            bar: progress(0).with_finish(ProgressFinish::AndClear),
            last_line: Instant::now(),
        }
    }

    pub(super) fn show(&mut self, done: u64, total: u64) {
        self.bar.set_length(total);
        self.bar.set_position(done);
        if self.bar.is_hidden() && total > 0 && self.last_line.elapsed() >= LINE_INTERVAL {
            self.last_line = Instant::now();
            eprintln!("{}: {} of {}", self.label, size(done), size(total));
        }
    }

    /// Shows the counters until the work that advances them has ended.
    pub(super) async fn follow<T>(mut self, progress: &Progress, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            match tokio::time::timeout(REDRAW, &mut work).await {
                Ok(result) => return result,
                Err(_) => self.show(progress.done(), progress.total()),
            }
        }
    }
}
