//! Writes an agent's report into an object that clients write too: read, merge, compare-and-set, and again after a conflict.

use std::collections::BTreeSet;

use skep_api::{Kind, Object, ObjectKey};
use skep_state::{Change, Outcome, Refusal, State};

/// After so many conflicts in a row, a merge is written without a revision. Or a user who edits one pod without a pause could hold
/// up all reports of its node, until the node counts as lost.
const CONFLICTS_MAX: u32 = 64;

type MakeChange = Box<dyn Fn(&State, &Object) -> Option<Change> + Send + Sync>;

/// A change that depends on the stored object. It is dropped if that object is gone or replaced.
pub(crate) struct Merge {
    kind: Kind,
    key: ObjectKey,
    uid: String,
    make: MakeChange,
    /// Its index in the entry that is being proposed.
    position: Option<usize>,
    conflicts: u32,
}

/// The uids of the objects in one entry. A further merge for one of them waits for the next entry, which keeps their order.
#[derive(Default)]
pub(super) struct Round(BTreeSet<String>);

impl Merge {
    /// `make` gets the stored object, and returns `None` if there is nothing to write.
    pub(crate) fn new(
        object: &Object,
        make: impl Fn(&State, &Object) -> Option<Change> + Send + Sync + 'static,
    ) -> Self {
        Self {
            kind: object.kind(),
            key: object.key(),
            uid: object.meta().uid.clone(),
            make: Box::new(make),
            position: None,
            conflicts: 0,
        }
    }

    /// True if it was not in the entry with these outcomes, or has met a conflict there.
    pub(super) fn remains(&mut self, outcomes: &[Outcome]) -> bool {
        let Some(position) = self.position.take() else {
            return true;
        };
        let has_conflict = matches!(outcomes.get(position), Some(Err(Refusal::Conflict { .. })));
        self.conflicts += u32::from(has_conflict);
        has_conflict && self.conflicts <= CONFLICTS_MAX
    }

    fn change(&self, state: &State) -> Option<Change> {
        let stored = state
            .object(self.kind, &self.key)
            .filter(|stored| stored.meta().uid == self.uid)?;
        let mut change = (self.make)(state, stored)?;
        if self.conflicts < CONFLICTS_MAX {
            change.only_if.revision = Some(stored.meta().revision());
        } else {
            tracing::warn!(kind = %self.kind, object = %self.key, "an object keeps changing: the node's report is written unconditionally");
        }
        Some(change)
    }
}

impl Round {
    /// Adds the changes of the merges to the entry, and drops the merges that have none.
    pub(super) fn propose(&mut self, state: &State, merges: &mut Vec<Merge>, entry: &mut Vec<Change>) {
        merges.retain_mut(|merge| {
            if self.0.contains(&merge.uid) {
                return true;
            }
            let Some(change) = merge.change(state) else {
                return false;
            };
            self.0.insert(merge.uid.clone());
            merge.position = Some(entry.len());
            entry.push(change);
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use skep_api::{Node, Resource};
    use skep_state::Entry;
    use skep_test_kit::{at, node};

    use super::*;

    fn apply(state: &mut State, changes: Vec<Change>) -> Vec<Outcome> {
        state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now: at(0),
            changes,
        })
    }

    fn stored(state: &State) -> &Object {
        state.object(Kind::Node, &ObjectKey::cluster("a")).unwrap()
    }

    fn append(stored: &Object, word: &str) -> Change {
        let mut node = Node::from_object(stored).unwrap().clone();
        node.status.volumes_in_use.push(word.to_owned());
        Change::update_status(node)
    }

    /// Writes two reports while a client overtakes so many entries.
    fn words_after(races: usize) -> Vec<String> {
        let mut state = State::default();
        apply(&mut state, vec![Change::create(node("a").build())]);
        let report = |word| Merge::new(stored(&state), move |_, stored| Some(append(stored, word)));
        let mut merges = vec![report("first"), report("second")];
        let mut races = 0..races;
        while !merges.is_empty() {
            let mut entry = Vec::new();
            Round::default().propose(&state, &mut merges, &mut entry);
            let foreign = races.next().map(|_| append(stored(&state), "client"));
            apply(&mut state, Vec::from_iter(foreign));
            let outcomes = apply(&mut state, entry);
            merges.retain_mut(|merge| merge.remains(&outcomes));
        }
        Node::from_object(stored(&state))
            .unwrap()
            .status
            .volumes_in_use
            .clone()
    }

    #[test]
    fn reports_keep_their_order_and_the_writes_that_overtake_them() {
        assert_eq!(words_after(2), ["client", "client", "first", "second"]);
    }

    #[test]
    fn a_client_that_never_pauses_does_not_starve_the_reports() {
        assert_eq!(words_after(usize::MAX).last().unwrap(), "second");
    }
}
