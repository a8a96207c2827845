//! Sizes and costs over the whole simulated time.

use std::{collections::BTreeMap, fmt, time::Duration};

use serde::Serialize;
use skep_api::{Condition, HorizontalPodAutoscaler, MachinePhase, NodePool, Resource};
use skep_state::State;

use crate::load::units;

const HOURS_A_MONTH: f64 = 730.0;

/// The autoscalers' actions, and the cost of the nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct ScalingReport {
    /// By `NAMESPACE/NAME`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub autoscalers: BTreeMap<String, AutoscalerReport>,
    /// By pool, for those that are autoscaled or have a price.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub costs: BTreeMap<String, CostReport>,
    #[serde(skip)]
    hours: f64,
}

/// Summary of a horizontal pod autoscaler.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AutoscalerReport {
    /// The workload's sizes, one after the other.
    pub sizes: Vec<i32>,
    /// Time in which the load called for more than the maximum.
    pub capped_seconds: u64,
    /// Time in which the autoscaler could not decide.
    pub inactive_seconds: u64,
}

/// The cost of a pool. A machine is paid for from its order until it is deleted or asleep.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CostReport {
    /// The most machines at one time.
    pub peak_nodes: usize,
    /// Summed over the machines.
    pub node_hours: f64,
    /// Of the simulated time, in the currency of `pricePerHour`.
    pub cost: f64,
    /// At the same rate for 730 hours.
    pub monthly: f64,
    /// If the peak were kept all month.
    pub monthly_at_peak: f64,
}

impl ScalingReport {
    /// Counts the state as that of the time `span`.
    pub(super) fn sample(&mut self, state: &State, span: Duration) {
        let hours = span.as_secs_f64() / 3600.0;
        self.hours += hours;
        for autoscaler in state.list::<HorizontalPodAutoscaler>(None) {
            let report = self.autoscalers.entry(autoscaler.key().to_string()).or_default();
            let status = &autoscaler.status;
            if report.sizes.last() != Some(&status.desired_replicas) {
                report.sizes.push(status.desired_replicas);
            }
            let is_capped = status
                .conditions
                .iter()
                .any(|condition| condition.reason == "TooManyReplicas");
            report.capped_seconds += u64::from(is_capped) * span.as_secs();
            report.inactive_seconds +=
                u64::from(!Condition::is_true(&status.conditions, "ScalingActive")) * span.as_secs();
        }
        for pool in state
            .list::<NodePool>(None)
            .filter(|pool| pool.spec.price_per_hour.is_some() || pool.spec.autoscaling.is_some())
        {
            let nodes = paid_for(pool);
            let price = pool.spec.price_per_hour.map_or(0.0, units);
            let report = self.costs.entry(pool.metadata.name.clone()).or_default();
            report.peak_nodes = report.peak_nodes.max(nodes);
            report.node_hours += nodes as f64 * hours;
            report.cost += nodes as f64 * hours * price;
            report.monthly = report.cost / self.hours * HOURS_A_MONTH;
            report.monthly_at_peak = report.peak_nodes as f64 * price * HOURS_A_MONTH;
        }
    }
}

fn paid_for(pool: &NodePool) -> usize {
    let machines = || pool.status.machines.iter();
    let booting = machines()
        .filter(|machine| machine.phase.is_upcoming() && machine.node.is_empty())
        .count();
    let asleep = machines()
        .filter(|machine| machine.phase == MachinePhase::Asleep)
        .count();
    (usize::try_from(pool.status.nodes).unwrap_or(0) + booting).saturating_sub(asleep)
}

impl fmt::Display for ScalingReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.autoscalers.is_empty() {
            writeln!(
                f,
                "\n{:<36} FEWEST   MOST CHANGES   CAPPED INACTIVE",
                "AUTOSCALER"
            )?;
        }
        for (
            name,
            AutoscalerReport {
                sizes,
                capped_seconds,
                inactive_seconds,
            },
        ) in &self.autoscalers
        {
            let [fewest, most] = [sizes.iter().min(), sizes.iter().max()].map(|size| size.unwrap_or(&0));
            let changes = sizes.len().saturating_sub(1);
            writeln!(
                f,
                "{name:<36} {fewest:>6} {most:>6} {changes:>7} {capped_seconds:>7}s {inactive_seconds:>7}s"
            )?;
        }
        if !self.costs.is_empty() {
            writeln!(
                f,
                "\n{:<20}   PEAK NODE-HOURS      COST   A MONTH  A MONTH AT PEAK",
                "POOL"
            )?;
        }
        for (
            name,
            CostReport {
                peak_nodes,
                node_hours,
                cost,
                monthly,
                monthly_at_peak,
            },
        ) in &self.costs
        {
            writeln!(
                f,
                "{name:<20} {peak_nodes:>6} {node_hours:>10.1} {cost:>9.2} {monthly:>9.0} {monthly_at_peak:>16.0}"
            )?;
        }
        Ok(())
    }
}
