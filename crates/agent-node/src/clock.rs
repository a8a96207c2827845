//! The agent's clocks: wall clock and monotonic time.

use std::{
    sync::LazyLock,
    time::{Duration, Instant, SystemTime},
};

use skep_api::Time;

/// The wall clock, to the millisecond.
pub fn now() -> Time {
    let since_epoch = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    Time::from_millis(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
}

/// A monotonic clock, for measurements within the agent; not to be shown to people.
pub fn steady() -> Time {
    static BEGIN: LazyLock<(Time, Instant)> = LazyLock::new(|| (now(), Instant::now()));
    BEGIN.0.plus(BEGIN.1.elapsed())
}

/// Converts a time of the wall clock to the monotonic clock.
pub fn steady_at(shown: Time) -> Time {
    let age = now().since(shown);
    let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
    Time::from_millis(steady().as_millis().saturating_sub(age))
}

/// A user's number of seconds, at most 68 years: adding that to a clock overflows neither here nor in the engine.
pub fn seconds(count: i64) -> Duration {
    Duration::from_secs(count.clamp(0, i32::MAX.into()).unsigned_abs())
}

/// Sleeps until a time of the monotonic clock; for ever if `None`.
pub async fn sleep_until(time: Option<Time>) {
    match time {
        Some(time) => tokio::time::sleep(time.since(steady())).await,
        None => std::future::pending().await,
    }
}
