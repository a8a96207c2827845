//! Property tests: invariants over random histories of proposals.

mod generate;
mod indexes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use proptest::prelude::*;
use skep_api::{Kind, Object, ObjectKey, ObjectMeta};
use skep_state::{Effect, Entry, Outcome, Restore, State, StateEvent, fold_copies};
use skep_test_kit::at;

use generate::proposals;
use indexes::{by_index, by_scan, objects, selected_by_index, selected_by_scan};

fn restored(state: &State) -> State {
    let mut restore = Restore::default();
    for record in state.records() {
        restore.push(&record).unwrap();
    }
    restore.finish().unwrap()
}

fn check_revisions(before: u64, state: &State, outcomes: &[Outcome]) {
    let effective = outcomes
        .iter()
        .flatten()
        .filter(|applied| applied.effect != Effect::Nothing);
    let revisions: Vec<_> = effective.map(|applied| applied.revision).collect();
    let expected: Vec<_> = (before + 1..=state.revision()).collect();
    assert_eq!(
        revisions, expected,
        "each effective change takes the next revision"
    );
}

fn check_nothing_lingers(state: &State) {
    for object in objects(state).values() {
        let meta = object.meta();
        let held = !meta.finalizers.is_empty()
            || matches!(&**object, Object::Namespace(space) if !space.spec.finalizers.is_empty())
            || meta.deletion_grace_period_seconds.unwrap_or(0) > 0;
        assert!(
            !meta.is_deleting() || held,
            "{} {} lingers",
            object.kind(),
            object.key()
        );
    }
}

fn check_event(event: &StateEvent) {
    let (Some(before), Some(after)) = (&event.before, &event.after) else {
        return;
    };
    let old = before.meta();
    let new = after.meta();
    assert_eq!(
        (&old.uid, old.creation_timestamp),
        (&new.uid, new.creation_timestamp)
    );
    assert_eq!(new.revision(), event.revision);
    assert!(new.generation == old.generation || new.generation == old.generation + 1);
    let same = intent(before) == intent(after);
    assert_eq!(
        new.generation == old.generation,
        same,
        "the generation counts changes of intent"
    );
    if old.is_deleting() {
        assert!(new.deletion_timestamp.is_some() && new.deletion_timestamp <= old.deletion_timestamp);
        assert!(new.deletion_grace_period_seconds <= old.deletion_grace_period_seconds);
        let had: BTreeSet<_> = old.finalizers.iter().collect();
        assert!(
            new.finalizers.iter().all(|name| had.contains(name)),
            "a finalizer was added to a deleted object"
        );
    }
}

/// The desired state of an object, without metadata, status and binding.
fn intent(object: &Object) -> Object {
    let mut object = object.clone();
    *object.meta_mut() = ObjectMeta::default();
    match &mut object {
        Object::Namespace(space) => space.status = Default::default(),
        Object::Node(node) => node.status = Default::default(),
        Object::Pod(pod) => {
            pod.status = Default::default();
            pod.spec.node_name.clear();
        }
        Object::Deployment(web) => web.status = Default::default(),
        Object::ReplicaSet(set) => set.status = Default::default(),
        _ => {}
    }
    object
}

/// The objects after replaying the events since a revision.
fn replayed(earlier: &State, state: &State) -> BTreeMap<(Kind, ObjectKey), Arc<Object>> {
    let mut all = objects(earlier);
    for event in state.changes_since(earlier.revision()).unwrap() {
        let id = (event.kind, (*event.key).clone());
        assert_eq!(
            all.get(&id),
            event.before.as_ref(),
            "an event's `before` is what was there"
        );
        match &event.after {
            Some(object) => all.insert(id, object.clone()),
            None => all.remove(&id),
        };
    }
    all
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn every_history_keeps_the_laws(proposals in proposals(), middle in any::<prop::sample::Index>()) {
        let mut state = State::default();
        let mut entries = Vec::new();
        let mut outcomes = Vec::new();
        let mut earlier = State::default();
        for (step, proposal) in proposals.iter().enumerate() {
            let entry = proposal.entry(&state, step);
            let before = state.clone();
            let answer = state.apply(&entry);
            check_revisions(before.revision(), &state, &answer);
            check_nothing_lingers(&state);
            prop_assert_eq!(by_index(&state), by_scan(&state));
            prop_assert_eq!(selected_by_index(&state), selected_by_scan(&state));
            if proposal.remembered || proposal.sent {
                let after = state.clone();
                prop_assert_eq!(&state.apply(&entry), &answer, "a retry is answered as before");
                prop_assert!(state == after, "a retry changes nothing");
            }
            entries.push(entry);
            outcomes.push(answer);
            if step == middle.index(proposals.len()) {
                earlier = state.clone();
            }
        }
        state.changes_since(0).unwrap().for_each(|event| check_event(event));
        prop_assert_eq!(replayed(&State::default(), &state), objects(&state));
        prop_assert_eq!(replayed(&earlier, &state), objects(&state));

        let mut replica = State::default();
        let answers: Vec<_> = entries.iter().map(|entry| replica.apply(entry)).collect();
        prop_assert!(replica == state, "two replicas that apply the same entries are equal");
        prop_assert_eq!(answers, outcomes);

        let restored = restored(&state);
        prop_assert!(restored == state, "a snapshot restores the state");
        prop_assert_eq!(by_index(&restored), by_index(&state));
        prop_assert_eq!(selected_by_index(&restored), selected_by_scan(&state));
        prop_assert!(restored.records().eq(state.records()), "equal states give equal snapshots");
        prop_assert!(restored.changes_since(state.revision()).is_ok());
    }

    #[test]
    fn a_restored_state_goes_on_like_the_original(proposals in proposals(), middle in any::<prop::sample::Index>()) {
        let mut state = State::default();
        let mut copy = None;
        for (step, proposal) in proposals.iter().enumerate() {
            let entry = proposal.entry(&state, step);
            let answer = state.apply(&entry);
            if let Some(copy) = &mut copy {
                prop_assert_eq!(State::apply(copy, &entry), answer);
            }
            if step == middle.index(proposals.len()) {
                copy = Some(restored(&state));
            }
        }
        prop_assert!(copy.is_some_and(|copy| copy == state));
    }

    #[test]
    fn a_refused_change_leaves_no_trace(proposals in proposals(), size in 1usize..6) {
        let mut state = State::default();
        for (number, proposals) in proposals.chunks(size).enumerate() {
            let changes = proposals.iter().enumerate();
            let changes = changes.filter_map(|(position, proposal)| proposal.change(&state, number * size + position));
            let entry = Entry { request_id: String::new(), sent: None, now: at(number as u64), changes: changes.collect() };
            let before = state.clone();
            let outcomes = state.apply(&entry);
            let all = entry.changes.iter().cloned().zip(&outcomes);
            let accepted = all.filter(|(_, outcome)| outcome.is_ok()).map(|(change, _)| change);

            let mut without = before.clone();
            let alone = without.apply(&Entry { changes: accepted.collect(), ..entry });
            prop_assert!(alone.iter().eq(outcomes.iter().filter(|outcome| outcome.is_ok())));
            prop_assert!(state == without, "the others do not notice that it was there");
            prop_assert_eq!(by_index(&state), by_index(&without));
            prop_assert!(state.records().eq(without.records()));
            let since = before.revision();
            prop_assert!(state.changes_since(since).unwrap().eq(without.changes_since(since).unwrap()));
            if alone.is_empty() {
                prop_assert!(state == before, "and on its own it changes nothing at all");
            }
        }
    }

    #[test]
    fn copies_that_are_encoded_once_come_to_the_same(proposals in proposals(), size in 1usize..9) {
        let mut state = State::default();
        let mut folding = State::default();
        for (number, proposals) in proposals.chunks(size).enumerate() {
            let changes = proposals.iter().enumerate();
            let changes = changes.filter_map(|(position, proposal)| proposal.change(&state, number * size + position));
            let entry = Entry { request_id: String::new(), sent: None, now: at(number as u64), changes: changes.collect() };
            let folded = Entry { changes: fold_copies(entry.changes.clone()), ..entry.clone() };
            let folded: Entry = serde_json::from_slice(&serde_json::to_vec(&folded).unwrap()).unwrap();
            prop_assert_eq!(state.apply(&entry), folding.apply(&folded));
            prop_assert!(state == folding);
            prop_assert_eq!(by_index(&state), by_index(&folding));
        }
    }

    #[test]
    fn an_entry_is_the_same_after_the_log(proposals in proposals()) {
        let mut state = State::default();
        for (step, proposal) in proposals.iter().enumerate() {
            let entry = proposal.entry(&state, step);
            let json = serde_json::to_vec(&entry).unwrap();
            prop_assert_eq!(&serde_json::from_slice::<Entry>(&json).unwrap(), &entry);
            state.apply(&entry);
        }
    }
}
