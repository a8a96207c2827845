//! [`Summary`]: a cluster at a glance, as `skep status` shows it.

mod count;
mod disks;
mod engines;
mod foreign_backup;
mod plural;
mod security;
mod text;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_api::Time;

pub use self::{
    count::{awake_nodes, is_failing, is_suspended},
    disks::Space,
    engines::EngineGroup,
    foreign_backup::ForeignBackup,
    security::Security,
};

/// Numbers of objects by group.
pub type Counts = BTreeMap<String, u64>;

/// A cluster at a glance. `Display` gives the text for people.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Summary {
    /// By pool; the empty name counts the nodes without one.
    pub nodes: Counts,
    /// Without the nodes that are powered off on purpose.
    pub node_health: Health,
    /// The nodes that report how they start containers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub engines: Vec<EngineGroup>,
    /// By phase; pods that wait for the end of a shutdown count as `NodeShutdown` instead, and running ones of silent nodes as
    /// `Unknown`.
    pub pods: Counts,
    /// Running pods that are not ready.
    pub pods_not_ready: u64,
    /// Pods without a node, by the name of their scheduler if that is not skep's.
    #[serde(default, skip_serializing_if = "Counts::is_empty")]
    pub pods_of_other_schedulers: Counts,
    /// By the label `environment` or `env`; the empty name counts the others.
    pub namespaces: Counts,
    /// Nodes with a recent reading.
    pub nodes_measured: u64,
    /// Of the cluster's CPU.
    pub cpu: Utilization,
    /// Of the cluster's memory.
    pub memory: Utilization,
    /// Healthy with all replicas available, unless the rollout has failed.
    pub deployments: Health,
    /// Healthy with all replicas available.
    pub stateful_sets: Health,
    /// Healthy with all pods available.
    pub daemon_sets: Health,
    /// Healthy with two current copies; named after their claims.
    pub replicated_volumes: Health,
    /// Failing while `skep volume move` has not ended.
    pub claims: Health,
    /// The volumes of claims that have only one current copy, by its node. The paths of a stack count as one.
    #[serde(skip_serializing_if = "Counts::is_empty")]
    pub sole_copies: Counts,
    /// One for each BackupSchedule.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub backups: Vec<Backups>,
    /// By type.
    pub services: Counts,
    /// Healthy with TLS for all hosts.
    pub ingresses: Health,
    /// NetworkPolicies.
    pub policies: Policies,
    /// `None` from a server of an earlier release.
    pub security: Option<Security>,
    /// Objects that reach beyond their namespace without a grant, or that are not served for security. Set by the server.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub security_warnings: Vec<String>,
    /// `None` if no node has a price.
    pub cost: Option<Cost>,
    /// Set by the server.
    pub store: Option<StoreHealth>,
    /// Controllers that are off or slow, and the objects that they have set aside; set by the server.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub incidents: Vec<String>,
    /// The certificate that expires first.
    pub next_expiry: Option<Expiry>,
}

/// Counts the unhealthy objects of a kind, with a few of their names.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Health {
    /// All objects.
    pub total: u64,
    /// The objects that need attention.
    pub failing: u64,
    /// The names of the first few of them.
    pub examples: Vec<String>,
}

/// The state of a BackupSchedule.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Backups {
    /// The schedule's name.
    pub schedule: String,
    /// The age of its latest backup that has everything; `None` if it has none.
    pub age_seconds: Option<u64>,
    /// Why its latest attempt has failed; empty if it has not.
    pub error: String,
    /// True if it makes backups only on request.
    pub suspended: bool,
    /// True after a failed check of its repository: any backup may be affected.
    pub damaged: bool,
    /// The data that its last good backup was not to save, each with the reason.
    pub left_out: Vec<String>,
    /// The data that its last good backup no longer covers.
    pub dropped: Vec<String>,
}

/// Shares of a resource, in percent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Utilization {
    /// Of the capacity of the measured nodes.
    pub used: Option<f64>,
    /// Of what is allocatable.
    pub requested: Option<f64>,
}

/// The extent of NetworkPolicies.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Policies {
    /// All policies.
    pub total: u64,
    /// Namespaces in which a policy isolates all pods for ingress, and none opens them all to everybody.
    pub default_deny_namespaces: u64,
    /// Ingress and egress rules.
    pub allow_rules: u64,
    /// Nodes with `--pod-network engine`, which enforce no policy.
    #[serde(default)]
    pub unenforcing_nodes: u64,
}

/// The cost of the present nodes for a month of 730 hours, in the currency of the pools' prices.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cost {
    /// Of the nodes that have a price and are not powered off.
    pub monthly: f64,
    /// Compared with on-demand prices.
    pub spot_savings: f64,
    /// Nodes that are not included for lack of a price.
    pub unpriced_nodes: u64,
}

/// The state of the replicated store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StoreHealth {
    /// Healthy if the leader reaches them.
    pub servers: Health,
    /// The same for those that vote; none without a quorum.
    #[serde(default)]
    pub voters: Health,
    /// The duration of a linearizable read; `None` without a quorum.
    pub read_millis: Option<f64>,
}

/// When a certificate expires.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Expiry {
    /// Such as `node n1` or `certificate shop/web`.
    pub subject: String,
    /// Negative once it has expired.
    pub seconds_left: i64,
}

impl StoreHealth {
    /// How many more voters may fail; `None` if they are not known.
    fn spare(&self) -> Option<u64> {
        Some((self.voters.total.checked_sub(1)? / 2).saturating_sub(self.voters.failing))
    }
}

impl Summary {
    /// Takes a further certificate into account.
    pub fn note_expiry(&mut self, subject: String, not_after: Time, now: Time) {
        let seconds_left = (not_after.as_millis() - now.as_millis()) / 1000;
        if self
            .next_expiry
            .as_ref()
            .is_none_or(|next| seconds_left < next.seconds_left)
        {
            self.next_expiry = Some(Expiry {
                subject,
                seconds_left,
            });
        }
    }
}

/// From names, and whether each is healthy.
impl<N: ToString> FromIterator<(N, bool)> for Health {
    fn from_iter<I: IntoIterator<Item = (N, bool)>>(objects: I) -> Self {
        const EXAMPLES_MAX: usize = 3;
        let mut health = Self::default();
        for (name, is_healthy) in objects {
            health.total += 1;
            health.failing += u64::from(!is_healthy);
            if !is_healthy && health.examples.len() < EXAMPLES_MAX {
                health.examples.push(name.to_string());
            }
        }
        health
    }
}
