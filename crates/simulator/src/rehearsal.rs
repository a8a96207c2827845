//! [`Rehearsal`]: applies the objects of a release to a copy of a cluster, and plays their rollout.

use std::time::Duration;

use serde_json::Value;
use skep_api::{
    Condition, Event, EventType, Kind, Node, Object, ObjectKey, Pod, Quantity, Time,
    admit::Validation,
    health::{Health, Rule},
    merge::merge_patch,
    validate,
};
use skep_controllers::{Settings, topmost_owner};
use skep_state::{Change, DeleteOptions, State};

use crate::{Simulation, steps, what_if::suspend_cron_jobs};

const TICK: Duration = Duration::from_secs(10);

/// A rollout has ended when nothing has changed for this long.
const REST: Duration = Duration::from_mins(2);

const DURATION_MAX: Duration = Duration::from_hours(1);

/// The kinds whose changes matter to pods. The others are only validated.
const UPDATED: [Kind; 8] = [
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::DaemonSet,
    Kind::PersistentVolumeClaim,
    Kind::Namespace,
    Kind::LimitRange,
    Kind::ResourceQuota,
    Kind::WorkloadTier,
];

/// A release on its way into a simulated cluster. Objects that the release drops stay, as they do until it is healthy.
pub struct Rehearsal {
    simulation: Simulation,
    /// The workloads and pods that were written since the last wait.
    awaited: Vec<(Kind, ObjectKey)>,
}

/// Why an object does not get through.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Setback {
    /// The server refuses it or its pods, for this reason.
    Refused(String),
    /// No node takes one of its pods.
    Unplaced {
        /// In the scheduler's words.
        reason: String,
        /// The resource, and how much more of it the node with the most would need.
        lack: Option<(String, Quantity)>,
    },
    /// Its rollout does not end by itself, as with a manual step.
    Unfinished,
}

impl Rehearsal {
    /// Begins with a cluster's state at the time of its copy.
    pub fn of(state: &State, now: Time) -> Self {
        let mut simulation = Simulation::resume(state, Settings::default(), now);
        suspend_cron_jobs(&mut simulation);
        Self {
            simulation,
            awaited: Vec::new(),
        }
    }

    /// The simulated cluster.
    pub fn state(&self) -> &State {
        &self.simulation.state
    }

    /// Writes a manifest of a built-in kind, which has its namespace.
    ///
    /// # Errors
    /// If a server would refuse it.
    pub fn apply(&mut self, document: &Value) -> Result<(), Setback> {
        let state = self.simulation.state.clone();
        let refused = |causes: Vec<_>| Setback::Refused(steps::describe(&causes));
        let decode = |document| {
            state
                .decode(document, Validation::Warn)
                .map(|decoded| decoded.object)
                .map_err(refused)
        };
        let mut object = decode(document.clone())?;
        let (kind, key) = (object.kind(), object.key());
        let live = state.object(kind, &key);
        let change = match live {
            Some(live) if UPDATED.contains(&kind) => {
                object = decode(merged(live, document))?;
                let immutable = validate::update(live, &object);
                if !immutable.is_empty() {
                    return Err(refused(immutable));
                }
                skep_admission::check(&state, &object).map_err(refused)?;
                Change::update(object)
            }
            Some(_) => return Ok(()),
            None => {
                steps::ensure_namespace(&mut self.simulation, &key).map_err(Setback::Refused)?;
                self.run_for(Duration::from_secs(1));
                skep_admission::object(&self.simulation.state, &mut object).map_err(refused)?;
                if let Object::CronJob(cron_job) = &mut object {
                    cron_job.spec.suspend = true;
                }
                Change::create(object)
            }
        };
        steps::write(&mut self.simulation, change).map_err(Setback::Refused)?;
        if matches!(
            kind,
            Kind::Deployment | Kind::StatefulSet | Kind::DaemonSet | Kind::Job | Kind::Pod
        ) {
            self.awaited.push((kind, key));
        }
        Ok(())
    }

    /// Deletes an object with its pods, as the end of a hook does.
    pub fn remove(&mut self, kind: Kind, key: &ObjectKey) {
        let state = self.simulation.state.clone();
        let at_once = || DeleteOptions {
            grace_seconds: Some(0),
            ..DeleteOptions::default()
        };
        if let Some(live) = state.object(kind, key) {
            let all = state.owned_by(&live.meta().uid).chain([live]);
            self.simulation
                .write(all.map(|object| Change::delete(object, at_once())).collect());
        }
    }

    /// Runs until the workloads that were written have rolled out, and returns those that do not.
    pub fn wait(&mut self) -> Vec<(Kind, ObjectKey, Setback)> {
        let end = self.simulation.now + DURATION_MAX;
        let mut changed = self.simulation.now;
        let mut awaited = std::mem::take(&mut self.awaited);
        while !awaited.is_empty() && self.simulation.now < end.min(changed + REST) {
            let revision = self.state().revision();
            self.run_for(TICK);
            if self.state().revision() != revision {
                changed = self.simulation.now;
            }
            awaited.retain(|(kind, key)| !is_rolled_out(self.state(), *kind, key));
        }
        let judged = awaited.into_iter().map(|(kind, key)| {
            let setback = setback(self.state(), kind, &key);
            (kind, key, setback)
        });
        judged.collect()
    }

    fn run_for(&mut self, time: Duration) {
        let ran = self.simulation.run_until(self.simulation.now + time, |_| {});
        ran.expect("only the steps of a scenario fail");
    }
}

/// A copy has masked annotations, and fields that the cluster has set.
fn merged(live: &Object, wanted: &Value) -> Value {
    let mut document = live.to_value();
    if let Some(spec) = document.get_mut("spec").and_then(Value::as_object_mut) {
        spec.retain(|field, _| !["template", "strategy", "updateStrategy"].contains(&field.as_str()));
    }
    if let Some(annotations) = document
        .pointer_mut("/metadata/annotations")
        .and_then(Value::as_object_mut)
    {
        annotations.retain(|_, text| text != skep_api::MASKED);
    }
    merge_patch(&document, wanted)
}

fn pods_of<'a>(state: &'a State, kind: Kind, key: &'a ObjectKey) -> impl Iterator<Item = &'a Pod> {
    let pods = state.list::<Pod>(Some(&key.namespace));
    pods.filter(move |pod| !pod.metadata.is_deleting() && topmost_owner(state, pod) == (kind, key.clone()))
}

/// A Job only has to start: its run time is unknown.
fn is_rolled_out(state: &State, kind: Kind, key: &ObjectKey) -> bool {
    let Some(object) = state.object(kind, key) else {
        return false;
    };
    match object.progress() {
        Some(progress) => progress.is_complete(Rule::Kubectl) && object.health() == Health::Healthy,
        None => pods_of(state, kind, key).any(|pod| !pod.spec.node_name.is_empty()),
    }
}

fn setback(state: &State, kind: Kind, key: &ObjectKey) -> Setback {
    if let Some(pod) = pods_of(state, kind, key)
        .find(|pod| pod.spec.node_name.is_empty() && pod.spec.scheduling_gates.is_empty())
    {
        let scheduled = Condition::find(&pod.status.conditions, "PodScheduled");
        return Setback::Unplaced {
            reason: scheduled.map_or_default(|condition| condition.message.clone()),
            lack: lack(state, pod),
        };
    }
    let uid = state
        .object(kind, key)
        .map_or_default(|object| object.meta().uid.as_str());
    let is_own = |other: &str| other == uid || state.owned_by(uid).any(|child| child.meta().uid == other);
    let events = state.list::<Event>(Some(&key.namespace));
    let refusals = events.filter(|event| {
        event.r#type == EventType::Warning
            && event.reason == "FailedCreate"
            && is_own(&event.involved_object.uid)
    });
    let last = refusals.max_by_key(|event| event.last_timestamp);
    last.map_or(Setback::Unfinished, |event| {
        Setback::Refused(event.message.clone())
    })
}

/// The first resource of which no ready node has enough.
fn lack(state: &State, pod: &Pod) -> Option<(String, Quantity)> {
    pod.requests().into_iter().find_map(|(resource, wanted)| {
        let missing = |node: &Node| {
            let running = state
                .pods_on(&node.metadata.name)
                .filter(|other| !other.is_terminal());
            let taken: i64 = running
                .filter_map(|other| Some(other.requests().get(&resource)?.millis()))
                .fold(0, i64::saturating_add);
            let room = node.status.allocatable.get(&resource).map_or(0, Quantity::millis);
            wanted.millis().saturating_add(taken).saturating_sub(room)
        };
        let least = state
            .list::<Node>(None)
            .filter(|node| node.is_ready())
            .map(missing)
            .min()?;
        let least = format!("{least}m").parse().ok().filter(|_| least > 0)?;
        Some((resource, least))
    })
}
