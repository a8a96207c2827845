//! Configuration of node-pressure eviction.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{Quantity, ResourceList};

use super::{Amount, Signal};

/// Configuration of node-pressure eviction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EvictionConfig {
    /// Hard thresholds: a pod is evicted at once.
    pub hard: BTreeMap<Signal, Amount>,
    /// Soft thresholds: a pod is evicted after a grace period, and has time to terminate.
    pub soft: BTreeMap<Signal, SoftThreshold>,
    /// The longest termination grace period for evictions by a soft threshold.
    pub pod_grace_max: Duration,
    /// How long a pressure condition lasts at least.
    pub transition: Duration,
    /// Interval between measurements.
    pub every: Duration,
}

/// A soft threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SoftThreshold {
    /// The required available amount.
    pub amount: Amount,
    /// How long less may be available before pods are evicted.
    pub grace: Duration,
}

impl Default for EvictionConfig {
    fn default() -> Self {
        let hard = BTreeMap::from([
            (Signal::MemoryAvailable, Amount::Quantity(100 << 20)),
            (Signal::NodefsAvailable, Amount::Share(1000)),
            (Signal::NodefsInodesFree, Amount::Share(500)),
            (Signal::ImagefsAvailable, Amount::Share(1000)),
            (Signal::ImagefsInodesFree, Amount::Share(500)),
            (Signal::PidAvailable, Amount::Share(500)),
        ]);
        Self {
            hard,
            soft: BTreeMap::new(),
            pod_grace_max: Duration::from_secs(30),
            transition: Duration::from_secs(300),
            every: Duration::from_secs(10),
        }
    }
}

impl EvictionConfig {
    /// The amounts that pods cannot use without causing an eviction.
    pub(crate) fn kept_back(&self, capacity: &ResourceList) -> ResourceList {
        let pairs = [
            ("memory", Signal::MemoryAvailable),
            ("ephemeral-storage", Signal::NodefsAvailable),
        ];
        let kept = pairs.into_iter().filter_map(|(name, signal)| {
            let all = u64::try_from(capacity.get(name)?.units()).ok()?;
            let amount = self.hard.get(&signal)?.of(all);
            Some((name.to_owned(), Quantity::from_bytes(i64::try_from(amount).ok()?)))
        });
        kept.collect()
    }
}
