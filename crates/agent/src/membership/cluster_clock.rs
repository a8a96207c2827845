//! The servers' time. A machine without a clock battery starts in 1970, or on the day it was switched off: by its own clock it
//! would never renew a certificate that the servers refuse as expired.

use std::time::Duration;

use rand::RngExt;
use skep_agent_node::{Outbox, clock};
use skep_api::Time;
use skep_proto::EventReport;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep, timeout},
};

use super::Membership;

/// Interval between requests for the time while the node has a session.
const QUERY_EVERY: Duration = Duration::from_secs(6 * 3600);

/// Seconds before a request. All nodes of a lost server fail at once, and their new sessions come first.
const SPREAD: std::ops::Range<f64> = 3.0..15.0;

/// Interval between checks of the machine's clock: it may be adjusted, and machines may suspend.
const CHECK_EVERY: Duration = Duration::from_secs(600);

/// A larger difference from the servers' time is reported.
const SKEW_MAX: Duration = Duration::from_secs(300);

/// The machine's clock, or the servers' if that is ahead.
#[derive(Default)]
pub(super) struct ClusterClock {
    /// The latest time that a server stated, and when it arrived.
    stated: watch::Sender<Option<(Time, Instant)>>,
    session_failed: Notify,
}

impl ClusterClock {
    pub(super) fn now(&self) -> Time {
        let own = clock::now();
        let stated = *self.stated.borrow();
        stated.map_or(own, |(time, at)| own.max(time.plus(at.elapsed())))
    }

    pub(super) fn set(&self, time: Time) {
        self.stated.send_replace(Some((time, Instant::now())));
    }

    pub(super) async fn sleep_until(&self, at: Time) {
        let mut stated = self.stated.subscribe();
        while self.now() < at {
            let left = at.since(self.now());
            _ = timeout(left.min(CHECK_EVERY), stated.changed()).await;
        }
    }
}

impl Membership {
    /// Has the time checked soon: the certificate may have expired unnoticed.
    pub(crate) fn session_failed(&self) {
        self.clock.session_failed.notify_one();
    }

    /// Follows the servers' time, and reports a machine whose clock differs; runs for ever.
    pub(crate) async fn follow_clock(&self, outbox: &Outbox) {
        loop {
            let delay = Duration::from_secs_f64(rand::rng().random_range(SPREAD));
            sleep(delay).await;
            if let Ok(time) = skep_pki::server_time(&self.wire, &self.servers.all(), &self.tls).await {
                self.clock.set(time);
                self.report_skew(outbox, time);
            }
            _ = timeout(QUERY_EVERY, self.clock.session_failed.notified()).await;
        }
    }

    fn report_skew(&self, outbox: &Outbox, servers: Time) {
        let own = clock::now();
        if own.since(servers).max(servers.since(own)) <= SKEW_MAX {
            return;
        }
        let message = format!(
            "the node's clock says {}, the server's {}: set the wrong one, as pods use the node's",
            own.whole_secs(),
            servers.whole_secs()
        );
        tracing::warn!("{message}");
        outbox.event(EventReport {
            kind: "Node".to_owned(),
            name: self.node_name.clone(),
            warning: true,
            reason: "ClockSkew".to_owned(),
            message,
            time_millis: servers.as_millis(),
            ..EventReport::default()
        });
    }
}
