//! The progress of transfers.

use indicatif::{ProgressBar, ProgressStyle};

/// A progress bar, drawn only on a terminal.
pub(crate) fn progress(bytes: u64) -> ProgressBar {
    let style =
        ProgressStyle::with_template("{wide_bar} {bytes} of {total_bytes}, {bytes_per_sec}, {eta} left");
    ProgressBar::new(bytes).with_style(style.expect("the template is valid"))
}
