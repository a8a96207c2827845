//! Traffic counters of routes.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use http::StatusCode;
use skep_sys::Locked;

use super::Route;
use crate::report::{Notice, Traffic};

/// The shortest time between two events about the failures of a route: each is a write to the cluster.
const FAILURES_EVERY: Duration = Duration::from_secs(300);

/// The traffic of a route since the last report. Kept when the routing table changes.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    answers: [AtomicU64; 5],
    bytes: AtomicU64,
    micros: AtomicU64,
    failure: Mutex<Failure>,
}

#[derive(Debug, Default)]
struct Failure {
    /// The latest one since the last report.
    latest: Option<String>,
    reported_at: Option<Instant>,
}

impl Counters {
    /// Notes what a client has got instead of the answer of a service, and why.
    pub(crate) fn fail(&self, outcome: String) {
        self.failure.locked().latest = Some(outcome);
    }

    pub(crate) fn count(&self, status: StatusCode, bytes: u64, time: Duration) {
        let class = usize::from(status.as_u16() / 100).clamp(1, 5) - 1;
        self.answers[class].fetch_add(1, Relaxed);
        self.bytes.fetch_add(bytes, Relaxed);
        let micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        self.micros.fetch_add(micros, Relaxed);
    }
}

impl Route {
    /// The latest failure since the last call, unless one was reported a short while ago.
    pub(crate) fn take_failure(&self) -> Option<Notice> {
        let mut failure = self.counters.failure.locked();
        let is_due = failure
            .reported_at
            .is_none_or(|at| at.elapsed() >= FAILURES_EVERY);
        let latest = failure.latest.take().filter(|_| is_due)?;
        failure.reported_at = Some(Instant::now());
        let message = match self.kind {
            Some(_) => format!("a client got {latest}"),
            None => format!("a request for {}{} got {latest}", self.host, self.path),
        };
        Some(Notice::about(
            self.kind,
            &self.ingress,
            &self.ingress_uid,
            "RequestFailed",
            message,
        ))
    }

    /// The traffic since the last call; `None` without requests.
    pub(crate) fn take_traffic(&self) -> Option<Traffic> {
        let counters = &self.counters;
        let answers: [u64; 5] = std::array::from_fn(|class| counters.answers[class].swap(0, Relaxed));
        answers.iter().any(|count| *count > 0).then(|| Traffic {
            namespace: self.ingress.namespace.clone(),
            ingress: self.ingress.name.clone(),
            host: self.host.to_string(),
            path: self.path.to_string(),
            answers,
            bytes: counters.bytes.swap(0, Relaxed),
            micros: counters.micros.swap(0, Relaxed),
        })
    }
}
