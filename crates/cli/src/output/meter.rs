//! The progress of a transfer: a bar on a terminal, else a line now and then.

use std::time::{Duration, Instant};

use indicatif::ProgressFinish;
use skep_client::Meter;

use super::{progress, size};

const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// Dropping the meter clears the bar.
pub(super) fn start(label: &str) -> Meter {
    let bar = progress(0).with_finish(ProgressFinish::AndClear);
    let (label, mut last_line) = (label.to_owned(), Instant::now());
    Box::new(move |done, total| {
        bar.set_length(total);
        bar.set_position(done);
        if bar.is_hidden() && total > 0 && last_line.elapsed() >= LINE_INTERVAL {
            last_line = Instant::now();
            eprintln!("{label}: {} of {}", size(done), size(total));
        }
    })
}
