//! The progress of transfers.

use indicatif::{ProgressBar, ProgressStyle};

/// A progress bar, drawn only on a terminal.
pub(crate) fn progress(bytes: u64) -> ProgressBar {
    let style =
        ProgressStyle::with_template("{wide_bar} {bytes} of {total_bytes}, {bytes_per_sec}, {eta} left");
    ProgressBar::new(bytes).with_style(style.expect("the template is valid"))
}

/// The same for a transfer whose size is not known.
pub(crate) fn counter() -> ProgressBar {
    let style = ProgressStyle::with_template("{elapsed}: {bytes} received, {bytes_per_sec}");
    let bar = ProgressBar::no_length().with_style(style.expect("the template is valid"));
    bar.enable_steady_tick(std::time::Duration::from_secs(1));
    bar
}
