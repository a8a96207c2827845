//! [`ChangeReviews`]: holds back the changes of controllers until the webhooks and policies that match them have reviewed them.
//!
//! As with new pods, a reviewed change is written only when its controller proposes it again.

use std::{collections::BTreeMap, mem, time::Duration};

use serde_json::Value;
use skep_api::{EventType, Kind, Object, Time};
use skep_state::{Change, State, Verb};

use crate::{EventNote, Moment, Reconciled, Refused, Work, creation};

/// The most changes of one key in a review.
const CHANGES_MAX: usize = 64;

const RETRY_FIRST: Duration = Duration::from_secs(1);

/// After this long, the result of a review that nobody has requested again is forgotten.
const KEPT: Duration = Duration::from_secs(60);

/// The reviews in progress and their results, by the key that wants the changes.
#[derive(Debug, Default)]
pub struct ChangeReviews(BTreeMap<Work, Review>);

/// A change before and after its review.
#[derive(Clone, Debug)]
pub struct ReviewedChange {
    /// As its controller made it.
    pub proposed: Change,
    /// As it is to be written, or why it is refused.
    pub admitted: Result<Change, Refused>,
}

#[derive(Debug, Default)]
struct Review {
    is_running: bool,
    results: Vec<ReviewedChange>,
    /// Zero unless the last review refused a change.
    backoff: Duration,
    ended: Duration,
}

impl ChangeReviews {
    /// Leaves in `wanted` the changes up to the first that lacks its review: a later one, such as a status, may rely on it. Only
    /// deletions do not wait for one another. Returns changes whose review the caller has to begin, and to report to
    /// [`Self::finish`].
    pub fn gate(
        &mut self,
        moment: &Moment<'_>,
        (work, kind): (&Work, Option<Kind>),
        wanted: &mut Reconciled,
        needs_review: &dyn Fn(&Change) -> bool,
    ) -> Option<Vec<Change>> {
        let Some(first) = wanted.changes.iter().position(needs_review) else {
            if self.0.get(work).is_some_and(|review| !review.is_running) {
                self.0.remove(work);
            }
            return None;
        };
        let review = self.0.entry(work.clone()).or_default();
        let mut results = mem::take(&mut review.results);
        let mut held = Vec::new();
        let mut refusal = None;
        let author = kind
            .and_then(|kind| moment.state.object(kind, &work.key))
            .map(AsRef::as_ref);
        let mut holds_only_deletions = true;
        for change in wanted.changes.split_off(first) {
            let is_deletion = matches!(change.verb, Verb::Delete { .. });
            let may_pass = held.is_empty() || is_deletion && holds_only_deletions;
            let is_reviewed = needs_review(&change);
            let found = results
                .iter()
                .position(|result| is_same(&result.proposed, &change));
            match found.map(|index| results.remove(index).admitted) {
                None if may_pass && !is_reviewed => wanted.changes.push(change),
                Some(Ok(admitted)) if may_pass => wanted.changes.push(admitted),
                verdict => {
                    refusal = refusal.or_else(|| refused(moment.state, author, &change, &verdict?.err()?.0));
                    holds_only_deletions &= is_deletion;
                    held.extend(is_reviewed.then_some(change));
                }
            }
        }
        if wanted.changes.is_empty() {
            wanted.events.clear();
        }
        wanted.events.extend(refusal);
        let wait = (review.ended + review.backoff).saturating_sub(moment.at);
        if held.is_empty() || review.is_running {
            return None;
        }
        if !wait.is_zero() {
            wanted.again_at(moment.wall, moment.wall.plus(wait));
            return None;
        }
        review.is_running = true;
        held.truncate(CHANGES_MAX);
        Some(held)
    }

    /// Records the results of a review. The caller wakes the key.
    pub fn finish(&mut self, work: &Work, results: Vec<ReviewedChange>, at: Duration) {
        self.0
            .retain(|_, review| review.is_running || at < review.ended + KEPT);
        let review = self.0.entry(work.clone()).or_default();
        let backoff = if results.iter().all(|result| result.admitted.is_ok()) {
            Duration::ZERO
        } else {
            (review.backoff * 2).clamp(RETRY_FIRST, creation::RETRY_AFTER)
        };
        *review = Review {
            is_running: false,
            results,
            backoff,
            ended: at,
        };
    }
}

/// A controller puts the time of each pass into its changes, and draws the ports of a new Service anew.
fn is_same(reviewed: &Change, proposed: &Change) -> bool {
    let document = |change| serde_json::to_value(change).unwrap_or_default();
    reviewed == proposed
        || reviewed.only_if == proposed.only_if
            && !matches!(reviewed.verb, Verb::Delete { .. })
            && is_alike(&document(reviewed), &document(proposed))
}

fn is_alike(one: &Value, other: &Value) -> bool {
    const DRAWN: [&str; 3] = ["clusterIP", "clusterIPs", "nodePort"];
    match (one, other) {
        (Value::Object(one), Value::Object(other)) => {
            let is_equal = |(name, value): (&String, &Value)| {
                other
                    .get(name)
                    .is_some_and(|own| DRAWN.contains(&name.as_str()) || is_alike(value, own))
            };
            one.len() == other.len() && one.iter().all(is_equal)
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_alike(one, other))
        }
        (Value::String(one), Value::String(other)) if one != other => {
            one.parse::<Time>().is_ok() && other.parse::<Time>().is_ok()
        }
        _ => one == other,
    }
}

/// An event for the object. For one that does not exist yet, its owner gets it, or the object that the controller works for.
fn refused(state: &State, author: Option<&Object>, change: &Change, why: &str) -> Option<EventNote> {
    let (subject, reason, verb): (&Object, _, _) = match &change.verb {
        Verb::Create(object) => {
            let meta = object.meta();
            let owner = meta.controller().and_then(|owner| state.by_uid(&owner.uid));
            (
                owner.map(AsRef::as_ref).or(author).unwrap_or(object),
                "FailedCreate",
                "creating",
            )
        }
        Verb::Update(object) | Verb::UpdateStatus(object) => (object, "FailedUpdate", "updating"),
        Verb::Delete { kind, key, .. } => (state.object(*kind, key)?, "FailedDelete", "deleting"),
        Verb::All(changes) => {
            return changes
                .iter()
                .find_map(|change| refused(state, author, change, why));
        }
        _ => return None,
    };
    let message = format!("Error {verb}: {why}");
    Some(EventNote::about(
        subject,
        EventType::Warning,
        "admission",
        reason,
        message,
    ))
}

#[cfg(test)]
mod tests {
    use skep_api::{ObjectKey, Resource};
    use skep_state::DeleteOptions;
    use skep_test_kit::{at, pod};

    use super::*;
    use crate::Settings;

    fn work() -> Work {
        Work {
            controller: 0,
            key: ObjectKey::new("default", "web"),
        }
    }

    fn named(change: &Change) -> String {
        match &change.verb {
            Verb::Create(object) => object.meta().name.clone(),
            Verb::Delete { key, .. } => key.name.clone(),
            _ => unreachable!("the tests create and delete"),
        }
    }

    /// A creation that bears the time of its pass.
    fn create(name: &str, secs: u64) -> Change {
        let mut pod = pod(name).build();
        pod.metadata.creation_timestamp = Some(at(secs));
        Change::create(pod)
    }

    fn delete(name: &str) -> Change {
        Change::delete(&pod(name).build().into_object(), DeleteOptions::default())
    }

    /// The names that pass. Those that begin with `free` need no review, and those with `bad` are refused by it.
    fn propose(reviews: &mut ChangeReviews, secs: u64, changes: Vec<Change>) -> Vec<String> {
        let moment = Moment {
            state: &State::default(),
            wall: at(secs),
            at: Duration::from_secs(secs),
            leases: &|_| BTreeMap::new(),
            settings: &Settings::default(),
        };
        let mut wanted = Reconciled {
            changes,
            ..Reconciled::default()
        };
        let needs_review = |change: &Change| !named(change).starts_with("free");
        if let Some(held) = reviews.gate(&moment, (&work(), None), &mut wanted, &needs_review) {
            let results = held.into_iter().map(|proposed| ReviewedChange {
                admitted: if named(&proposed).starts_with("bad") {
                    Err(Refused("denied".to_owned()))
                } else {
                    Ok(proposed.clone())
                },
                proposed,
            });
            reviews.finish(&work(), results.collect(), moment.at);
        }
        wanted.changes.iter().map(named).collect()
    }

    #[test]
    fn a_change_waits_for_the_review_of_an_earlier_one() {
        let mut reviews = ChangeReviews::default();
        let changes = |secs| {
            ["free-1", "job", "free-2"]
                .map(|name| create(name, secs))
                .to_vec()
        };
        assert_eq!(propose(&mut reviews, 0, changes(0)), ["free-1"]);
        assert_eq!(propose(&mut reviews, 1, changes(1)), ["free-1", "job", "free-2"]);
    }

    #[test]
    fn a_review_is_no_permit_for_another_change() {
        let mut reviews = ChangeReviews::default();
        assert!(propose(&mut reviews, 0, vec![delete("a")]).is_empty());
        assert!(propose(&mut reviews, 0, vec![delete("b")]).is_empty());
        assert_eq!(propose(&mut reviews, 0, vec![delete("b")]), ["b"]);
    }

    #[test]
    fn a_refusal_holds_up_all_but_other_deletions() {
        let mut reviews = ChangeReviews::default();
        let changes = || vec![delete("bad"), delete("a"), create("free", 0)];
        assert!(propose(&mut reviews, 0, changes()).is_empty());
        assert_eq!(propose(&mut reviews, 0, changes()), ["a"]);
    }
}
