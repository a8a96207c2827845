//! Applies log entries to the state.

use std::sync::Arc;

use skep_api::{Kind, Object, ObjectKey, Time};

use crate::{
    Applied, Change, Effect, Entry, Outcome, Refusal, State, StateEvent, Verb,
    compact::trim,
    copies::{Copies, nothing_before},
    requests::{CachedResult, OutcomeSummary},
    rules::{self, Step},
    senders::Arrival,
    weight::{BESIDES_TEXT, event_weight, outcome_weight},
};

impl State {
    /// Applies an entry; returns one outcome for each of its changes, in order.
    ///
    /// Deterministic: equal states and entries give equal states and outcomes. Each accepted change that has an effect
    /// increments the revision. Idempotent: an entry that was applied before, or whose request id is remembered, changes
    /// nothing and returns the earlier outcomes.
    pub fn apply(&mut self, entry: &Entry) -> Vec<Outcome> {
        self.apply_owned(entry.clone())
    }

    /// As [`State::apply`], taking ownership of the entry instead of copying its objects.
    pub fn apply_owned(&mut self, entry: Entry) -> Vec<Outcome> {
        let Some(sent) = entry.sent else {
            return self.apply_new(entry);
        };
        match self.senders.arrive(&sent) {
            Arrival::Again(outcomes) => outcomes.to_vec(),
            Arrival::Late => {
                let late = || Refusal::Invalid("nobody waits for this proposal any more".to_owned());
                entry.changes.iter().map(|_| Err(late())).collect()
            }
            Arrival::New => {
                let outcomes = self.apply_new(entry);
                self.senders.answer(&sent, &outcomes);
                outcomes
            }
        }
    }

    fn apply_new(&mut self, entry: Entry) -> Vec<Outcome> {
        if let Some(outcomes) = self.answered(&entry.request_id) {
            return outcomes;
        }
        self.history.now = entry.now;
        let mut copies = Copies::among(&entry.changes);
        let changes = entry.changes.into_iter();
        let outcomes: Vec<_> = changes
            .map(|change| {
                let (change, is_copy) = copies.unfold(change, &self.parts)?;
                self.apply_change(change, is_copy, entry.now)
            })
            .collect();
        let refused = !outcomes.is_empty() && outcomes.iter().all(Result::is_err);
        if !entry.request_id.is_empty() && !refused {
            let weight = outcomes.iter().map(outcome_weight).sum();
            self.requests.remember(&entry.request_id, &outcomes, weight);
        }
        outcomes
    }

    /// Dry run: the outcome that applying a change alone would have. Copies nothing but the object.
    pub fn try_change(&self, change: &Change, now: Time) -> Outcome {
        let (object, effect) = match self.decide(change.clone(), now, &mut Vec::new())? {
            Step::Nothing(object) => return Ok(unchanged(object)),
            Step::Put(object) if self.object(object.kind(), &object.key()).is_some() => {
                (object, Effect::Modified)
            }
            Step::Put(object) => (object, Effect::Added),
            Step::Remove(object) => (object, Effect::Removed),
        };
        let revision = self.revision + 1;
        Ok(Applied {
            revision,
            object: stamped(object, revision),
            effect,
        })
    }

    /// The outcomes of a request that was carried out, if it is remembered. For older requests, only the facts are kept and
    /// the objects are the current ones; if an object has been removed since, its outcome is a refusal with that reason.
    pub fn answered(&self, request_id: &str) -> Option<Vec<Outcome>> {
        Some(match self.requests.get(request_id)? {
            CachedResult::Answer(outcomes) => outcomes.into_owned(),
            CachedResult::Facts(facts) => facts.iter().map(|fact| fact.outcome(self)).collect(),
        })
    }

    /// The outcomes of a forwarded proposal, if its sender may still be waiting for them.
    pub fn answered_to(&self, sender: u64, number: u64) -> Option<&[Outcome]> {
        self.senders.answered(sender, number)
    }

    fn apply_change(&mut self, change: Change, is_copy: bool, now: Time) -> Outcome {
        let mut change = match change.verb {
            Verb::All(changes) => return self.apply_all(changes, now),
            Verb::Raise(format) => return self.raise(format),
            Verb::By(author, change) => {
                self.history.author = Some(author);
                let outcome = self.apply_change(*change, is_copy, now);
                self.history.author = None;
                return outcome;
            }
            _ => change,
        };
        let mut budgets = Vec::new();
        let weight = if is_copy {
            Some(BESIDES_TEXT)
        } else {
            added_weight(&change)
        };
        trim(&mut change.verb);
        let step = self.decide(change, now, &mut budgets)?;
        for budget in budgets {
            self.put(budget, None);
        }
        Ok(match step {
            Step::Nothing(object) => unchanged(object),
            Step::Put(object) => self.put(object, weight),
            Step::Remove(object) => self.remove(object),
        })
    }

    fn apply_all(&mut self, changes: Vec<Change>, now: Time) -> Outcome {
        let mut trial = self.clone();
        let mut last = Err(Refusal::Invalid("there is nothing to do".to_owned()));
        for change in changes {
            if matches!(change.verb, Verb::Raise(_)) {
                return Err(Refusal::Invalid("the format is raised by itself".to_owned()));
            }
            last = Ok(trial.apply_change(change, false, now)?);
        }
        *self = trial;
        last
    }

    /// Decides what becomes of the change's object. For an eviction, the updated budgets are added to `budgets`.
    fn decide(&self, mut change: Change, now: Time, budgets: &mut Vec<Object>) -> Result<Step, Refusal> {
        self.resolve_kind(&mut change.verb)?;
        let step = self.decide_verb(change, now, budgets)?;
        rules::establish(self, step, now)
    }

    fn decide_verb(&self, change: Change, now: Time, budgets: &mut Vec<Object>) -> Result<Step, Refusal> {
        let only_if = &change.only_if;
        match change.verb {
            Verb::Create(object) => {
                let step = rules::create(self, *object, only_if, now)?;
                if let Step::Put(object) = &step {
                    self.check_quotas(object, None)?;
                    self.check_claims(object, None)?;
                }
                Ok(step)
            }
            // Expanded before.
            Verb::CreateLike { .. } => Err(nothing_before()),
            Verb::Update(mut object) => {
                let current = rules::present(self, object.kind(), &object.key(), only_if)?;
                rules::date_secret(self.format(), current, &mut object, now);
                let step = rules::update(current, *object, self.format())?;
                if let Step::Put(object) = &step {
                    self.check_quotas(object, Some(current))?;
                    self.check_claims(object, Some(current))?;
                }
                Ok(step)
            }
            Verb::UpdateStatus(object) => {
                let current = rules::present(self, object.kind(), &object.key(), only_if)?;
                let step = rules::update_status(current, *object)?;
                if let Step::Put(object) = &step {
                    self.check_claims(object, Some(current))?;
                }
                Ok(step)
            }
            Verb::Delete { kind, key, options } => {
                let current = rules::present(self, kind, &key, only_if)?;
                rules::delete(current, &options, now, self.format())
            }
            Verb::Bind { pod, node } => {
                let current = rules::present(self, Kind::Pod, &pod, only_if)?;
                rules::bind(self, current, &node, now)
            }
            // Handled before.
            Verb::Raise(_) => Err(Refusal::Invalid("the format is raised by itself".to_owned())),
            // Split into its changes before.
            Verb::All(_) | Verb::By(..) => Err(Refusal::Invalid(
                "changes within changes are not taken".to_owned(),
            )),
            Verb::Evict { pod, options } => {
                let current = rules::present(self, Kind::Pod, &pod, only_if)?;
                let (taken_from, step) = rules::evict(self, current, &options, now)?;
                *budgets = taken_from;
                Ok(step)
            }
        }
    }

    /// `weight` is the memory that the change adds; `None` counts the whole object.
    fn put(&mut self, mut object: Object, weight: Option<u32>) -> Applied {
        self.parts.share(&mut object);
        let object = self.stamped(object);
        let (key, before) = self.tables.put(object.clone());
        self.define(&object);
        self.indexes.follow(&key, before.as_deref(), Some(&object));
        self.follow_quotas(before.as_deref(), Some(&object));
        let effect = if before.is_some() {
            Effect::Modified
        } else {
            Effect::Added
        };
        let weight = weight.unwrap_or_else(|| event_weight(&object));
        self.record(key, before, Some(object.clone()), &object, weight);
        Applied {
            revision: self.revision,
            object,
            effect,
        }
    }

    fn remove(&mut self, object: Object) -> Applied {
        let object = self.stamped(object);
        let removed = self.tables.remove(object.kind(), &object.key());
        self.undefine(&object);
        let (key, before) = removed.expect("what is removed was there");
        self.indexes.follow(&key, Some(&before), None);
        self.follow_quotas(Some(&before), None);
        let weight = event_weight(&object);
        self.record(key, Some(before), None, &object, weight);
        Applied {
            revision: self.revision,
            object,
            effect: Effect::Removed,
        }
    }

    fn stamped(&mut self, object: Object) -> Arc<Object> {
        self.revision += 1;
        stamped(object, self.revision)
    }

    fn record(
        &mut self,
        key: Arc<ObjectKey>,
        before: Option<Arc<Object>>,
        after: Option<Arc<Object>>,
        newest: &Object,
        weight: u32,
    ) {
        let event = StateEvent {
            time: self.history.now,
            author: self.history.author.clone(),
            revision: self.revision,
            kind: newest.kind(),
            key,
            before,
            after,
        };
        self.history.push(event, weight);
    }
}

/// The memory that a status update or binding adds to the history, beyond what the versions share; `None` for other
/// changes, which carry a whole object.
fn added_weight(change: &Change) -> Option<u32> {
    match &change.verb {
        // The versions of a custom object share nothing.
        Verb::UpdateStatus(object) if !object.kind().is_custom() => Some(event_weight(object)),
        Verb::Bind { .. } => Some(BESIDES_TEXT),
        _ => None,
    }
}

fn unchanged(object: Arc<Object>) -> Applied {
    Applied {
        revision: object.meta().revision(),
        object,
        effect: Effect::Nothing,
    }
}

fn stamped(mut object: Object, revision: u64) -> Arc<Object> {
    object.meta_mut().resource_version = revision.to_string();
    Arc::new(object)
}

impl OutcomeSummary {
    /// The outcome with the current version of the object; a refusal if the object has been removed since.
    pub(crate) fn outcome(&self, state: &State) -> Outcome {
        match self {
            Self::Applied {
                kind,
                key,
                uid,
                revision,
                effect,
            } => {
                let revision = *revision;
                let effect = *effect;
                let object = state.by_uid(uid).cloned().ok_or_else(|| Refusal::Conflict {
                    kind: *kind,
                    key: key.clone(),
                    why: format!(
                        "the request was carried out before, as revision {revision}, and it has gone since"
                    ),
                })?;
                Ok(Applied {
                    revision,
                    object,
                    effect,
                })
            }
            Self::Refused(refusal) => Err(refusal.clone()),
        }
    }
}
