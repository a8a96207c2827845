//! Compresses entries: pods that differ only in name and uid are written once, followed by the names and uids of the
//! copies.
//!
//! A replica set creates hundreds of equal pods at once. Written in full they would make up most of the log, and every
//! replica would hold each pod's spec separately.

use skep_api::{Object, ObjectMeta, Pod};

use crate::{Change, Precondition, Refusal, Verb, compact::SharedParts};

/// Replaces pods that equal the one before them by [`Verb::CreateLike`].
pub fn fold_copies(changes: Vec<Change>) -> Vec<Change> {
    let mut folded: Vec<Change> = Vec::with_capacity(changes.len());
    let mut model = None;
    for mut change in changes {
        if let Verb::Create(object) = &change.verb
            && let Object::Pod(pod) = &**object
        {
            let like = model.is_some_and(|model| is_like(model_in(&folded, model), &change.only_if, pod));
            if like {
                let ObjectMeta { name, uid, .. } = &pod.metadata;
                change.verb = Verb::CreateLike {
                    name: name.clone(),
                    uid: uid.clone(),
                };
            } else {
                model = Some(folded.len());
            }
        }
        folded.push(change);
    }
    folded
}

fn model_in(folded: &[Change], index: usize) -> Option<&Pod> {
    match &folded[index].verb {
        Verb::Create(object) => match &**object {
            Object::Pod(pod) => Some(pod),
            _ => None,
        },
        _ => None,
    }
}

fn is_like(model: Option<&Pod>, only_if: &Precondition, pod: &Pod) -> bool {
    let model = model.filter(|_| *only_if == Precondition::default());
    model.is_some_and(|model| {
        let one = &model.metadata;
        let other = &pod.metadata;
        model.spec == pod.spec
            && model.status == pod.status
            && one.is_like(other)
            && one.resource_version == other.resource_version
    })
}

/// Expands [`Verb::CreateLike`], one change after the other.
#[derive(Debug)]
pub(crate) struct Copies {
    /// False if the entry contains no copies, so that no pod has to be remembered.
    any: bool,
    model: Option<Pod>,
}

impl Copies {
    pub(crate) fn among(changes: &[Change]) -> Self {
        let is_copy = |change: &Change| matches!(change.verb, Verb::CreateLike { .. });
        Self {
            any: changes.iter().any(is_copy),
            model: None,
        }
    }

    /// The change with its pod in full, and whether it was a copy.
    pub(crate) fn unfold(&mut self, change: Change, parts: &SharedParts) -> Result<(Change, bool), Refusal> {
        match change.verb {
            Verb::Create(mut object) => {
                if self.any {
                    // Once, and not for each copy.
                    parts.share(&mut object);
                    if let Object::Pod(pod) = &*object {
                        self.model = Some(Pod::clone(pod));
                    }
                }
                let verb = Verb::Create(object);
                Ok((Change { verb, ..change }, false))
            }
            Verb::CreateLike { name, uid } => {
                let model = self.model.as_ref().ok_or_else(nothing_before)?;
                let mut pod = model.clone();
                (pod.metadata.name, pod.metadata.uid) = (name, uid);
                let verb = Verb::Create(Box::new(pod.into()));
                Ok((Change { verb, ..change }, true))
            }
            verb => Ok((Change { verb, ..change }, false)),
        }
    }
}

pub(crate) fn nothing_before() -> Refusal {
    Refusal::Invalid("there is no pod before it in the entry that it could be like".to_owned())
}
