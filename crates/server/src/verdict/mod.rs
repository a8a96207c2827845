//! The verdict on the cluster: gathers evidence, judges with `skep_observe_verdict`, and tells the receivers.
//!
//! Nothing here writes to the log, so all of it works without a quorum and with a full disk.

mod channels;
mod deliver;
mod notifier;
mod observe;
mod own_certificates;
mod record;
mod testify;

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use skep_api::{Kind, Time};
use skep_observe_metrics::{Summary, summary::StoreHealth};
use skep_observe_verdict::{Attention, Code, Finding, History, Status, findings};
use skep_state::State;
use skep_sys::Locked;
use tokio::time::Instant;

use self::observe::{RollCall, observe};
pub(crate) use self::{
    channels::watch_channels,
    notifier::{notify, send_test},
    record::Record,
    testify::testify,
};
use crate::{blocking::long, clock::now, replica::Replica, streams::Streams, usage::Usage};

/// The kinds whose names a summary may show.
pub(crate) const SUMMARIZED: [Kind; 6] = [
    Kind::Node,
    Kind::Pod,
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::DaemonSet,
    Kind::Ingress,
];

/// Judges the cluster for `skep status`, the dashboard, metrics and notifications.
pub(crate) struct Judge {
    replica: Arc<Replica>,
    usage: Arc<Usage>,
    streams: Arc<Streams>,
    history: Mutex<History>,
    /// About the sites of the channels that this server watches.
    of_channels: Mutex<Vec<Finding>>,
    record: Record,
    started: Instant,
}

/// One verdict, with the inputs that summaries show as well.
pub(crate) struct Verdict {
    pub state: Arc<State>,
    pub now: Time,
    /// Also the silenced ones.
    pub findings: Vec<Finding>,
    pub store: StoreHealth,
    /// The end of each certificate that is not a Certificate's, by its subject.
    expiries: Vec<(String, Time)>,
}

impl Judge {
    pub(crate) fn new(usage: &Arc<Usage>, streams: &Arc<Streams>, record: Record) -> Self {
        Self {
            replica: usage.replica.clone(),
            usage: usage.clone(),
            streams: streams.clone(),
            history: Mutex::default(),
            of_channels: Mutex::default(),
            record,
            started: Instant::now(),
        }
    }

    /// Takes at most 3 s longer without a quorum.
    pub(crate) async fn verdict(&self) -> Verdict {
        let roll_call = RollCall::take(&self.replica).await;
        let store = roll_call.health();
        let state = self.replica.view();
        let now = now();
        long(|| {
            let mut observed = observe(&self.usage, &state, roll_call, now);
            let (parsed, own_expiries) = own_certificates::check(&state, now);
            observed.parsed = parsed;
            observed.parsed.extend(self.of_channels.locked().iter().cloned());
            let mut findings = match &self.replica.copy {
                // Only the site has had the evidence.
                Some(copy) => copy.findings(now),
                None => findings(&state, &observed, now),
            };
            self.history
                .locked()
                .record(&mut findings, self.started.elapsed(), now);
            Verdict {
                state,
                now,
                findings,
                store,
                expiries: [observed.certificates, own_expiries].concat(),
            }
        })
    }

    /// The answer to `skep status`.
    pub(crate) fn status(&self, verdict: &Verdict) -> Status {
        long(|| {
            let Verdict { state, now, .. } = verdict;
            let mut summary = Summary::of(state, &self.usage.window(), *now);
            verdict.complete(&mut summary);
            for node in verdict.silent_nodes() {
                summary.note_silence(state, node);
            }
            summary.security_warnings = skep_controllers::status_warnings(state);
            let incidents = skep_controllers::incidents::current(state, *now);
            summary.incidents = incidents.iter().map(ToString::to_string).collect();
            Status {
                attention: Some(Attention::of(verdict.findings.iter().cloned(), *now)),
                summary,
            }
        })
    }
}

impl Verdict {
    /// Adds the health of the store, and the certificates that only a server knows.
    pub(crate) fn complete(&self, summary: &mut Summary) {
        summary.store = Some(self.store.clone());
        for (subject, not_after) in &self.expiries {
            summary.note_expiry(subject.clone(), *not_after, self.now);
        }
    }

    fn silent_nodes(&self) -> BTreeSet<&str> {
        let findings = self.findings.iter();
        let silent = findings.filter(|finding| finding.code == Code::NodeSilent.name());
        silent
            .filter_map(|finding| finding.subject.strip_prefix("node/"))
            .collect()
    }

    /// The findings that are not silenced.
    pub(crate) fn open(&self) -> impl Iterator<Item = &Finding> {
        self.findings
            .iter()
            .filter(|finding| finding.silenced_until.is_none())
    }
}
