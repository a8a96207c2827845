//! Writes an agent's report into an object that clients write too: read, merge, compare-and-set, and again after a conflict.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use skep_api::{Kind, Object, ObjectKey};
use skep_state::{Change, Outcome, Refusal, State};

/// A merge is abandoned after so many conflicts on its object, and is reported anew at the node's next heartbeat. Otherwise a user who
/// edits one pod without a pause could hold up all reports of its node, until the node counts as lost.
const CONFLICTS_MAX: u32 = 16;

type MakeChange = Box<dyn Fn(&State, &Object) -> Option<Change> + Send + Sync>;

/// A change that depends on the stored object. It is dropped if that object is gone or replaced.
pub(crate) struct Merge {
    kind: Kind,
    key: ObjectKey,
    uid: String,
    make: MakeChange,
    /// The index of its object's change in the entry that is being proposed.
    position: usize,
    /// False while that change belongs to an earlier merge.
    is_proposed: bool,
    conflicts: u32,
    /// The size of a pod's report.
    pub(super) bytes: usize,
    resend: Option<Resend>,
}

/// A session's flag: a pod's report was abandoned, so the agent has to send its statuses again. The server keeps no report for later,
/// since the agent may give a newer one to another server meanwhile.
#[derive(Clone, Default)]
pub(crate) struct Resend(Arc<AtomicBool>);

/// The positions of the objects in one entry, by uid. A further merge for one of them waits for the next entry, which keeps their order.
#[derive(Default)]
pub(super) struct Round(BTreeMap<String, usize>);

impl Resend {
    /// Reads and clears the flag.
    pub(crate) fn take(&self) -> bool {
        self.0.swap(false, Ordering::Relaxed)
    }
}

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
            position: 0,
            is_proposed: false,
            conflicts: 0,
            bytes: 0,
            resend: None,
        }
    }

    /// For a pod's report of this size: sets `resend` if the merge is abandoned.
    pub(crate) fn tracked(self, bytes: usize, resend: &Resend) -> Self {
        Self {
            bytes,
            resend: Some(resend.clone()),
            ..self
        }
    }

    /// True if the merge needs another entry after the one with these outcomes. Conflicts count for waiting merges too, so that
    /// their delays do not add up.
    pub(super) fn remains(&mut self, outcomes: &[Outcome]) -> bool {
        if !matches!(outcomes.get(self.position), Some(Err(Refusal::Conflict { .. }))) {
            return !self.is_proposed;
        }
        self.conflicts += 1;
        if self.conflicts < CONFLICTS_MAX {
            return true;
        }
        if self.is_proposed {
            tracing::warn!(kind = %self.kind, object = %self.key, "an object keeps changing: its status waits for the node's next heartbeat");
        }
        if let Some(resend) = &self.resend {
            resend.0.store(true, Ordering::Relaxed);
        }
        false
    }

    fn change(&self, state: &State) -> Option<Change> {
        let stored = state
            .object(self.kind, &self.key)
            .filter(|stored| stored.meta().uid == self.uid)?;
        let mut change = (self.make)(state, stored)?;
        change.only_if.revision = Some(stored.meta().revision());
        Some(change)
    }
}

impl Round {
    /// Adds the changes of the merges to the entry, and drops the merges that have none.
    pub(super) fn propose(&mut self, state: &State, merges: &mut Vec<Merge>, entry: &mut Vec<Change>) {
        merges.retain_mut(|merge| {
            if let Some(position) = self.0.get(&merge.uid) {
                merge.position = *position;
                merge.is_proposed = false;
                return true;
            }
            let Some(change) = merge.change(state) else {
                return false;
            };
            self.0.insert(merge.uid.clone(), entry.len());
            merge.position = entry.len();
            merge.is_proposed = true;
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
    fn words_after(races: usize, resend: &Resend) -> Vec<String> {
        let mut state = State::default();
        apply(&mut state, vec![Change::create(node("a").build())]);
        let report =
            |word| Merge::new(stored(&state), move |_, stored| Some(append(stored, word))).tracked(0, resend);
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
        let resend = Resend::default();
        assert_eq!(words_after(2, &resend), ["client", "client", "first", "second"]);
        assert!(!resend.take());
    }

    #[test]
    fn a_client_that_never_pauses_loses_no_write_and_the_reports_are_requested_again() {
        let resend = Resend::default();
        assert_eq!(
            words_after(usize::MAX, &resend),
            ["client"; CONFLICTS_MAX as usize]
        );
        assert!(resend.take());
        assert!(!resend.take());
    }
}
