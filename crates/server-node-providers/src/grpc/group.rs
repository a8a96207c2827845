//! Attributes the instances of a node group to orders.
//!
//! The protocol has no names for orders, only "make the group larger". So the instances that exist before a request are recorded
//! as foreign, and those that appear while it is open fulfil it. In doubt an instance is foreign.
//!
//! A request that fails may still have created some instances, so a withdrawn order takes one too.

use skep_api::{Machine, MachinePhase, NodePoolStatus, Time};

use super::messages::Instance;
use crate::{Cluster, error::excerpt};

/// The node group for one zone of a pool, as the service has just described it.
pub(super) struct Group<'a> {
    pub(super) provider: &'a str,
    pub(super) zone: &'a str,
    pub(super) id: &'a str,
    pub(super) target_size: usize,
    pub(super) instances: Vec<Instance>,
}

impl Group<'_> {
    pub(super) fn instance(&self, machine: &Machine) -> Option<&Instance> {
        self.instances.iter().find(|instance| instance.id == machine.id)
    }

    /// The part of the target size that has no instance yet.
    pub(super) fn unfulfilled(&self) -> usize {
        self.target_size.saturating_sub(
            self.instances
                .iter()
                .filter(|instance| !instance.is_deleting())
                .count(),
        )
    }

    /// The requests that have no instance yet.
    pub(super) fn open(&self, status: &NodePoolStatus) -> usize {
        status
            .machines
            .iter()
            .filter(|machine| self.is_open(machine))
            .count()
    }

    pub(super) fn has(&self, machine: &Machine) -> bool {
        machine.provider == self.provider && machine.zone == self.zone
    }

    fn is_open(&self, machine: &Machine) -> bool {
        self.has(machine)
            && machine.id.is_empty()
            && matches!(machine.phase, MachinePhase::Requested | MachinePhase::Starting)
    }

    /// True for a request that has failed or timed out, and has no instance.
    pub(super) fn is_withdrawn(&self, machine: &Machine) -> bool {
        self.has(machine)
            && machine.id.is_empty()
            && machine.node.is_empty()
            && machine.phase == MachinePhase::Deleting
    }

    /// Records the instances, and turns orders into requests.
    pub(super) fn record(&self, status: &mut NodePoolStatus, cluster: &dyn Cluster) {
        self.follow_known(status, cluster.now());
        self.attribute_new(status, cluster);
        let is_ordered = |machine: &Machine| self.has(machine) && machine.phase == MachinePhase::Ordered;
        if self.unfulfilled() > self.open(status) && status.machines.iter().any(is_ordered) {
            status.machines.retain(|machine| !is_ordered(machine));
            status.back_off(
                self.zone,
                format!("node group {} is growing for somebody else", self.id),
                cluster.now(),
            );
        }
        for machine in status.machines.iter_mut().filter(|machine| is_ordered(machine)) {
            machine.enter(MachinePhase::Requested, cluster.now());
        }
    }

    /// The requests that a new instance may belong to.
    fn awaited(&self, status: &NodePoolStatus) -> usize {
        self.open(status)
            + status
                .machines
                .iter()
                .filter(|machine| self.is_withdrawn(machine))
                .count()
    }

    fn follow_known(&self, status: &mut NodePoolStatus, now: Time) {
        // While a request is open, a foreign instance that is missing from one listing must not return as a new one.
        if self.awaited(status) == 0 {
            status.machines.retain(|machine| {
                !self.has(machine)
                    || machine.phase != MachinePhase::Foreign
                    || self.instance(machine).is_some()
            });
        }
        let mut failure = None;
        for machine in status.machines.iter_mut().filter(|machine| {
            self.has(machine) && machine.phase == MachinePhase::Starting && machine.node.is_empty()
        }) {
            match self.instance(machine).map(Instance::error) {
                // Some clouds list a placeholder until the real instance exists.
                None => machine.id.clear(),
                Some(None) => {}
                Some(error) => {
                    machine.enter(MachinePhase::Deleting, now);
                    failure = error;
                }
            }
        }
        if let Some(error) = failure {
            status.back_off(self.zone, excerpt(&error), now);
        }
    }

    fn attribute_new(&self, status: &mut NodePoolStatus, cluster: &dyn Cluster) {
        let is_new = |instance: &&Instance| {
            !instance.is_deleting() && status.machines.iter().all(|machine| machine.id != instance.id)
        };
        let new: Vec<&Instance> = self.instances.iter().filter(is_new).collect();
        let is_ambiguous = !new.is_empty() && new.len() + self.unfulfilled() > self.awaited(status);
        if is_ambiguous {
            // Somebody else has ordered too, and the instances cannot be attributed.
            status.machines.retain(|machine| !self.is_open(machine));
        }
        for Instance { id, .. } in new {
            let joined = cluster.node(id).and_then(|node| node.metadata.creation_timestamp);
            let orders = status.machines.iter_mut().filter(|machine| {
                (self.is_open(machine) || self.is_withdrawn(machine) && !is_ambiguous)
                    && joined.is_none_or(|joined| joined >= machine.since)
            });
            match orders.min_by_key(|order| self.is_withdrawn(order)) {
                Some(order) => {
                    if self.is_withdrawn(order) {
                        order.enter(MachinePhase::Starting, cluster.now());
                    }
                    (order.id, order.phase) = (id.clone(), MachinePhase::Starting);
                }
                None => status.machines.push(Machine {
                    name: id.clone(),
                    id: id.clone(),
                    zone: self.zone.to_owned(),
                    provider: self.provider.to_owned(),
                    phase: MachinePhase::Foreign,
                    since: cluster.now().whole_secs(),
                    ..Machine::default()
                }),
            }
        }
    }
}
