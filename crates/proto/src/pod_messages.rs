//! The parts of container statuses and events that the agent writes and `describe` reads, in the kubelet's words.

use std::{fmt::Display, time::Duration};

use skep_api::duration;

const PULL_FAILED: &str = "Failed to pull image";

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

/// The message of the event about a failed image pull.
pub fn pull_failed(image: &str, cause: &impl Display) -> String {
    format!("{PULL_FAILED} \"{image}\": {cause}")
}

/// Whether a message is one of [`pull_failed`].
pub fn is_pull_failed(message: &str) -> bool {
    message.starts_with(PULL_FAILED)
}

/// The message of `ImagePullBackOff`.
pub fn pull_back_off(image: &str, cause: &str) -> String {
    format!("Back-off pulling image \"{image}\": {cause}")
}

/// The cause in a message of [`pull_back_off`] or [`pull_failed`].
pub fn parse_pull_cause(message: &str) -> Option<&str> {
    message.split_once(": ").map(|(_, cause)| cause)
}

/// The message of the event `Unhealthy`: `Readiness probe failed: timeout`.
pub fn unhealthy(probe: &str, outcome: &str, cause: &impl Display) -> String {
    format!("{probe} probe {outcome}: {cause}")
}

/// Whether a message of [`unhealthy`] is about this probe, such as `Readiness`.
pub fn is_about_probe(message: &str, probe: &str) -> bool {
    message.starts_with(probe)
}
