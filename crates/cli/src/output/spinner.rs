//! A sign of life during work of unknown length.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish};

const REDRAW: Duration = Duration::from_millis(100);

/// Shows a spinner until the work has ended; only on a terminal.
pub(crate) async fn waiting<T>(message: String, work: impl Future<Output = T>) -> T {
    let _spinner = start(message);
    work.await
}

/// Dropping the spinner clears it.
pub(super) fn start(message: String) -> ProgressBar {
    let spinner = ProgressBar::new_spinner()
        .with_message(message)
        .with_finish(ProgressFinish::AndClear);
    spinner.enable_steady_tick(REDRAW);
    spinner
}
