//! Scoring settings, and the allowed disruptions of budgets.

use std::collections::BTreeMap;

use skep_api::{LabelSelector, StringMap};

/// Scoring strategy for feasible nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scoring {
    /// Prefer the node with the most free resources.
    #[default]
    Spread,
    /// Prefer the fullest node, so that whole nodes stay empty.
    Pack,
}

/// Scoring settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchedulerSettings {
    /// For nodes without a pool, and for pools that are not in `pools`.
    pub scoring: Scoring,
    /// The node label with the name of the node's pool; default `skep.io/pool`.
    pub pool_label: String,
    /// Strategies by pool.
    pub pools: BTreeMap<String, Scoring>,
}

impl Default for SchedulerSettings {
    fn default() -> Self {
        Self {
            scoring: Scoring::Spread,
            pool_label: skep_api::marks::POOL.to_owned(),
            pools: BTreeMap::new(),
        }
    }
}

impl SchedulerSettings {
    pub(crate) fn of(&self, labels: &StringMap) -> Scoring {
        let pool = labels.get(&self.pool_label).and_then(|pool| self.pools.get(pool));
        pool.copied().unwrap_or(self.scoring)
    }
}

/// A disruption budget's allowed disruptions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Budget {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Selects the budget's pods; none if `None`, all of the namespace if empty.
    pub selector: Option<LabelSelector>,
    /// `status.disruptionsAllowed`.
    pub disruptions_allowed: i32,
}
