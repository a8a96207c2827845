//! Decides which machines restart next: servers one at a time with the leader last, then nodes pool by pool. A rollback
//! takes the nodes first.

#[cfg(test)]
mod tests;

use std::time::Duration;

use skep_api::{Upgrade, UpgradePhase as Phase, UpgradeSpec, UpgradeStatus, UpgradeStep as Step};
use skep_proto::{UpgradeOrder, upgrade_order::Action};

use crate::{Machine, Role};

/// The most machines that a message names.
const NAMED_MAX: usize = 3;

/// The input of [`plan`].
#[derive(Clone, Copy, Debug)]
pub struct Cluster<'a> {
    /// All servers and nodes.
    pub machines: &'a [Machine],
    /// The state's format.
    pub format: u32,
    /// Changes when the cluster is restored or recovered.
    pub lineage: &'a str,
}

/// The status that the upgrade should have now.
pub fn plan(upgrade: &Upgrade, cluster: Cluster<'_>) -> UpgradeStatus {
    let mut status = UpgradeStatus {
        observed_generation: upgrade.metadata.generation,
        ..upgrade.status.clone()
    };
    if status.lineage.is_empty() {
        cluster.lineage.clone_into(&mut status.lineage);
        status.format = cluster.format.into();
    }
    if status.lineage != cluster.lineage && status.phase != Phase::Complete {
        status.phase = Phase::Abandoned;
        status.restarting.clear();
        "the cluster was restored or recovered: `skep upgrade BUNDLE` starts again"
            .clone_into(&mut status.message);
    }
    let obstacle = rollback_obstacle(&status, cluster.format).or_else(|| {
        (status.lineage != cluster.lineage)
            .then(|| "cannot roll back: the cluster was restored or recovered".to_owned())
    });
    let mut planner = Planner {
        spec: &upgrade.spec,
        machines: cluster.machines,
        status,
    };
    if obstacle.is_none() {
        planner.begin_rollback();
    }
    planner.advance();
    if let Some(obstacle) = obstacle.filter(|_| upgrade.spec.rollback) {
        planner.status.message = obstacle;
    }
    planner.status
}

/// Why the previous programs could no longer read the state.
pub fn rollback_obstacle(status: &UpgradeStatus, format: u32) -> Option<String> {
    (status.format != 0 && i64::from(format) > status.format).then(|| {
        format!(
            "cannot roll back: the state went from format {} to {format}; restore backups/before-upgrade-*.snapshot of a \
             server with the previous program instead",
            status.format
        )
    })
}

/// The order for the machine with this [id](Role::id).
pub fn order(upgrade: &Upgrade, id: &str) -> UpgradeOrder {
    let is_restarting = upgrade.status.restarting.iter().any(|one| one == id);
    let action = match (upgrade.status.phase, is_restarting) {
        (Phase::Running | Phase::Waiting, true) => Action::Switch,
        (Phase::Running | Phase::Waiting, false) => Action::Fetch,
        (Phase::RollingBack | Phase::RolledBack, true) => Action::Revert,
        _ => return UpgradeOrder::default(),
    };
    UpgradeOrder {
        action: action.into(),
        uid: upgrade.metadata.uid.clone(),
        image: upgrade.spec.image.clone(),
        ready_timeout_seconds: upgrade.spec.ready_timeout_seconds.unsigned_abs(),
        min_ready_seconds: upgrade.spec.min_ready_seconds.unsigned_abs(),
    }
}

struct Planner<'a> {
    spec: &'a UpgradeSpec,
    machines: &'a [Machine],
    status: UpgradeStatus,
}

impl<'a> Planner<'a> {
    fn begin_rollback(&mut self) {
        let failed = self.select(|machine| machine.step == Step::Failed);
        self.status.rollback_cause = match self.status.phase {
            Phase::Running if !failed.is_empty() => described(&failed),
            Phase::Running | Phase::Waiting | Phase::Complete if self.spec.rollback => "requested".to_owned(),
            _ => return,
        };
        self.status.phase = Phase::RollingBack;
    }

    fn advance(&mut self) {
        let awaited = match self.status.phase {
            Phase::Running | Phase::Waiting => self.forward(),
            Phase::RollingBack | Phase::RolledBack => self.backward(),
            Phase::Complete | Phase::Abandoned => return,
        };
        let count = |machines: usize| i32::try_from(machines).unwrap_or(i32::MAX);
        self.status.machines = count(self.machines.len());
        self.status.upgraded = count(self.select(|machine| machine.step == Step::Upgraded).len());
        self.status.message = match &self.status.restarting[..] {
            [] if awaited.is_empty() => String::new(),
            [] if self.is_paused() => "paused: continue with `skep upgrade resume`".to_owned(),
            [] => format!("waiting for {}", described(&awaited)),
            ids => format!("restarting {}", listed(ids.iter().cloned())),
        };
    }

    /// Returns the machines that the upgrade waits for.
    fn forward(&mut self) -> Vec<&'a Machine> {
        self.finish_restarts(&[Step::Upgraded, Step::Failed, Step::Manual]);
        let is_open = |machine: &Machine| !matches!(machine.step, Step::Upgraded | Step::Failed);
        let servers = self.servers(is_open);
        if !servers.is_empty() {
            // No server restarts before all have the program, which keeps the time with mixed versions short.
            let fetching = self.servers(|server| matches!(server.step, Step::Pending | Step::Fetching));
            return if fetching.is_empty() {
                self.restart_server(servers, Step::Staged)
            } else {
                fetching
            };
        }
        let mut nodes = self.nodes(|node| is_open(node) && node.step != Step::Manual);
        if self.status.phase == Phase::Running {
            let first = nodes.iter().map(|node| self.pool_rank(node)).min();
            nodes.retain(|node| Some(self.pool_rank(node)) == first);
        }
        if !nodes.is_empty() {
            return self.restart_nodes(nodes, Step::Staged);
        }
        let left = self.select(|machine| machine.step != Step::Upgraded);
        self.status.phase = if left.is_empty() {
            Phase::Complete
        } else {
            Phase::Waiting
        };
        left
    }

    /// Returns the machines that the rollback waits for.
    fn backward(&mut self) -> Vec<&'a Machine> {
        self.finish_restarts(&[Step::Reverted, Step::Failed]);
        let is_open = |machine: &Machine| matches!(machine.step, Step::Upgraded | Step::Trying);
        let nodes = self.nodes(is_open);
        if !nodes.is_empty() {
            return self.restart_nodes(nodes, Step::Upgraded);
        }
        let servers = self.servers(is_open);
        if !servers.is_empty() {
            return self.restart_server(servers, Step::Upgraded);
        }
        self.status.phase = Phase::RolledBack;
        self.select(is_open)
    }

    /// A node that stays silent for twice the timeout was switched off: it would have rolled back and reported by then.
    fn finish_restarts(&mut self, last_steps: &[Step]) {
        let timeout = 2 * Duration::from_secs(self.spec.ready_timeout_seconds.unsigned_abs().into());
        let busy = self.select(|machine| {
            self.is_restarting(machine)
                && !last_steps.contains(&machine.step)
                && machine.away.is_none_or(|away| away < timeout)
        });
        self.status
            .restarting
            .retain(|id| busy.iter().any(|machine| machine.id == *id));
    }

    /// A server restarts only while every voter answers, so that the quorum holds.
    fn restart_server(&mut self, servers: Vec<&'a Machine>, from: Step) -> Vec<&'a Machine> {
        let missing = self.select(|machine| machine.votes && machine.away.is_some());
        if !missing.is_empty() {
            return missing;
        }
        if self.status.restarting.is_empty() && !self.is_paused() {
            let next = servers
                .iter()
                .filter(|server| server.step == from)
                .min_by_key(|server| server.leads);
            self.status
                .restarting
                .extend(next.map(|server| server.id.clone()));
        }
        servers
    }

    fn restart_nodes(&mut self, nodes: Vec<&'a Machine>, from: Step) -> Vec<&'a Machine> {
        let parallel = usize::try_from(self.spec.max_parallel).unwrap_or(1);
        for node in nodes.iter().filter(|node| node.step == from) {
            if self.status.restarting.len() < parallel && !self.is_restarting(node) && !self.is_paused() {
                self.status.restarting.push(node.id.clone());
            }
        }
        nodes
    }

    /// The servers to wait for; a learner that is away catches up later.
    fn servers(&self, is_open: impl Fn(&Machine) -> bool) -> Vec<&'a Machine> {
        self.select(|machine| machine.role == Role::Server && self.is_awaited(machine, &is_open))
    }

    /// The nodes to wait for; those that are away catch up later.
    fn nodes(&self, is_open: impl Fn(&Machine) -> bool) -> Vec<&'a Machine> {
        self.select(|machine| machine.role == Role::Node && self.is_awaited(machine, &is_open))
    }

    fn is_awaited(&self, machine: &Machine, is_open: impl Fn(&Machine) -> bool) -> bool {
        self.is_restarting(machine) || (is_open(machine) && (machine.votes || machine.away.is_none()))
    }

    fn select(&self, matches: impl Fn(&Machine) -> bool) -> Vec<&'a Machine> {
        self.machines.iter().filter(|machine| matches(machine)).collect()
    }

    fn is_restarting(&self, machine: &Machine) -> bool {
        self.status.restarting.contains(&machine.id)
    }

    fn is_paused(&self) -> bool {
        self.spec.paused && matches!(self.status.phase, Phase::Running | Phase::Waiting)
    }

    fn pool_rank(&self, node: &'a Machine) -> (usize, &'a str) {
        (node.pool_position(self.spec), &node.pool)
    }
}

fn described(machines: &[&Machine]) -> String {
    listed(machines.iter().map(|machine| machine.describe()))
}

fn listed(names: impl ExactSizeIterator<Item = String>) -> String {
    let more = names.len().saturating_sub(NAMED_MAX);
    let named = names.take(NAMED_MAX).collect::<Vec<_>>().join(", ");
    if more == 0 {
        named
    } else {
        format!("{named} and {more} more")
    }
}
