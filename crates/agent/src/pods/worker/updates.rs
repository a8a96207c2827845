//! Updates a worker's observed state from its inbox and its own inspections.

use std::{collections::BTreeSet, sync::Arc};

use skep_agent_node::clock;
use skep_agent_runtime::{Container, ContainerId, RunState, blocking::blocking};
use skep_api::{PodPhase, Time};

use super::{
    examine,
    inbox::Updates,
    outcome::{Observation, Outcome, Problem},
    storage,
    task::Worker,
};
use crate::{
    eviction::Evicted,
    pods::lifecycle::{Failure, NO_DEVICES, Work},
};

impl Worker {
    pub(super) fn apply_updates(&mut self, updates: Updates) {
        if let Some(desired) = updates.desired {
            // A changed image has to be checked and pulled, also if the old one never started.
            let before = &self.desired.hashes;
            let is_same = |name: &String| before.get(name) == desired.hashes.get(name);
            self.observed.images.retain(|name, _| is_same(name));
            self.observed
                .failed
                .retain(|work, _| !matches!(work, Work::Image(name) if !is_same(name)));
            if desired.pod.spec != self.desired.pod.spec {
                self.observed
                    .failed
                    .retain(|work, _| !matches!(work, Work::Resize(_) | Work::ResizePod));
            }
            let reported = &desired.pod.status;
            let own = &mut self.observed.status;
            if desired.pod.is_terminal() && !matches!(own.phase, PodPhase::Succeeded | PodPhase::Failed) {
                // A client has ended the pod.
                (own.phase, own.reason, own.message) =
                    (reported.phase, reported.reason.clone(), reported.message.clone());
            }
            self.desired = desired;
        }
        if let Some(evicted) = updates.evicted {
            self.observed.evicted.get_or_insert(evicted);
        }
        if let Some(dead) = updates.dead {
            self.observed.dead = dead;
        }
        if let Some(away) = updates.engine_away {
            self.observed.engine_away = away;
        }
        if updates.retry || updates.engine_away == Some(false) {
            self.observed
                .failed
                .retain(|work, failure| is_own_fault(work, failure));
        }
        for (id, probed) in updates.probed {
            if self.probed.contains(&id) {
                self.observed.probes.insert(id, probed);
            }
        }
        if let Some((requested_at, containers)) = updates.listed {
            self.compare(requested_at, &containers);
            self.measure_storage();
        }
        for id in updates.touched {
            self.inspect(id);
        }
    }

    /// Compares what is known with the engine's list.
    pub(super) fn compare(&mut self, requested_at: Time, containers: &[Container]) {
        let missing = |id: &str| {
            let is_old = self.first_seen.get(id).is_some_and(|seen| *seen < requested_at);
            is_old && !containers.iter().any(|container| container.id == id)
        };
        let gone: Vec<String> = self
            .observed
            .all_runs()
            .map(|(_, run)| run.id.clone())
            .filter(|id| missing(id))
            .collect();
        for id in gone {
            self.observed.forget(&id);
        }
        for container in containers {
            let known = self
                .observed
                .all_runs()
                .find(|(_, run)| run.id == container.id)
                .map(|(_, run)| run);
            let has_changed = match known {
                None => true,
                Some(run) => matches!(container.state, RunState::Exited { .. }) != run.is_over(),
            };
            if has_changed {
                self.inspect(container.id.clone());
            }
        }
    }

    /// Checks whether the pod's emptyDir volumes and containers hold more than they may.
    pub(super) fn measure_storage(&mut self) {
        let pod = Arc::clone(&self.desired.pod);
        let has_ended = matches!(self.observed.status.phase, PodPhase::Succeeded | PodPhase::Failed);
        if has_ended || self.observed.evicted.is_some() || !storage::is_limited(&pod) {
            return;
        }
        let Ok(measuring) = Arc::clone(&self.measuring).try_lock_owned() else {
            return;
        };
        let running = self.observed.runs.iter().flat_map(|(name, runs)| {
            let running = runs.iter().filter(|run| run.is_running());
            running.map(|run| (name.clone(), run.id.clone()))
        });
        let running: Vec<_> = running.collect();
        let handles = Arc::clone(&self.handles);
        self.tasks.spawn(async move {
            let _weighing = measuring;
            let owned = handles.volumes.clone();
            let measured = Arc::clone(&pod);
            let mut exceeded = blocking(move || owned.exceeded(&measured))
                .await
                .map_err(|error| error.to_string());
            if storage::has_limit(&pod) && matches!(exceeded, Ok(None)) {
                let found = storage::exceeded(&*handles.runtime, &handles.volumes, &pod, &running).await;
                exceeded = found.map_err(|error| error.to_string());
            }
            if let Err(error) = &exceeded {
                tracing::warn!(pod = %pod.metadata.key(), error, "cannot measure the pod's disk usage");
            }
            let seen = exceeded.ok().flatten().map(over_limit).into_iter().collect();
            (None, Outcome::of(None, Ok(seen)))
        });
    }

    /// Inspects a container; if an inspection is in flight, once more after it.
    pub(super) fn inspect(&mut self, id: ContainerId) {
        if let Some(again) = self.inspecting.get_mut(&id) {
            *again = true;
            return;
        }
        self.inspecting.insert(id.clone(), false);
        let handles = Arc::clone(&self.handles);
        let desired = self.desired.clone();
        self.tasks.spawn(async move {
            let seen = examine::inspect(&handles.connector, &desired, &id).await;
            let seen = seen.map(|seen| vec![seen]);
            let done = seen.map_err(|error| (Vec::new(), Problem::engine("InspectError", &error)));
            (Some(id), Outcome::of(None, done))
        });
    }

    pub(super) fn record_first_seen(&mut self) {
        let now = clock::now();
        let ids: BTreeSet<&str> = self.observed.all_runs().map(|(_, run)| run.id.as_str()).collect();
        self.first_seen.retain(|id, _| ids.contains(id.as_str()));
        for id in ids {
            if !self.first_seen.contains_key(id) {
                self.first_seen.insert(id.to_owned(), now);
            }
        }
    }
}

fn over_limit(message: String) -> Observation {
    Observation::Evicted(Evicted { message, grace: None })
}

/// False for what may succeed now that something else has changed.
fn is_own_fault(work: &Work, failure: &Failure) -> bool {
    let lacks_object = matches!(
        failure.reason,
        "CreateContainerConfigError" | NO_DEVICES | super::image_policy::REASON | super::features::NO_RUNTIME
    );
    failure.count > 0 && !lacks_object && !matches!(work, Work::Volumes | Work::Address | Work::Devices)
}
