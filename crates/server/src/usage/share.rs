//! Passes usage reports and evidence on to the other servers. Best effort: the next report replaces a lost one.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use prost::Message;
use skep_grpc::peer_client::PeerClient;
use skep_proto::{NodeReport, SharedEvidence, SharedUsage, UsageReport};
use skep_sys::Locked;
use tokio::{
    sync::Notify,
    task::JoinSet,
    time::{sleep, timeout},
};
use tonic::transport::Channel;

use crate::{clock::now, membership::Membership, usage::Usage};

/// The least time between batches.
const PAUSE: Duration = Duration::from_millis(500);

/// Also bounds the batches in flight to a server that does not answer.
const TIMEOUT: Duration = Duration::from_secs(3);

const MESSAGE_BYTES: usize = 512 << 10;

/// The latest unshared report and evidence of each machine.
#[derive(Default)]
pub(super) struct Queue {
    reports: Mutex<BTreeMap<String, UsageReport>>,
    evidence: Mutex<BTreeMap<(bool, String), SharedEvidence>>,
    filled: Notify,
}

impl Queue {
    pub(super) fn push(&self, node: &str, report: UsageReport) {
        self.reports.locked().insert(node.to_owned(), report);
        self.filled.notify_one();
    }

    pub(super) fn push_evidence(&self, shared: SharedEvidence, urgent: bool) {
        self.evidence
            .locked()
            .insert((shared.is_server, shared.name.clone()), shared);
        if urgent {
            self.filled.notify_one();
        }
    }

    /// Evidence comes first: on a slow link, the later messages time out.
    fn take(&self) -> Vec<SharedUsage> {
        let mut batches = Batches::default();
        for shared in std::mem::take(&mut *self.evidence.locked()).into_values().rev() {
            batches.with_room(shared.encoded_len()).evidence.push(shared);
        }
        for (node, report) in std::mem::take(&mut *self.reports.locked()) {
            let report = NodeReport {
                node,
                report: Some(report),
            };
            batches.with_room(report.encoded_len()).reports.push(report);
        }
        batches.messages
    }
}

#[derive(Default)]
struct Batches {
    messages: Vec<SharedUsage>,
    /// Of the last one.
    bytes: usize,
}

impl Batches {
    fn with_room(&mut self, bytes: usize) -> &mut SharedUsage {
        self.bytes += bytes;
        if self.messages.is_empty() || self.bytes > MESSAGE_BYTES {
            self.messages.push(SharedUsage::default());
            self.bytes = bytes;
        }
        self.messages.last_mut().expect("there is one")
    }
}

/// Shares the reports of this server's agents until it ends.
pub(crate) async fn share_usage(usage: Arc<Usage>) {
    let queue = &usage.unshared;
    let mut calls = JoinSet::new();
    let share = async {
        loop {
            queue.filled.notified().await;
            while calls.try_join_next().is_some() {}
            let messages = queue.take();
            for channel in others(&usage.membership) {
                calls.spawn(timeout(TIMEOUT, send(channel, messages.clone())));
            }
            sleep(PAUSE).await;
        }
    };
    usage.replica.shutdown.run_until_cancelled(share).await;
}

/// Takes the reports of another server's agents.
pub(crate) fn take_shared(usage: &Usage, shared: SharedUsage) {
    for evidence in shared.evidence {
        usage.sightings.record(evidence, now());
    }
    for NodeReport { node, report } in shared.reports {
        super::record(usage, &node, report.unwrap_or_default());
    }
}

fn others(membership: &Membership) -> Vec<Channel> {
    let members = membership.replica.store.peers().borrow().clone();
    let others = members
        .iter()
        .filter(|member| member.id != membership.replica.store.server_id());
    others
        .filter_map(|member| membership.peers.as_ref()?.calls(&member.address).ok())
        .collect()
}

async fn send(channel: Channel, messages: Vec<SharedUsage>) {
    let mut peer = PeerClient::new(channel);
    for message in messages {
        if let Err(status) = peer.share_usage(message).await {
            tracing::debug!(why = status.message(), "cannot share usage with another server");
        }
    }
}
