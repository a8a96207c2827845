//! Waits for conditions.

use std::time::{Duration, Instant};

pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(50);
pub(crate) const PAUSE_MAX: Duration = Duration::from_millis(500);

/// Polls until `probe` returns a value. The pause grows from 50 to 500 ms, as most polls start a process.
/// To wait for an object, use the cluster's `watch` instead.
///
/// # Panics
/// If it does not within `limit`; `what` names the condition.
pub fn eventually<T>(what: &str, limit: Duration, probe: impl FnMut() -> Option<T>) -> T {
    poll(what, limit, PAUSE_MAX, probe)
}

/// As [`eventually`], with a constant pause of 50 ms: for measuring a latency, or catching a short-lived state.
pub fn as_soon_as<T>(what: &str, limit: Duration, probe: impl FnMut() -> Option<T>) -> T {
    poll(what, limit, PAUSE_MIN, probe)
}

#[expect(clippy::disallowed_methods, reason = "the pause between two polls")]
fn poll<T>(what: &str, limit: Duration, pause_max: Duration, mut probe: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    let mut pause = PAUSE_MIN;
    loop {
        if let Some(answer) = probe() {
            return answer;
        }
        crate::interrupt::check();
        assert!(start.elapsed() < limit, "not within {limit:?}: {what}");
        std::thread::sleep(pause);
        pause = pause_max.min(pause * 3 / 2);
    }
}
