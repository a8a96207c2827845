//! Forecasts the effect of a change: new pods, their nodes, preemptions and obstacles. Controllers and scheduler run on a
//! copy of the state until nothing changes, with simulated agents that start pods at once.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use skep_admission::owners::topmost_owner;
use skep_api::{
    Condition, ConditionStatus, Kind, Node, ObjectKey, Pod, PodPhase, ReplicaSet, Resource, Time,
};
use skep_state::{Change, DeleteOptions, Entry, Precondition, State, Verb};

use crate::{Lease, Manager, Moment, Replicated, Settings, WriteOutcome};

/// Limit on the number of rounds; every rollout that converges needs fewer.
const ROUNDS_MAX: usize = 2000;

/// The most new pods that are simulated.
const PODS_MAX: usize = 20_000;

/// The most new pods that may vanish again, such as those bound to a node that does not exist: that would never end.
const VANISHED_PODS_MAX: usize = 100;

/// How far the clock may advance without any other change: enough for the scheduler's delays, not for deadlines.
const TIME_BUDGET: Duration = Duration::from_secs(2);

/// The effect of a change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Forecast {
    /// New pods, by owner and node.
    pub placements: Vec<Placed>,
    /// Pods that would be preempted.
    pub preempted: Vec<Preempted>,
    /// The problems that would prevent the change from completing, for people.
    pub obstacles: Vec<String>,
}

/// New pods of one owner on one node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Placed {
    /// The topmost owner of the pods, or the pod itself.
    pub owner: (Kind, ObjectKey),
    /// The node; empty if the pods would stay pending.
    pub node: String,
    /// Why the pods would stay pending.
    pub why: String,
    /// Number of pods.
    pub pods: usize,
}

/// A pod that would be preempted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Preempted {
    /// The pod.
    pub pod: ObjectKey,
    /// Its priority.
    pub priority: i32,
    /// The node it is on.
    pub node: String,
    /// The reason, for people.
    pub why: String,
    /// True if the preemption violates a disruption budget.
    pub violates_budget: bool,
}

/// Forecasts the effect of changing the state from `before` to `after`. Whatever would happen without the change is left out, such
/// as the pods of another rollout.
pub fn forecast(before: &State, after: State, settings: &Settings, now: Time) -> Forecast {
    let changed = after.clone();
    let is_untouched = |(kind, key): &(Kind, ObjectKey)| {
        let old = before.object(*kind, key);
        old.is_some() && old == changed.object(*kind, key)
    };
    let mut forecast = play(before, after, settings, now);
    let has_others = forecast
        .placements
        .iter()
        .any(|placed| is_untouched(&placed.owner));
    if !has_others && forecast.preempted.is_empty() && forecast.obstacles.is_empty() {
        return forecast;
    }
    let anyway = play(before, before.clone(), settings, now);
    let (with, without) = (pods_by_owner(&forecast), pods_by_owner(&anyway));
    forecast.placements.retain(|placed| {
        !is_untouched(&placed.owner) || with.get(&placed.owner) != without.get(&placed.owner)
    });
    let preempted = BTreeSet::from_iter(anyway.preempted.iter().map(|one| &one.pod));
    forecast.preempted.retain(|one| !preempted.contains(&one.pod));
    forecast.obstacles.retain(|one| !anyway.obstacles.contains(one));
    forecast
}

/// The numbers of new pods with a node, and without one.
fn pods_by_owner(forecast: &Forecast) -> BTreeMap<(Kind, ObjectKey), [usize; 2]> {
    let mut counts: BTreeMap<_, [usize; 2]> = BTreeMap::new();
    for placed in &forecast.placements {
        counts.entry(placed.owner.clone()).or_default()[usize::from(placed.node.is_empty())] += placed.pods;
    }
    counts
}

fn play(before: &State, after: State, settings: &Settings, now: Time) -> Forecast {
    let mut world = World {
        known: before
            .list::<Pod>(None)
            .map(|pod| pod.metadata.uid.clone())
            .collect(),
        state: after,
        now,
        at: Duration::ZERO,
        stamps: 0,
        created_pods: 0,
        preempted: BTreeSet::new(),
    };
    world.run(settings);
    world.report(before)
}

struct World {
    state: State,
    /// Uids of the existing pods.
    known: BTreeSet<String>,
    now: Time,
    at: Duration,
    stamps: usize,
    created_pods: usize,
    preempted: BTreeSet<Preempted>,
}

impl World {
    fn run(&mut self, settings: &Settings) {
        let nodes = self.state.list::<Node>(None);
        let leases: BTreeMap<String, Lease> = nodes
            .map(|node| (node.metadata.name.clone(), Lease { renewed: self.now }))
            .collect();
        let mut manager = Manager::new(&self.state);
        for _ in 0..ROUNDS_MAX {
            manager.follow(&self.state, self.at, |_| {});
            let draft = manager.decide(&Moment {
                state: &self.state,
                wall: self.now,
                at: self.at,
                leases: &|_| leases.clone(),
                settings,
            });
            let reports = self.agents();
            if draft.is_empty() && reports.is_empty() && !manager.is_ready() {
                match manager.next_at(self.at) {
                    Some(next) if next <= TIME_BUDGET => self.at = next.max(self.at),
                    _ => return,
                }
                if self.at > TIME_BUDGET {
                    return;
                }
                self.at += Duration::from_millis(1);
                continue;
            }
            self.note_preemptions(&draft.changes);
            let outcomes = self.apply(draft.changes);
            for (origin, outcome) in draft.origins.into_iter().zip(&outcomes) {
                let write_outcome = outcome
                    .as_ref()
                    .map_or_else(WriteOutcome::Refused, |_| WriteOutcome::Accepted);
                manager.settle(origin, write_outcome, self.at);
            }
            self.apply(reports);
            let pods = self.state.count(Kind::Pod);
            if pods > self.known.len() + PODS_MAX
                || self.created_pods > pods + self.known.len() + VANISHED_PODS_MAX
            {
                return;
            }
        }
    }

    fn stamp(&mut self, changes: &mut [Change]) {
        for change in changes {
            if let Verb::All(inner) = &mut change.verb {
                self.stamp(inner);
            } else if let Verb::Create(object) = &mut change.verb
                && object.meta().uid.is_empty()
            {
                self.stamps += 1;
                self.created_pods += usize::from(object.kind() == Kind::Pod);
                let stamp = self.stamps;
                let meta = object.meta_mut();
                meta.uid = format!("planned-{stamp}");
                if meta.name.is_empty() {
                    meta.name = format!("{}{stamp}", meta.generate_name);
                }
            }
        }
    }

    fn apply(&mut self, mut changes: Vec<Change>) -> Vec<skep_state::Outcome> {
        self.stamp(&mut changes);
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: self.now,
            changes,
        };
        self.state.apply(&entry)
    }

    /// Collects preemptions from the conditions that the scheduler sets on its victims.
    fn note_preemptions(&mut self, changes: &[Change]) {
        for change in changes {
            let Verb::UpdateStatus(object) = &change.verb else {
                continue;
            };
            let Some(pod) = Pod::from_object(object).filter(|pod| self.known.contains(&pod.metadata.uid))
            else {
                continue;
            };
            let target = Condition::find(&pod.status.conditions, "DisruptionTarget");
            if let Some(target) = target.filter(|target| target.reason == "PreemptionByScheduler")
                && let Some(pod) = self.state.get::<Pod>(&pod.key())
            {
                self.preempted.insert(Preempted {
                    pod: pod.key(),
                    priority: pod.spec.effective_priority(),
                    node: pod.spec.node_name.clone(),
                    why: target.message.clone(),
                    violates_budget: lacks_budget(&self.state, pod),
                });
            }
        }
    }

    /// Simulated agents: new bound pods are ready at once, and deleted pods are gone at once.
    fn agents(&self) -> Vec<Change> {
        let mut changes = Vec::new();
        for pod in self.state.list::<Pod>(None) {
            if pod.metadata.is_deleting() {
                let options = DeleteOptions {
                    grace_seconds: Some(0),
                    ..DeleteOptions::default()
                };
                changes.push(Change::delete(&pod.clone().into(), options));
            } else if !pod.spec.node_name.is_empty()
                && !pod.is_ready()
                && !self.known.contains(&pod.metadata.uid)
            {
                changes.push(Change {
                    only_if: Precondition::default(),
                    ..Change::update_status(ready(pod))
                });
            }
        }
        changes
    }

    fn report(self, before: &State) -> Forecast {
        let mut groups: BTreeMap<((Kind, ObjectKey), String, String), usize> = BTreeMap::new();
        for pod in self
            .state
            .list::<Pod>(None)
            .filter(|pod| !self.known.contains(&pod.metadata.uid))
        {
            let scheduled = Condition::find(&pod.status.conditions, "PodScheduled");
            let why = scheduled
                .filter(|_| pod.spec.node_name.is_empty())
                .map(|condition| condition.message.clone());
            let group = (
                topmost_owner(&self.state, pod),
                pod.spec.node_name.clone(),
                why.unwrap_or_default(),
            );
            *groups.entry(group).or_default() += 1;
        }
        let placements = groups.into_iter().map(|((owner, node, why), pods)| Placed {
            owner,
            node,
            why,
            pods,
        });
        Forecast {
            placements: placements.collect(),
            preempted: self.preempted.into_iter().collect(),
            obstacles: obstacles(before, &self.state),
        }
    }
}

fn lacks_budget(state: &State, pod: &Pod) -> bool {
    state
        .list::<skep_api::PodDisruptionBudget>(Some(&pod.metadata.namespace))
        .any(|budget| budget.selects(&pod.metadata.labels) && budget.status.disruptions_allowed <= 0)
}

fn ready(pod: &Pod) -> Pod {
    let mut pod = pod.clone();
    pod.status.phase = PodPhase::Running;
    // Ready since the epoch, so that `minReadySeconds` has passed.
    let condition = Condition {
        last_transition_time: Some(Time::from_secs(0)),
        ..Condition::new("Ready", ConditionStatus::True, "", "")
    };
    Condition::set(&mut pod.status.conditions, condition);
    pod
}

/// Replica sets that fail to create their pods, and did not before.
fn obstacles(before: &State, after: &State) -> Vec<String> {
    let failure = |set: &ReplicaSet| {
        let failure = Condition::find(&set.status.conditions, "ReplicaFailure");
        failure.map(|failure| failure.message.clone())
    };
    let mut reported = BTreeSet::new();
    for set in Replicated::all(after) {
        let Some(why) = failure(&set) else { continue };
        let kind = set.object.kind();
        let known = before
            .object(kind, &set.key())
            .and_then(|known| failure(&*Replicated::of(known)?));
        if known.as_ref() != Some(&why) {
            let meta = &set.metadata;
            let owner = meta.controller().map_or_else(
                || format!("{}/{}", kind.singular(), meta.name),
                |owner| format!("{}/{}", owner.kind.to_lowercase(), owner.name),
            );
            reported.insert(format!("{owner}: not all pods can be created: {why}"));
        }
    }
    reported.into_iter().collect()
}
