//! The server's wall clock, and its substitute on a machine whose clock is unset.
//!
//! A board without a clock battery starts in 1970. Certificates and tokens issued by that clock would be expired for everybody
//! else, and a revocation would precede the certificates that it is meant to cover. So the server records the time on disk, and
//! counts on from that record, or from the time of the other servers, until the machine's clock is set.

mod steps;

use std::{
    fs, io,
    path::Path,
    sync::{LazyLock, Mutex},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use skep_api::Time;
use skep_sys::{
    Locked,
    file::{self, Durability, Mode},
};
use tokio::time::{Instant, sleep};

pub(crate) use self::steps::{StepDetector, until};
use crate::blocking::long;

/// 2026-01-01, before the first release: a clock that says less is unset.
const EARLIEST_SECS: i64 = 1_767_225_600;

/// The record in the server's directory: a time that the server has not passed.
const FILE: &str = "clock";
const RECORD_EVERY: Duration = Duration::from_secs(1800);

/// A time, and the instant from which it counts on.
static SUBSTITUTE: LazyLock<Mutex<(Time, Instant)>> =
    LazyLock::new(|| Mutex::new((Time::from_secs(EARLIEST_SECS), Instant::now())));

pub(crate) fn now() -> Time {
    machine_time().unwrap_or_else(|| {
        let (time, since) = *SUBSTITUTE.locked();
        time.plus(since.elapsed())
    })
}

/// `None` if the clock is unset.
pub(crate) fn machine_time() -> Option<Time> {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
    let time = Time::from_millis(i64::try_from(since.as_millis()).unwrap_or(i64::MAX));
    (time >= Time::from_secs(EARLIEST_SECS)).then_some(time)
}

/// Moves the substitute forward, never back.
pub(crate) fn advance_to(time: Time) {
    if time > now() {
        *SUBSTITUTE.locked() = (time, Instant::now());
    }
}

/// Continues from the record in `directory` if the clock is unset; to be called before anything reads the time.
pub(crate) fn resume(directory: &Path) {
    if machine_time().is_some() {
        return;
    }
    let recorded = fs::read_to_string(directory.join(FILE)).unwrap_or_default();
    if let Ok(time) = recorded.trim().parse() {
        advance_to(time);
    }
    tracing::warn!(
        from = %now().whole_secs(),
        "this machine's clock is unset: the server counts on from the last time that it knew; set the clock"
    );
}

/// Records the time in `directory` from time to time, until dropped.
pub(crate) async fn keep_record(directory: &Path) {
    if machine_time().is_none() {
        // A server that restarts in a loop would gain an interval with every start.
        sleep(RECORD_EVERY).await;
    }
    loop {
        if let Err(error) = long(|| record(directory, now().plus(RECORD_EVERY).whole_secs())) {
            tracing::warn!(%error, "cannot record the time");
        }
        sleep(RECORD_EVERY).await;
    }
}

fn record(directory: &Path, time: Time) -> io::Result<()> {
    file::replace(
        &directory.join(FILE),
        format!("{time}\n"),
        Mode::Umask,
        Durability::Synced,
    )
}
