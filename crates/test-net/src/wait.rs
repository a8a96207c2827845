//! Waits for conditions.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// Timeout for all waits in real time, also on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until a condition holds; panics with its name after the timeout.
pub async fn wait_until(timeout: Duration, what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + timeout;
    while !holds().await {
        assert!(Instant::now() < deadline, "it never came to this: {what}");
        sleep(Duration::from_millis(5)).await;
    }
}
