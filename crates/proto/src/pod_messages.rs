//! The parts of container statuses and events that the agent writes and `describe` reads, in the kubelet's words.

use std::time::Duration;

use skep_api::duration;

/// The start of the event about a failed image pull.
pub const PULL_FAILED: &str = "Failed to pull image";

const BACK_OFF: &str = "back-off ";

/// The start of the message of `CrashLoopBackOff`: `back-off 10s`, `back-off 5m0s`.
pub fn back_off(delay: Duration) -> String {
    match (delay.as_secs() / 60, delay.as_secs() % 60) {
        (0, seconds) => format!("{BACK_OFF}{seconds}s"),
        (minutes, seconds) => format!("{BACK_OFF}{minutes}m{seconds}s"),
    }
}

/// The delay in a message that starts with [`back_off`].
pub fn parse_back_off(message: &str) -> Option<Duration> {
    duration::parse(message.strip_prefix(BACK_OFF)?.split_whitespace().next()?).ok()
}
