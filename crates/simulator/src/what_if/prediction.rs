//! The result of a prediction, as data and as text.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use serde::Serialize;
use skep_api::duration;

use super::workload::Workload;

/// The predicted effect of an incident.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Prediction {
    /// How far the prediction reaches.
    pub simulated_seconds: u64,
    /// The names of the lost nodes.
    pub lost: BTreeSet<String>,
    /// The names of the drained nodes.
    pub drained: BTreeSet<String>,
    /// True if too few servers remain to replace any pod.
    pub quorum_lost: bool,
    /// The workloads whose number of ready pods changes, worst first.
    pub workloads: Vec<Impact>,
    /// Pods that do not fit.
    pub unplaced: Vec<Obstacle>,
    /// Pods on the lost nodes that are not replaced.
    pub stranded: Vec<Obstacle>,
    /// Pods that the drain cannot evict.
    pub blocked: Vec<Obstacle>,
    /// `None` without a drain, or if the drain is still blocked at the end.
    pub drain_seconds: Option<u64>,
    /// Reasons why the cluster may behave differently.
    pub notes: Vec<String>,
}

/// The effect on one workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Impact {
    /// The workload's namespace.
    pub namespace: String,
    /// Such as `deployment/web`.
    pub workload: String,
    /// Ready pods before the incident.
    pub ready_before: usize,
    /// Ready pods at the worst moment.
    pub ready_lowest: usize,
    /// Ready pods at the end.
    pub ready_after: usize,
    /// Time without any ready pod.
    pub down_seconds: u64,
    /// Time with fewer ready pods than before.
    pub degraded_seconds: u64,
    /// When the number of ready pods changes for the last time.
    pub settled_seconds: u64,
}

/// Pods of one workload that are held up for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Obstacle {
    /// The workload's namespace.
    pub namespace: String,
    /// Such as `deployment/web`.
    pub workload: String,
    /// How many pods.
    pub pods: usize,
    /// In the words of the scheduler, the quota or the disruption budget.
    pub reason: String,
}

impl Obstacle {
    pub(super) fn group(pods: impl Iterator<Item = (Workload, String)>) -> Vec<Self> {
        Self::sum(pods.map(|pod| (pod, 1)))
    }

    /// As [`Self::group`], with a number of pods for each workload and reason.
    pub(super) fn sum(groups: impl Iterator<Item = ((Workload, String), usize)>) -> Vec<Self> {
        let mut counts = BTreeMap::new();
        for (group, pods) in groups {
            *counts.entry(group).or_insert(0) += pods;
        }
        let obstacles = counts.into_iter().map(|((workload, reason), pods)| Self {
            workload: workload.label(),
            namespace: workload.key.namespace,
            pods,
            reason,
        });
        obstacles.collect()
    }
}

impl Prediction {
    /// True if no workload is down at any time, every pod fits, the drain ends and the quorum holds.
    pub fn is_harmless(&self) -> bool {
        self.down() == 0 && self.pods_without_node() == 0 && self.blocked.is_empty() && !self.quorum_lost
    }

    fn pods_without_node(&self) -> usize {
        self.unplaced
            .iter()
            .chain(&self.stranded)
            .map(|obstacle| obstacle.pods)
            .sum()
    }

    fn down(&self) -> usize {
        self.workloads
            .iter()
            .filter(|impact| impact.down_seconds > 0)
            .count()
    }

    fn write_workloads(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let head = ["NAMESPACE", "WORKLOAD", "READY", "LOWEST", "AFTER", "EFFECT"].map(str::to_owned);
        let rows: Vec<_> = [head]
            .into_iter()
            .chain(self.workloads.iter().map(Impact::row))
            .collect();
        let [first, second] =
            [0, 1].map(|column| rows.iter().map(|row| row[column].len()).max().unwrap_or(0));
        writeln!(f)?;
        for [namespace, workload, ready, lowest, after, effect] in rows {
            writeln!(
                f,
                "{namespace:first$}   {workload:second$}   {ready:>5}   {lowest:>6}   {after:>5}   {effect}"
            )?;
        }
        Ok(())
    }

    fn summary(&self) -> String {
        let down = match self.down() {
            0 => "No workload would be down".to_owned(),
            down => format!("{} would be down", count(down, "workload")),
        };
        if self.quorum_lost {
            return format!(
                "{down}. The servers would lose their quorum: pods on other nodes keep running, but none is replaced."
            );
        }
        let fit = match self.pods_without_node() {
            0 => "every pod would fit".to_owned(),
            pods => format!("{} would have no node", count(pods, "pod")),
        };
        match self.drain_seconds {
            _ if self.drained.is_empty() => format!("{down}; {fit}."),
            Some(seconds) => format!("{down}; {fit}. The drain would take {}.", human(seconds)),
            None => format!("{down}; {fit}. The drain would not end."),
        }
    }
}

impl Impact {
    fn summary(&self) -> String {
        if self.ready_after == 0 {
            "down, and does not come back".to_owned()
        } else if self.down_seconds > 0 {
            format!("down for {}", human(self.down_seconds))
        } else if self.ready_after < self.ready_before {
            format!(
                "up, with {} fewer",
                count(self.ready_before - self.ready_after, "pod")
            )
        } else if self.degraded_seconds > 0 {
            format!("up, with fewer pods for {}", human(self.degraded_seconds))
        } else {
            format!("up, settled after {}", human(self.settled_seconds))
        }
    }

    fn row(&self) -> [String; 6] {
        [
            self.namespace.clone(),
            self.workload.clone(),
            self.ready_before.to_string(),
            self.ready_lowest.to_string(),
            self.ready_after.to_string(),
            self.summary(),
        ]
    }
}

impl fmt::Display for Prediction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.summary())?;
        if !self.workloads.is_empty() {
            self.write_workloads(f)?;
        }
        for (title, obstacles) in [
            ("Would not fit", &self.unplaced),
            ("Would not be replaced", &self.stranded),
            ("Would block the drain", &self.blocked),
        ] {
            if !obstacles.is_empty() {
                writeln!(f, "\n{title}:")?;
            }
            for Obstacle {
                namespace,
                workload,
                pods,
                reason,
            } in obstacles
            {
                writeln!(
                    f,
                    "  {} of {workload} in {namespace}: {reason}",
                    count(*pods, "pod")
                )?;
            }
        }
        writeln!(f)?;
        for note in &self.notes {
            writeln!(f, "{note}")?;
        }
        writeln!(
            f,
            "Simulated {} without autoscalers and cron jobs. Nothing was changed.",
            human(self.simulated_seconds)
        )
    }
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

fn human(seconds: u64) -> String {
    duration::human(Duration::from_secs(seconds))
}
