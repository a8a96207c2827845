//! Adapts entries to the format that the servers have agreed on, and raises that format.

use std::sync::Arc;

use skep_api::{Namespace, Object, format};

use crate::{
    Applied, Change, Effect, Entry, Outcome, Refusal, State, Verb,
    format::{Format, TooNew},
};

impl Entry {
    /// Checks whether this program can apply the entry. If not, it has to stop: its state would diverge from the cluster's.
    ///
    /// # Errors
    /// If the entry raises the format beyond what this program supports.
    pub fn check(&self) -> Result<(), TooNew> {
        self.changes.iter().try_for_each(|change| match &change.verb {
            Verb::Raise(format) => format.check(),
            _ => Ok(()),
        })
    }

    /// Adapts the entry to a cluster of this format, see [`Agreed`].
    pub fn agreed(self, format: u32) -> Agreed {
        let mut refused = Vec::new();
        let mut changes = Vec::with_capacity(self.changes.len());
        let count = self.changes.len();
        for (position, change) in self.changes.into_iter().enumerate() {
            match fitted(change, format) {
                Ok(change) => changes.push(change),
                Err(refusal) => refused.push((position, refusal)),
            }
        }
        // A request is atomic: it is carried out as a whole, or not at all.
        let nothing = !refused.is_empty() && (changes.is_empty() || !self.request_id.is_empty());
        if nothing && let Some((_, first)) = refused.first().cloned() {
            refused = (0..count).map(|position| (position, first.clone())).collect();
        }
        Agreed {
            entry: (!nothing).then_some(Self { changes, ..self }),
            refused,
        }
    }
}

/// An entry adapted to a format: fields that older servers do not know are removed from objects, and changes with kinds or
/// verbs that they do not know are refused.
#[derive(Debug)]
pub struct Agreed {
    /// The entry to propose; `None` if every change was refused.
    pub entry: Option<Entry>,
    refused: Vec<(usize, Refusal)>,
}

impl Agreed {
    /// Merges the outcomes of the remaining changes with those of the refused ones: one for each original change.
    pub fn outcomes(self, mut outcomes: Vec<Outcome>) -> Vec<Outcome> {
        for (position, refusal) in self.refused {
            outcomes.insert(position.min(outcomes.len()), Err(refusal));
        }
        outcomes
    }
}

fn fitted(change: Change, format: u32) -> Result<Change, Refusal> {
    let Change { only_if, verb } = change;
    let since = verb.since();
    if since > format {
        return Err(newer("this change", since, format));
    }
    let object = |object: Box<Object>| {
        let kind = object.kind();
        let fitted = format::fitted(*object, format);
        fitted
            .map(Box::new)
            .map_err(|found| newer(kind.as_str(), found.since, format))
    };
    let verb = match verb {
        Verb::Create(new) => Verb::Create(object(new)?),
        Verb::Update(new) => Verb::Update(object(new)?),
        Verb::UpdateStatus(new) => Verb::UpdateStatus(object(new)?),
        Verb::By(author, change) => Verb::By(author, Box::new(fitted(*change, format)?)),
        Verb::All(changes) => {
            let changes = changes.into_iter().map(|change| fitted(change, format));
            Verb::All(changes.collect::<Result<_, _>>()?)
        }
        Verb::Delete { kind, .. } if kind.since() > format => {
            return Err(newer(kind.as_str(), kind.since(), format));
        }
        other => other,
    };
    Ok(Change { only_if, verb })
}

fn newer(what: &str, since: u32, format: u32) -> Refusal {
    Refusal::Invalid(format!(
        "{what} needs all servers at format {since}, and the cluster is at {format}: upgrade the servers that `skep member list` shows with an older one"
    ))
}

impl State {
    /// Switches to another format. Data derived from the objects is recomputed, as its rules may have changed.
    pub(crate) fn raise(&mut self, format: Format) -> Outcome {
        if format.number <= self.format.number {
            let number = self.format.number;
            return Err(Refusal::Invalid(format!("the format is {number} already")));
        }
        self.format = format;
        self.define_bundled();
        self.recount_quotas();
        // An outcome needs an object, although this change is about none.
        Ok(Applied {
            revision: self.revision,
            object: Arc::new(Namespace::default().into()),
            effect: Effect::Nothing,
        })
    }
}
