//! [`Observed`]: what the judging server knows beside the state.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use skep_api::{ObjectKey, Time};
use skep_observe_metrics::summary::Space;
use skep_proto::Evidence;

use crate::Finding;

/// Machines send evidence every 10 s. Older evidence than this says nothing.
pub const EVIDENCE_AGE_MAX: Duration = Duration::from_secs(30);

/// What the judging server knows beside the state.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// The name of the judging server.
    pub server: String,
    /// True if a linearizable read has just succeeded.
    pub has_quorum: bool,
    /// All members, the judging one included.
    pub servers: Vec<Server>,
    /// False for a server that no other can join, whose name means nothing.
    pub is_joinable: bool,
    /// The latest evidence of each node's agent.
    pub nodes: BTreeMap<String, Sighting>,
    /// The nodes that have had no session since the state was restored or recovered.
    pub absent_since_restore: BTreeSet<String>,
    /// The disks of the nodes that have a fresh report of their usage.
    pub node_disks: BTreeMap<String, Option<Space>>,
    /// The volumes of the claims that nodes measure.
    pub claims: BTreeMap<ObjectKey, Space>,
    /// The end of each machine's certificate, by a subject such as `node n1`.
    pub certificates: Vec<(String, Time)>,
    /// The findings that need a parser of certificates, or the files of a channel.
    pub parsed: Vec<Finding>,
}

/// A member of the cluster.
#[derive(Clone, Debug, Default)]
pub struct Server {
    /// Its name.
    pub name: String,
    /// False for a learner.
    pub votes: bool,
    /// True if the leader reaches it; without a quorum, only for the judging server.
    pub is_reached: bool,
    /// How long it has lacked committed entries without progress.
    pub stalled: Option<Duration>,
    /// Its latest evidence, or only its clock if it has answered nothing else.
    pub sighting: Option<Sighting>,
}

/// A machine's latest evidence.
#[derive(Clone, Debug, Default)]
pub struct Sighting {
    /// By the judging server's monotonic clock.
    pub age: Duration,
    /// How far the machine's clock was ahead of the judging server's; `None` if it has not said.
    pub clock_ahead_millis: Option<i64>,
    /// Empty from a machine of 1.0.0.
    pub evidence: Arc<Evidence>,
    /// Of a server that now tells only its time: the age of the last evidence that it has sent, if it ever has.
    pub evidence_age: Option<Duration>,
}

impl Sighting {
    /// True if the machine has been heard recently enough to be believed.
    pub fn is_fresh(&self) -> bool {
        self.age <= EVIDENCE_AGE_MAX
    }
}

impl Server {
    /// Set if it has lately been seen to run.
    pub(crate) fn fresh(&self) -> Option<&Sighting> {
        self.sighting.as_ref().filter(|sighting| sighting.is_fresh())
    }
}
