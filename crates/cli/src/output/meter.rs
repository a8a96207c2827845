//! The progress of a transfer: a bar on a terminal, else a line now and then.

use std::time::{Duration, Instant};

use indicatif::ProgressFinish;
use skep_client::Meter;

use super::{counter, progress, size};

const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// Dropping the meter clears the bar. Bytes without a total are counted.
pub(super) fn start(label: &str) -> Meter {
    let mut shown = None;
    let label = label.to_owned();
    let mut last_line = Instant::now();
    Box::new(move |done, total| {
        let is_open_ended = total == 0 && done > 0;
        let bar = shown.get_or_insert_with(|| {
            if is_open_ended { counter() } else { progress(0) }.with_finish(ProgressFinish::AndClear)
        });
        bar.set_length(total);
        bar.set_position(done);
        if bar.is_hidden() && done + total > 0 && last_line.elapsed() >= LINE_INTERVAL {
            last_line = Instant::now();
            let whole = (total > 0).then(|| format!(" of {}", size(total)));
            eprintln!("{label}: {}{}", size(done), whole.unwrap_or_default());
        }
    })
}
