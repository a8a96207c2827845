//! [`PodReviews`]: holds back the pods that controllers create until webhooks and image policies have reviewed them.
//!
//! A reviewed pod is written only when its controller proposes it again, so that no decision outlives the state that it was
//! made on: a workload may be scaled down while a webhook takes its time.

use std::{collections::BTreeMap, mem, time::Duration};

use skep_api::{Condition, EventType, Object, ObjectMeta, Pod, Resource};
use skep_state::{Change, State, Verb};

use crate::{EventNote, Moment, Reconciled, Work, creation, pods::status_change};

/// The most pods of one workload in a review.
const PODS_MAX: usize = 32;

const RETRY_FIRST: Duration = Duration::from_secs(1);

/// After this long, the result of a review that nobody has requested again is forgotten.
const KEPT: Duration = Duration::from_secs(60);

/// The reviews in progress and their results, by the key that wants the pods.
#[derive(Debug, Default)]
pub struct PodReviews(BTreeMap<Work, Review>);

/// A pod before and after its review.
#[derive(Clone, Debug)]
pub struct ReviewedPod {
    /// As its controller made it.
    pub proposed: Pod,
    /// As it is to be written, or why it is refused.
    pub admitted: Result<Pod, String>,
}

#[derive(Debug, Default)]
struct Review {
    is_running: bool,
    results: Vec<ReviewedPod>,
    /// The reason, if the last review refused a pod.
    refusal: Option<String>,
    /// Zero unless the last review refused a pod.
    backoff: Duration,
    ended: Duration,
}

impl PodReviews {
    /// Replaces the new pods in `wanted` that need a review by their reviewed forms, and removes those that have none yet.
    /// Returns pods whose review the caller has to begin, and to report to [`Self::finish`].
    pub fn gate(
        &mut self,
        moment: &Moment<'_>,
        work: &Work,
        wanted: &mut Reconciled,
        needs_review: &dyn Fn(&Pod) -> bool,
    ) -> Option<Vec<Pod>> {
        let held = wanted
            .changes
            .extract_if(.., |change| new_pod(change).is_some_and(needs_review));
        let mut held: Vec<Pod> = held.filter_map(|change| new_pod(&change).cloned()).collect();
        if held.is_empty() {
            if self.0.get(work).is_some_and(|review| !review.is_running) {
                self.0.remove(work);
            }
            return None;
        }
        let review = self.0.entry(work.clone()).or_default();
        let has_released = release(moment.state, mem::take(&mut review.results), &mut held, wanted);
        correct_event(wanted);
        if let Some((why, pod)) = review.refusal.as_ref().zip(held.first()) {
            note_refusal(moment, pod, why, wanted);
        }
        let wait = (review.ended + review.backoff).saturating_sub(moment.at);
        if !wait.is_zero() {
            wanted.again_at(moment.wall, moment.wall.plus(wait));
        }
        // Released pods wake their controller, which then names the next ones.
        if review.is_running || has_released || !wait.is_zero() {
            return None;
        }
        review.is_running = true;
        held.truncate(PODS_MAX);
        Some(held)
    }

    /// Records the results of a review. The caller wakes the key.
    pub fn finish(&mut self, work: &Work, results: Vec<ReviewedPod>, at: Duration) {
        self.0
            .retain(|_, review| review.is_running || at < review.ended + KEPT);
        let review = self.0.entry(work.clone()).or_default();
        let refusal = results
            .iter()
            .find_map(|pod| pod.admitted.as_ref().err().cloned());
        let backoff = if refusal.is_none() {
            Duration::ZERO
        } else {
            (review.backoff * 2).clamp(RETRY_FIRST, creation::RETRY_AFTER)
        };
        *review = Review {
            is_running: false,
            results,
            refusal,
            backoff,
            ended: at,
        };
    }
}

/// Adds the admitted pods that are still wanted, and an event for a refusal; true if there were such pods.
fn release(state: &State, results: Vec<ReviewedPod>, held: &mut Vec<Pod>, wanted: &mut Reconciled) -> bool {
    let count = held.len();
    let mut refusal = None;
    for ReviewedPod { proposed, admitted } in results {
        match (
            admitted,
            held.iter().position(|pod| is_interchangeable(pod, &proposed)),
        ) {
            (_, None) => {}
            (Ok(pod), Some(position)) => {
                held.remove(position);
                wanted.changes.push(Change::create(pod));
            }
            (Err(why), Some(_)) => {
                refusal = refusal.or_else(|| failed_create(state, &proposed.metadata, &why));
            }
        }
    }
    wanted.events.extend(refusal);
    held.len() < count
}

/// Names may differ: those that matter, such as a stateful set's, are in the labels too.
fn is_interchangeable(pod: &Pod, other: &Pod) -> bool {
    pod.spec == other.spec && pod.metadata.is_like(&other.metadata)
}

fn failed_create(state: &State, pod: &ObjectMeta, why: &str) -> Option<EventNote> {
    let owner = state.by_uid(&pod.controller()?.uid)?;
    Some(EventNote::about(
        owner,
        EventType::Warning,
        "admission",
        "FailedCreate",
        format!("Error creating: {why}"),
    ))
}

/// Keeps the condition ReplicaFailure in the owner's status. Its controller expects the pods to be created, and would clear it.
fn note_refusal(moment: &Moment<'_>, pod: &Pod, why: &str, wanted: &mut Reconciled) -> Option<()> {
    let owner = moment.state.by_uid(&pod.metadata.controller()?.uid)?;
    let mut live = Object::clone(owner);
    let known = Condition::find(conditions(&mut live)?, creation::REPLICA_FAILURE).cloned();
    let mut next = live.clone();
    wanted.changes.retain(|change| match &change.verb {
        Verb::UpdateStatus(status) if change.only_if.uid.as_ref() == Some(&owner.meta().uid) => {
            next.copy_status(status);
            false
        }
        _ => true,
    });
    let list = conditions(&mut next)?;
    if Condition::find(list, creation::REPLICA_FAILURE).is_none() {
        list.extend(known);
        creation::note_failure(list, Some(why.to_owned()), moment.wall);
    }
    wanted.changes.extend((next != live).then(|| status_change(next)));
    Some(())
}

fn conditions(owner: &mut Object) -> Option<&mut Vec<Condition>> {
    match owner {
        Object::ReplicaSet(set) => Some(&mut set.status.conditions),
        Object::ReplicationController(set) => Some(&mut set.status.conditions),
        Object::StatefulSet(set) => Some(&mut set.status.conditions),
        Object::DaemonSet(set) => Some(&mut set.status.conditions),
        Object::Job(job) => Some(&mut job.status.conditions),
        _ => None,
    }
}

/// Makes the controller's event name the pods that are created in fact.
fn correct_event(wanted: &mut Reconciled) {
    let pods: Vec<&Pod> = wanted.changes.iter().filter_map(new_pod).collect();
    let planned = wanted
        .events
        .extract_if(.., |event| event.reason == "SuccessfulCreate")
        .last();
    if let Some(planned) = planned {
        let messages = creation::describe("Created", &pods).into_iter();
        wanted.events.extend(messages.map(|message| EventNote {
            message,
            ..planned.clone()
        }));
    }
}

fn new_pod(change: &Change) -> Option<&Pod> {
    match &change.verb {
        Verb::Create(object) => Pod::from_object(object),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use skep_api::ObjectKey;
    use skep_test_kit::{at, pod};

    use super::*;
    use crate::Settings;

    fn work() -> Work {
        Work {
            controller: 0,
            key: ObjectKey::new("default", "web"),
        }
    }

    /// Proposes pods; returns how many of them pass, and those to review.
    fn propose(reviews: &mut PodReviews, secs: u64, count: usize, image: &str) -> (usize, Option<Vec<Pod>>) {
        let moment = Moment {
            state: &State::default(),
            wall: at(secs),
            at: Duration::from_secs(secs),
            leases: &|_| BTreeMap::new(),
            settings: &Settings::default(),
        };
        let mut wanted = Reconciled {
            changes: vec![Change::create(pod("web").image(image).build()); count],
            ..Reconciled::default()
        };
        let requested = reviews.gate(&moment, &work(), &mut wanted, &|_| true);
        (wanted.changes.len(), requested)
    }

    fn reviewed(decide: fn(Pod) -> Result<Pod, String>) -> PodReviews {
        let mut reviews = PodReviews::default();
        let requested = propose(&mut reviews, 0, 3, "web:1").1.unwrap().into_iter();
        assert_eq!(
            propose(&mut reviews, 0, 3, "web:1"),
            (0, None),
            "one review at a time"
        );
        let results = requested.map(|proposed| ReviewedPod {
            admitted: decide(proposed.clone()),
            proposed,
        });
        reviews.finish(&work(), results.collect(), Duration::ZERO);
        reviews
    }

    #[test]
    fn only_pods_that_are_reviewed_and_still_wanted_pass() {
        assert_eq!(propose(&mut reviewed(Ok), 0, 1, "web:1"), (1, None));
        assert_eq!(propose(&mut reviewed(Ok), 0, 5, "web:1"), (3, None));
        assert!(matches!(propose(&mut reviewed(Ok), 0, 3, "web:2"), (0, Some(_))));
    }

    #[test]
    fn refused_pods_are_reviewed_again_after_a_pause() {
        let mut reviews = reviewed(|_| Err("denied".to_owned()));
        assert_eq!(propose(&mut reviews, 0, 3, "web:1"), (0, None));
        assert!(matches!(propose(&mut reviews, 1, 3, "web:1"), (0, Some(_))));
    }
}
