//! A pool during a pass: its status as it is being changed, and its events.

use std::{collections::BTreeSet, time::Duration};

use skep_api::{
    Condition, ConditionStatus, Machine, MachinePhase, Node, NodePool, NodePoolStatus, ObjectKey,
    PoolAutoscaling, Time,
    hash::{fnv, word},
};
use skep_state::State;

use super::{COMPONENT, NodeAutoscaler};
use crate::clock::is_ahead;
use crate::{
    EventNote, Transaction,
    node_pool::{is_ready, pool_of, zone},
    pods::{number, status_change},
};

/// The part of a pool's name that machines are named after; the whole has to be a host name.
const PREFIX_CHARS_MAX: usize = 50;

pub(super) struct Pool<'a> {
    pub(super) state: &'a State,
    pub(super) now: Time,
    observed_since: Time,
    pub(super) stored: &'a NodePool,
    /// Without a provider if autoscaling was switched off.
    pub(super) settings: PoolAutoscaling,
    pub(super) status: NodePoolStatus,
    pub(super) events: Vec<EventNote>,
    /// True for Wake-on-LAN.
    pub(super) wakes: bool,
    /// Members that the autoscaler has not ordered. They count towards the bounds.
    pub(super) unmanaged: Vec<&'a Node>,
}

impl<'a> Pool<'a> {
    /// The pools that are autoscaled or have machines, in the order of growth.
    pub(super) fn all(input: &NodeAutoscaler<'a>) -> Vec<Self> {
        let pools = input.state.list::<NodePool>(None);
        let pools = pools.filter(|pool| pool.spec.autoscaling.is_some() || !pool.status.machines.is_empty());
        let mut pools: Vec<Self> = pools.map(|pool| Self::new(input, pool)).collect();
        pools.sort_by_cached_key(|pool| (pool.order(), pool.stored.spec.price_per_hour));
        pools
    }

    fn new(input: &NodeAutoscaler<'a>, stored: &'a NodePool) -> Self {
        let settings = stored.spec.autoscaling.clone().unwrap_or_default();
        let managed: BTreeSet<&String> = stored
            .status
            .machines
            .iter()
            .map(|machine| &machine.node)
            .collect();
        let members = input
            .state
            .list::<Node>(None)
            .filter(|node| pool_of(node) == Some(&stored.metadata.name));
        Self {
            state: input.state,
            now: input.now,
            observed_since: input.observed_since,
            stored,
            wakes: (input.wakes)(&settings.provider),
            settings,
            status: stored.status.clone(),
            events: Vec::new(),
            unmanaged: members
                .filter(|node| !managed.contains(&node.metadata.name))
                .collect(),
        }
    }

    pub(super) fn finish(pools: impl IntoIterator<Item = Self>) -> Transaction {
        let mut transaction = Transaction::default();
        for Self {
            stored,
            status,
            events,
            ..
        } in pools
        {
            if status != stored.status {
                transaction.changes.push(status_change(NodePool {
                    status,
                    ..stored.clone()
                }));
            }
            transaction.events.extend(events);
        }
        transaction
    }

    pub(super) fn name(&self) -> &'a str {
        &self.stored.metadata.name
    }

    fn order(&self) -> i32 {
        let nodes = self
            .status
            .machines
            .iter()
            .filter_map(|machine| self.node(machine))
            .chain(self.unmanaged.iter().copied());
        let mut resources = self
            .settings
            .resources
            .keys()
            .chain(nodes.take(1).flat_map(|node| node.status.capacity.keys()));
        match self.settings.order {
            Some(order) => order,
            None if self.stored.is_spot() => 30,
            None if self.name() == "gpu-pool" || resources.any(|name| name.ends_with("/gpu")) => 20,
            None => 10,
        }
    }

    pub(super) fn node(&self, machine: &Machine) -> Option<&'a Node> {
        self.state.get(&ObjectKey::cluster(&machine.node))
    }

    /// The zones, the smallest first. A pool that lists none has one, with the empty name.
    pub(super) fn zones(&self) -> Vec<&'a str> {
        let mut zones: Vec<&str> = self.stored.spec.zones.iter().map(String::as_str).collect();
        zones.sort_by_cached_key(|zone| self.size(zone));
        if zones.is_empty() { vec![""] } else { zones }
    }

    pub(super) fn zone_of(&self, node: &'a Node) -> &'a str {
        if self.stored.spec.zones.is_empty() {
            ""
        } else {
            zone(node)
        }
    }

    /// The machines that are paid for or ordered, which the maximum bounds.
    pub(super) fn size(&self, zone: &str) -> i32 {
        let machines = self
            .machines_in(zone)
            .filter(|machine| !matches!(machine.phase, MachinePhase::Foreign | MachinePhase::Asleep));
        number(
            machines.count()
                + self
                    .unmanaged
                    .iter()
                    .filter(|node| self.zone_of(node) == zone)
                    .count(),
        )
    }

    /// The ready nodes that are to stay, which the minimum protects.
    pub(super) fn serving(&self, zone: &str) -> i32 {
        let running = self
            .machines_in(zone)
            .filter(|machine| machine.phase == MachinePhase::Running);
        let others = self
            .unmanaged
            .iter()
            .copied()
            .filter(|node| self.zone_of(node) == zone);
        number(
            running
                .filter_map(|machine| self.node(machine))
                .chain(others)
                .filter(|node| is_ready(node))
                .count(),
        )
    }

    fn machines_in(&self, zone: &str) -> impl Iterator<Item = &Machine> {
        self.status
            .machines
            .iter()
            .filter(move |machine| machine.zone == zone)
    }

    pub(super) fn has_passed(&self, since: Time, seconds: i32) -> bool {
        is_ahead(since, self.now)
            || self.now.since(since) >= Duration::from_secs(seconds.unsigned_abs().into())
    }

    /// As [`Self::has_passed`], for the timers that give up a machine: only observed time counts.
    pub(super) fn has_lasted(&self, since: Time, seconds: i32) -> bool {
        let since = Some(since).filter(|since| !is_ahead(*since, self.now));
        self.has_passed(since.unwrap_or_default().max(self.observed_since), seconds)
    }

    /// # Errors
    /// Why the provider cannot be relied on, for people.
    pub(super) fn check_provider(&self) -> Result<(), String> {
        match Condition::find(&self.status.conditions, NodePool::PROVIDER_READY) {
            Some(ready) if ready.status == ConditionStatus::True => Ok(()),
            _ => Err(format!("provider {} is not ready", self.settings.provider)),
        }
    }

    /// The machines that the zone could get next: a new one, or the sleeping ones, longest asleep first.
    ///
    /// # Errors
    /// Why it cannot grow, for people.
    pub(super) fn offers(&self, zone: &str) -> Result<Vec<Machine>, String> {
        self.check_provider()?;
        if let Some(max) = self
            .stored
            .spec
            .max_per_zone
            .filter(|max| self.size(zone) >= *max)
        {
            return Err(format!("the maximum of {max} a zone is reached"));
        }
        if let Some(backoff) = self
            .status
            .backoffs
            .iter()
            .find(|backoff| backoff.zone == zone && self.now < backoff.until)
        {
            return Err(format!("backing off: {}", backoff.message));
        }
        if !self.wakes {
            return Ok(vec![self.new_machine(zone)]);
        }
        let mut asleep: Vec<Machine> = self
            .machines_in(zone)
            .filter(|machine| machine.phase == MachinePhase::Asleep)
            .cloned()
            .collect();
        asleep.sort_by_key(|machine| machine.since);
        if asleep.is_empty() {
            Err("no machine is asleep".to_owned())
        } else {
            Ok(asleep)
        }
    }

    fn new_machine(&self, zone: &str) -> Machine {
        let prefix: String = self
            .name()
            .replace('.', "-")
            .chars()
            .take(PREFIX_CHARS_MAX)
            .collect();
        let seed = format!(
            "{}/{}/{}",
            self.state.revision(),
            self.now,
            self.stored.metadata.uid
        );
        let mut names = (self.status.machines.len()..).map(|attempt| {
            format!(
                "{prefix}-{}",
                word(fnv(&[&attempt.to_le_bytes(), seed.as_bytes()]), 8)
            )
        });
        let is_free = |name: &String| {
            self.state.get::<Node>(&ObjectKey::cluster(name)).is_none()
                && self.status.machines.iter().all(|machine| machine.name != *name)
        };
        Machine {
            name: names.find(is_free).unwrap_or_default(),
            zone: zone.to_owned(),
            ..Machine::default()
        }
    }

    /// Orders or wakes one of the [`Self::offers`].
    pub(super) fn accept(&mut self, mut machine: Machine, why: &str) {
        let (phase, verb) = if self.wakes {
            (MachinePhase::Waking, "Waking")
        } else {
            (MachinePhase::Ordered, "Ordered")
        };
        machine.enter(phase, self.now);
        machine.provider.clone_from(&self.settings.provider);
        self.note("ScaledUpGroup", format!("{verb} {} {why}", machine.name));
        self.status.last_scale_up_time = Some(machine.since);
        self.status.machines.retain(|other| other.name != machine.name);
        self.status.machines.push(machine);
    }

    pub(super) fn note(&mut self, reason: &str, message: String) {
        self.events
            .push(EventNote::normal(self.stored, COMPONENT, reason, message));
    }

    pub(super) fn warn(&mut self, reason: &str, message: String) {
        self.events
            .push(EventNote::warning(self.stored, COMPONENT, reason, message));
    }
}
