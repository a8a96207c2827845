//! Adapts Raft's timeouts to slow disks and links.
//!
//! The consensus library fixes its timeouts when it starts. So it gets a clock of its own, which runs slower while flushes or
//! answers take longer than a heartbeat interval. Safety does not depend on that clock: reads are confirmed by a quorum.

mod heartbeats;
mod runtime;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_sys::Locked;
use tokio::{sync::watch, time::Instant};

pub(crate) use self::{
    heartbeats::keep_heartbeats,
    runtime::{PacedInstant, PacedRuntime},
};

/// The longest effective heartbeat interval. With more, agents would give up on their servers during an election.
const INTERVAL_MAX: Duration = Duration::from_secs(1);

/// How long a measurement counts if no newer one replaces it.
const MEASUREMENT_LIFETIME: Duration = Duration::from_secs(60);

/// The stretch, in percent, of a clock that runs in real time.
const REAL_TIME: u32 = 100;

/// An operation whose latency is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Delay {
    /// A flush of appended entries.
    Flush,
    /// A heartbeat to the server with this number, until its answer.
    Heartbeat(u64),
    /// A flush of this server's vote.
    OwnVote,
    /// A request for the vote of the server with this number, until its answer.
    Vote(u64),
}

/// The clock of the consensus library.
#[derive(Debug)]
pub(crate) struct Pace {
    heartbeat: Duration,
    clock: Mutex<Clock>,
    is_stretched: watch::Sender<bool>,
}

#[derive(Debug)]
struct Clock {
    /// The real time and this clock's time when the stretch last changed.
    since: (Instant, Instant),
    /// Real time in percent of this clock's.
    stretch: u32,
    measured: BTreeMap<Delay, Measurement>,
}

#[derive(Debug)]
struct Measurement {
    at: Instant,
    latest: Duration,
    /// The duration that counts.
    sustained: Duration,
}

impl Pace {
    pub(crate) fn new(heartbeat: Duration) -> Arc<Self> {
        let now = Instant::now();
        Arc::new(Self {
            heartbeat,
            clock: Mutex::new(Clock {
                since: (now, now),
                stretch: REAL_TIME,
                measured: BTreeMap::new(),
            }),
            is_stretched: watch::Sender::new(false),
        })
    }

    /// Takes in a measurement. Frequent operations count once two in a row were slow, so that a single stall changes nothing.
    pub(crate) fn observe(&self, delay: Delay, took: Duration) {
        let mut clock = self.clock.locked();
        let sustained = match delay {
            Delay::OwnVote | Delay::Vote(_) => took,
            Delay::Flush | Delay::Heartbeat(_) => {
                let before = clock.measured.get(&delay);
                before.map_or(Duration::ZERO, |before| before.latest.min(took))
            }
        };
        let measurement = Measurement {
            at: Instant::now(),
            latest: took,
            sustained,
        };
        clock.measured.insert(delay, measurement);
        self.adjust(&mut clock);
    }

    /// The real time since an instant of this clock, at the present stretch.
    pub(crate) fn since(&self, earlier: PacedInstant) -> Duration {
        self.stretched(self.now() - earlier)
    }

    fn now(&self) -> PacedInstant {
        PacedInstant(self.clock.locked().at(Instant::now()))
    }

    /// The real time that passes while this clock advances by a duration.
    fn stretched(&self, duration: Duration) -> Duration {
        duration.saturating_mul(self.clock.locked().stretch) / REAL_TIME
    }

    fn adjust(&self, clock: &mut Clock) {
        let now = Instant::now();
        clock
            .measured
            .retain(|_, one| now - one.at < MEASUREMENT_LIFETIME);
        let slowest = clock.measured.values().map(|one| one.sustained).max();
        // A heartbeat has to be answered within its interval: a quarter is the margin.
        let interval = (slowest.unwrap_or_default() * 5 / 4).min(INTERVAL_MAX);
        let percent = interval.as_micros() * u128::from(REAL_TIME) / self.heartbeat.as_micros().max(1);
        let stretch = u32::try_from(percent).unwrap_or(u32::MAX).max(REAL_TIME);
        if stretch != clock.stretch {
            (clock.since, clock.stretch) = ((now, clock.at(now)), stretch);
            let is_stretched = stretch > REAL_TIME;
            self.is_stretched
                .send_if_modified(|was| std::mem::replace(was, is_stretched) != is_stretched);
        }
    }
}

impl Clock {
    fn at(&self, now: Instant) -> Instant {
        let (real, own) = self.since;
        own + (now - real) * REAL_TIME / self.stretch
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const HEARTBEAT: Duration = Duration::from_millis(100);
    const SLOW: Duration = Duration::from_millis(400);

    fn interval(pace: &Pace) -> u128 {
        pace.stretched(HEARTBEAT).as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn only_sustained_delays_stretch_the_timeouts() {
        let pace = Pace::new(HEARTBEAT);
        pace.observe(Delay::Flush, SLOW);
        assert_eq!(interval(&pace), 100);
        pace.observe(Delay::Flush, SLOW);
        assert_eq!(interval(&pace), 500);
        pace.observe(Delay::Flush, Duration::from_millis(2));
        assert_eq!(interval(&pace), 100);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_vote_counts_at_once_within_bounds_and_for_a_minute() {
        let pace = Pace::new(HEARTBEAT);
        pace.observe(Delay::Vote(2), Duration::from_secs(3));
        assert_eq!(interval(&pace), 1000);
        advance(MEASUREMENT_LIFETIME).await;
        pace.observe(Delay::Flush, Duration::ZERO);
        assert_eq!(interval(&pace), 100);
    }

    #[tokio::test(start_paused = true)]
    async fn the_clock_changes_its_speed_without_jumping() {
        let pace = Pace::new(HEARTBEAT);
        let start = pace.now();
        advance(Duration::from_secs(1)).await;
        pace.observe(Delay::OwnVote, SLOW);
        advance(Duration::from_secs(5)).await;
        pace.observe(Delay::OwnVote, Duration::ZERO);
        advance(Duration::from_secs(1)).await;
        assert_eq!(pace.now() - start, Duration::from_secs(3));
    }
}
