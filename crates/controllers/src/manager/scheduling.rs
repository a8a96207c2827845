//! The queue of pending pods, and the scheduler that places them.

use std::{collections::BTreeSet, time::Duration};

use skep_api::{Kind, Node, NodeCondition, Object, ObjectKey, Pod, Time};
use skep_scheduler::{Decision, Outcome, Scheduler, Scoring};
use skep_state::{State, StateEvent};

use super::{
    Gate, Moment, Step,
    binding_events::{self, COMPONENT},
    held::{Held, Reviewed},
    placement::Placement,
    policies::Policies,
    scheduling_changes::{bind, evict, explain, unscheduled},
    steps::Steps,
    waiting::Waiting,
};
use crate::{EventNote, Refused, Settings, storage::Restriction};

/// The most pods placed in one pass.
const BATCH_MAX: usize = 1024;

/// The shortest interval between retries of unschedulable pods.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// The pause after a review has refused the changes for a pod.
const REFUSAL_PAUSE: Duration = Duration::from_secs(5);

/// The changes and events for a batch of pods.
pub(super) struct Placed {
    pub placements: Vec<Placement>,
    /// Events about several pods.
    pub notes: Vec<EventNote>,
}

/// Pending pods, and the scheduler.
#[derive(Default)]
pub(super) struct Scheduling {
    scheduler: Scheduler,
    policies: Policies,
    waiting: Waiting,
    /// Unschedulable pods; retried after a change that may help.
    unschedulable: Waiting,
    retry_at: Option<Duration>,
    retried_at: Option<Duration>,
    pub held: Held,
}

impl Scheduling {
    /// Loads the whole state.
    pub(super) fn of(state: &State) -> Self {
        let mut scheduling = Self::default();
        scheduling.policies = Policies::of(state, &mut scheduling.scheduler);
        for node in state.list::<Node>(None) {
            scheduling.scheduler.node(node);
        }
        for pod in state.list::<Pod>(None) {
            scheduling.scheduler.pod(pod);
        }
        for pod in state.unbound_pods().filter(|pod| wants_node(pod)) {
            scheduling
                .waiting
                .insert(pod.metadata.key(), pod.spec.effective_priority());
        }
        scheduling
    }

    /// Sets the scoring for nodes without a pool, and for pools that state none.
    pub(super) fn fill(&mut self, scoring: Scoring) {
        self.policies.fill(scoring, &mut self.scheduler);
    }

    /// The number of pending pods.
    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// The scheduler, up to date with all processed events.
    pub(super) fn scheduler(&self) -> &Scheduler {
        &self.scheduler
    }

    pub(super) fn into_scheduler(self) -> Scheduler {
        self.scheduler
    }

    /// Processes an event.
    pub(super) fn follow(&mut self, event: &StateEvent, now: Duration) {
        let helps = match event.kind {
            Kind::Node => self.follow_node(event),
            Kind::Pod => self.follow_pod(event),
            Kind::PersistentVolumeClaim
            | Kind::PersistentVolume
            | Kind::StorageClass
            | Kind::CSIDriver
            | Kind::CSINode
            | Kind::CSIStorageCapacity => true,
            _ => {
                self.policies.follow(event, &mut self.scheduler);
                false
            }
        };
        if helps {
            self.retry(now);
        }
    }

    /// Has the unschedulable pods tried again soon.
    pub(super) fn retry(&mut self, now: Duration) {
        if !self.unschedulable.is_empty() {
            let earliest = self.retried_at.map_or(now, |last| last + RETRY_INTERVAL);
            self.retry_by(earliest.max(now));
        }
    }

    fn retry_by(&mut self, at: Duration) {
        self.retry_at = Some(self.retry_at.map_or(at, |planned| planned.min(at)));
    }

    fn follow_node(&mut self, event: &StateEvent) -> bool {
        let node = |object: &Option<std::sync::Arc<Object>>| match object.as_deref() {
            Some(Object::Node(node)) => Some(node.clone()),
            _ => None,
        };
        match (node(&event.before), node(&event.after)) {
            (before, Some(after)) => {
                self.scheduler.node(&after);
                before.is_none_or(|before| differs_for_scheduling(&before, &after))
            }
            (_, None) => {
                self.scheduler.remove_node(&event.key.name);
                true
            }
        }
    }

    fn follow_pod(&mut self, event: &StateEvent) -> bool {
        let before = event.before.as_deref().and_then(pod_in);
        let after = event.after.as_deref().and_then(pod_in);
        let frees = before.is_some_and(uses_resources)
            && (!after.is_some_and(uses_resources) || before.is_some_and(Pod::is_resizing));
        let Some(pod) = after else {
            if let Some(before) = before {
                self.scheduler.remove_pod(&before.metadata.uid);
            }
            self.forget(&event.key);
            return frees;
        };
        // A pod whose binding is under review keeps its room.
        if wants_node(pod) && self.held.defers(&event.key) {
            return frees;
        }
        match before {
            Some(before) => self.scheduler.pod_changed(before, pod),
            None => self.scheduler.pod(pod),
        }
        if !wants_node(pod) {
            self.forget(&event.key);
            // Pods with affinity may be waiting for this one.
            let joins = uses_resources(pod) && !before.is_some_and(uses_resources);
            return frees || joins && self.scheduler.placing_may_help();
        }
        // A status written by the scheduler itself is no reason for a retry.
        let has_same_requests = before.is_some_and(|before| before.spec == pod.spec);
        if !(has_same_requests && self.unschedulable.contains(&event.key)) {
            self.unschedulable.remove(&event.key);
            self.waiting
                .insert((*event.key).clone(), pod.spec.effective_priority());
        }
        frees
    }

    fn forget(&mut self, key: &ObjectKey) {
        self.waiting.remove(key);
        self.unschedulable.remove(key);
    }

    /// When to run again without a change; `None` for never.
    pub(super) fn next_at(&self, now: Duration) -> Option<Duration> {
        if self.waiting.is_empty() {
            self.retry_at
        } else {
            Some(now)
        }
    }

    /// Places pending pods, and those whose review has ended.
    pub(super) fn place(&mut self, moment: &Moment<'_>, steps: &Steps, gate: &mut dyn Gate) -> Placed {
        let mut placements = Vec::new();
        for placement in self.decide(moment, steps) {
            if gate.holds(&placement.pod, &placement.changes) {
                self.held.hold(placement);
            } else {
                placements.push(placement);
            }
        }
        for reviewed in self.held.take_reviewed() {
            placements.extend(self.after_review(moment, reviewed));
        }
        let bound = placements
            .iter()
            .filter_map(|one| Some((one.node.as_deref()?, moment.state.get::<Pod>(&one.pod)?)));
        let notes = binding_events::bindings(&Vec::from_iter(bound.map(|(node, pod)| (pod, node))));
        Placed { placements, notes }
    }

    fn after_review(&mut self, moment: &Moment<'_>, reviewed: Reviewed) -> Option<Placement> {
        let Reviewed {
            mut placement,
            verdict,
            is_due_again,
        } = reviewed;
        let pod = moment
            .state
            .get::<Pod>(&placement.pod)
            .filter(|pod| wants_node(pod))?;
        let priority = pod.spec.effective_priority();
        if pod.metadata.uid != placement.uid {
            self.scheduler.remove_pod(&placement.uid);
            self.waiting.insert(placement.pod, priority);
            return None;
        }
        match verdict {
            Ok(changes) => placement.changes = changes,
            Err(Refused(why)) => {
                self.scheduler.remove_pod(&placement.uid);
                self.retry_by(moment.at + REFUSAL_PAUSE);
                placement.node = None;
                placement.marks.clear();
                (placement.changes, placement.notes) =
                    unscheduled(pod, "SchedulerError", why, "", moment.wall);
            }
        }
        if placement.node.is_none() {
            self.unschedulable.insert(placement.pod.clone(), priority);
            if is_due_again {
                self.retry(moment.at);
            }
        }
        Some(placement)
    }

    fn decide(&mut self, moment: &Moment<'_>, steps: &Steps) -> Vec<Placement> {
        let state = moment.state;
        let wall = moment.wall;
        let now = moment.at;
        if self.retry_at.is_some_and(|at| at <= now) {
            self.retry_at = None;
            self.retried_at = Some(now);
            self.waiting.append(&mut self.unschedulable);
        }
        if self.waiting.is_empty() {
            return Vec::new();
        }
        let keys: Vec<ObjectKey> = std::iter::from_fn(|| self.waiting.pop_first())
            .take(BATCH_MAX)
            .collect();
        let due = keys.iter().filter(|key| !self.held.defers(key));
        let pods = due.filter_map(|key| state.get::<Pod>(key));
        let (set_aside, pods): (Vec<_>, Vec<_>) = pods
            .filter(|pod| wants_node(pod))
            .partition(|pod| steps.skips(COMPONENT, author(state, pod)));
        for pod in set_aside {
            self.unschedulable
                .insert(pod.metadata.key(), pod.spec.effective_priority());
        }
        let (batch, mut placements) = self.restrict(state, pods.into_iter(), wall);
        let pods: Vec<&Pod> = batch.iter().map(|restricted| &*restricted.pod).collect();
        let mut announced = ObjectKey::default();
        let decisions = self.scheduler.schedule_observed(&pods, &mut |pod| {
            let author = author(state, pod);
            if announced.name != author {
                announced = ObjectKey::cluster(author);
                steps.begin(Step::of_uid(COMPONENT, &announced));
            }
        });
        steps.begin(Step::whole(COMPONENT));
        let decided = batch.iter().zip(decisions);
        placements.extend(decided.map(|(pod, decision)| self.carry_out(state, pod, decision, wall)));
        placements
    }

    /// The pods that their volumes allow to be scheduled together, and the explanations of those that they hold back. Of pods that
    /// contend for a volume, all but the first wait for the next pass.
    fn restrict<'a>(
        &mut self,
        state: &'a State,
        pods: impl Iterator<Item = &'a Pod>,
        wall: Time,
    ) -> (Vec<Restriction<'a>>, Vec<Placement>) {
        let mut batch = Vec::new();
        let mut held = Vec::new();
        let mut contended = BTreeSet::new();
        for pod in pods {
            let priority = pod.spec.effective_priority();
            if Restriction::contends(state, pod, &contended) {
                self.waiting.insert(pod.metadata.key(), priority);
                continue;
            }
            match Restriction::of(state, pod) {
                Ok(restricted) => {
                    contended.extend(restricted.contended.iter().cloned());
                    batch.push(restricted);
                }
                Err(why) => {
                    self.scheduler.remove_pod(&pod.metadata.uid);
                    self.unschedulable.insert(pod.metadata.key(), priority);
                    let (changes, notes) = unscheduled(pod, "Unschedulable", why, "", wall);
                    held.push(Placement {
                        pod: pod.metadata.key(),
                        uid: pod.metadata.uid.clone(),
                        node: None,
                        marks: Vec::new(),
                        changes,
                        notes,
                    });
                }
            }
        }
        (batch, held)
    }

    fn carry_out(
        &mut self,
        state: &State,
        restricted: &Restriction<'_>,
        decision: Decision,
        wall: Time,
    ) -> Placement {
        let pod = &*restricted.pod;
        let mut evicted = Vec::new();
        let node = match &decision.outcome {
            Outcome::Bind { node } if !restricted.delays_binding() => Some(node.clone()),
            _ => None,
        };
        let (mut changes, mut notes) = match decision.outcome {
            Outcome::Bind { node } if restricted.delays_binding() => {
                self.scheduler.remove_pod(&decision.uid);
                self.unschedulable
                    .insert(decision.key.clone(), pod.spec.effective_priority());
                if restricted.holders.is_empty() {
                    (restricted.requests(&node), Vec::new())
                } else {
                    evicted.extend(
                        restricted
                            .holders
                            .iter()
                            .copied()
                            .filter(|one| !one.metadata.is_deleting()),
                    );
                    unscheduled(pod, "Unschedulable", restricted.reasons.join("; "), "", wall)
                }
            }
            // Bindings are reported together, see `binding_events`.
            Outcome::Bind { node } => (
                vec![restricted.with_claims(&node, bind(pod, node.clone()))],
                Vec::new(),
            ),
            Outcome::Preempt { node, victims, why } => {
                let priority = pod.spec.effective_priority();
                self.unschedulable.insert(decision.key.clone(), priority);
                evicted.extend(
                    victims
                        .iter()
                        .filter_map(|victim| pod_in(state.by_uid(&victim.uid)?)),
                );
                explain(restricted, &why, &node, wall)
            }
            Outcome::Wait(why) => {
                let priority = pod.spec.effective_priority();
                self.unschedulable.insert(decision.key.clone(), priority);
                explain(restricted, &why, "", wall)
            }
        };
        let mut marks = Vec::new();
        for victim in evicted {
            let (mark, eviction, note) = evict(pod, victim, wall);
            marks.push(mark);
            changes.push(eviction);
            notes.push(note);
        }
        Placement {
            pod: decision.key,
            uid: decision.uid,
            node,
            marks,
            changes,
            notes,
        }
    }

    /// Reverts a placement that was not carried out; the pod is retried before all others.
    pub(super) fn refused(&mut self, key: ObjectKey, uid: &str) {
        self.scheduler.remove_pod(uid);
        self.unschedulable.remove(&key);
        self.waiting.insert(key, i32::MAX);
    }
}

/// The uid that answers for a pod: its controller's, since all replicas of a template would stop the scheduler alike.
fn author<'a>(state: &State, pod: &'a Pod) -> &'a str {
    let is_beside = |uid: &&str| {
        let owner = state.by_uid(uid);
        owner.is_some_and(|owner| owner.meta().namespace == pod.metadata.namespace)
    };
    let controller = pod.metadata.controller().map(|owner| owner.uid.as_str());
    controller.filter(is_beside).unwrap_or(&pod.metadata.uid)
}

fn pod_in(object: &Object) -> Option<&Pod> {
    match object {
        Object::Pod(pod) => Some(pod),
        _ => None,
    }
}

fn wants_node(pod: &Pod) -> bool {
    pod.spec.node_name.is_empty()
        && !pod.metadata.is_deleting()
        && !pod.is_terminal()
        && pod.spec.other_scheduler().is_none()
}

fn uses_resources(pod: &Pod) -> bool {
    !pod.spec.node_name.is_empty() && !pod.is_terminal()
}

/// True if a change of a node may make room for an unschedulable pod.
fn differs_for_scheduling(before: &Node, after: &Node) -> bool {
    let statuses = |node: &Node| {
        node.status
            .conditions
            .iter()
            .map(|condition: &NodeCondition| (condition.r#type.clone(), condition.status))
            .collect::<Vec<_>>()
    };
    before.metadata.labels != after.metadata.labels
        || before.spec != after.spec
        || before.status.storage_drivers != after.status.storage_drivers
        || before.status.allocatable != after.status.allocatable
        || statuses(before) != statuses(after)
}

/// A scheduler with the nodes and pods of the state.
pub(crate) fn scheduler_of(state: &State, settings: &Settings) -> Scheduler {
    let mut scheduling = Scheduling::of(state);
    scheduling.fill(settings.scoring);
    scheduling.into_scheduler()
}
