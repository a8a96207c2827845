//! Tokio with the clock of a [`Pace`], as the runtime of the consensus library.

use std::{
    ops::{Add, AddAssign, Sub, SubAssign},
    sync::Arc,
    time::Duration,
};

use openraft::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::TokioRuntime;
use tokio::time::Instant;

use super::Pace;

tokio::task_local! {
    /// Set in the library's own tasks. Its handle is used from other tasks, whose timeouts are in real time.
    static PACE: Arc<Pace>;
}

/// Passes a task's pace on to the tasks that it spawns.
#[derive(Debug)]
pub(crate) struct PacedRuntime(TokioRuntime);

/// A time of the current task's pace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PacedInstant(pub(super) Instant);

impl Pace {
    /// Runs the library's start with this clock.
    pub(crate) fn scope<F: Future>(self: &Arc<Self>, start: F) -> impl Future<Output = F::Output> + use<F> {
        PACE.scope(self.clone(), start)
    }
}

fn stretched(duration: Duration) -> Duration {
    PACE.try_with(|pace| pace.stretched(duration)).unwrap_or(duration)
}

fn real(deadline: PacedInstant) -> Instant {
    Instant::now() + stretched(deadline - <PacedInstant as openraft::Instant>::now())
}

impl AsyncRuntime for PacedRuntime {
    type JoinError = tokio::task::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = tokio::task::JoinHandle<T>;
    type Sleep = tokio::time::Sleep;
    type Instant = PacedInstant;
    type TimeoutError = tokio::time::error::Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = tokio::time::Timeout<T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        match PACE.try_with(Arc::clone) {
            Ok(pace) => tokio::spawn(PACE.scope(pace, future)),
            Err(_) => tokio::spawn(future),
        }
    }

    /// In real time: the library sleeps to back off, and a server that returns should catch up soon.
    fn sleep(duration: Duration) -> Self::Sleep {
        tokio::time::sleep(duration)
    }

    fn sleep_until(deadline: PacedInstant) -> Self::Sleep {
        tokio::time::sleep_until(real(deadline))
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        tokio::time::timeout(stretched(duration), future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: PacedInstant,
        future: F,
    ) -> Self::Timeout<R, F> {
        tokio::time::timeout_at(real(deadline), future)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        error.is_panic()
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}

impl openraft::Instant for PacedInstant {
    fn now() -> Self {
        PACE.try_with(|pace| pace.now())
            .unwrap_or_else(|_| Self(Instant::now()))
    }

    fn checked_add(&self, duration: Duration) -> Option<Self> {
        self.0.checked_add(duration).map(Self)
    }

    fn checked_sub(&self, duration: Duration) -> Option<Self> {
        self.0.checked_sub(duration).map(Self)
    }
}

impl Add<Duration> for PacedInstant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0 + duration)
    }
}

impl AddAssign<Duration> for PacedInstant {
    fn add_assign(&mut self, duration: Duration) {
        self.0 += duration;
    }
}

impl Sub<Duration> for PacedInstant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0 - duration)
    }
}

impl SubAssign<Duration> for PacedInstant {
    fn sub_assign(&mut self, duration: Duration) {
        self.0 -= duration;
    }
}

/// Zero if the other one is later.
impl Sub for PacedInstant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.saturating_duration_since(earlier.0)
    }
}
