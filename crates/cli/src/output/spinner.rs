//! A sign of life during work of unknown length.

use std::time::Duration;

use indicatif::ProgressBar;

const REDRAW: Duration = Duration::from_millis(100);

/// Shows a spinner until the work has ended; only on a terminal.
pub(crate) async fn waiting<T>(message: String, work: impl Future<Output = T>) -> T {
    let spinner = ProgressBar::new_spinner().with_message(message);
    spinner.enable_steady_tick(REDRAW);
    let outcome = work.await;
    spinner.finish_and_clear();
    outcome
}
