//! Index of label selectors: finds the owners that select an object, and the unmanaged objects that an owner selects,
//! without a full scan.
//!
//! An owner is indexed under one label that its selector requires, an unmanaged object under each of its labels. Labels are
//! hashed, so candidates have to be compared with the selector.

use std::{borrow::Cow, sync::Arc};

use imbl::OrdSet;
use skep_api::{Kind, LabelSelector, Object, ObjectKey, ObjectMeta, StringMap};

/// Labels are stored as hashes, so an entry is a few words.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Selection {
    owners: Filed,
    unmanaged: Filed,
    /// All pods, for Services.
    pods: Filed,
}

type Filed = OrdSet<(Kind, u64, Arc<ObjectKey>)>;

/// Stands for selectors that require no specific label: no label has an empty key.
const ANY: (&str, &str) = ("", "");

impl Selection {
    /// The owners of this kind that may select an object with these labels, without duplicates.
    pub(crate) fn selecting<'a>(
        &'a self,
        kind: Kind,
        namespace: &'a str,
        labels: &'a StringMap,
    ) -> impl Iterator<Item = &'a ObjectKey> + use<'a> {
        let labels = labels.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let numbers = labels.chain([ANY]).map(move |label| number(namespace, label));
        numbers.flat_map(move |number| under(&self.owners, kind, number))
    }

    /// The unmanaged objects of this kind that the selector may match; `None` if the index cannot narrow them down.
    pub(crate) fn unmanaged<'a>(
        &'a self,
        kind: Kind,
        namespace: &str,
        selector: &LabelSelector,
    ) -> Option<impl Iterator<Item = &'a ObjectKey> + use<'a>> {
        let labels = selector.match_labels.iter();
        let numbers = labels.map(|(key, value)| number(namespace, (key, value)));
        let rarest = rarest(&self.unmanaged, kind, numbers.collect())?;
        Some(under(&self.unmanaged, kind, rarest))
    }

    /// The pods that may have all these labels; none where there are no labels.
    pub(crate) fn pods<'a>(
        &'a self,
        namespace: &str,
        labels: &StringMap,
    ) -> impl Iterator<Item = &'a ObjectKey> + use<'a> {
        let numbers = labels.iter().map(|(key, value)| number(namespace, (key, value)));
        let rarest = rarest(&self.pods, Kind::Pod, numbers.collect());
        rarest
            .into_iter()
            .flat_map(move |number| under(&self.pods, Kind::Pod, number))
    }

    /// Updates the index for a change; `None` means that the object did not exist before, or no longer exists.
    pub(crate) fn follow(&mut self, key: &Arc<ObjectKey>, before: Option<&Object>, after: Option<&Object>) {
        let Some(kind) = before.or(after).map(Object::kind) else {
            return;
        };
        let old = before.and_then(selector_of);
        let new = after.and_then(selector_of);
        if old != new {
            let number = |selector: Cow<'_, LabelSelector>| number(&key.namespace, indexed_label(&selector));
            refile(
                &mut self.owners,
                kind,
                key,
                old.into_iter().map(number),
                new.into_iter().map(number),
            );
        }
        let labels = |of: fn(&Object) -> Option<&Labels>| (before.and_then(of), after.and_then(of));
        relabel(&mut self.unmanaged, kind, key, labels(unmanaged_labels));
        relabel(&mut self.pods, kind, key, labels(pod_labels));
    }
}

type Labels = StringMap;

/// The label selector of a workload or Service.
pub(crate) fn selector_of(owner: &Object) -> Option<Cow<'_, LabelSelector>> {
    match owner {
        Object::Job(job) => Some(job.selector()),
        Object::Service(service) => Some(Cow::Owned(LabelSelector {
            match_labels: service.spec.selector.clone(),
            ..LabelSelector::default()
        })),
        workload => workload.pod_selector(),
    }
}

/// True for an object that an owner with a matching selector may adopt.
pub(crate) fn is_unmanaged(object: &Object) -> bool {
    managed(object.kind()) && object.meta().controller().is_none()
}

/// Kinds whose objects are adopted by owners with a matching selector.
fn managed(kind: Kind) -> bool {
    matches!(kind, Kind::Pod | Kind::ReplicaSet | Kind::ControllerRevision)
}

fn unmanaged_labels(object: &Object) -> Option<&StringMap> {
    let ObjectMeta { labels, .. } = object.meta();
    is_unmanaged(object).then_some(labels)
}

fn pod_labels(object: &Object) -> Option<&StringMap> {
    match object {
        Object::Pod(pod) => Some(&pod.metadata.labels),
        _ => None,
    }
}

/// The label under which an owner is indexed: the longest, as it is likely to be the rarest.
fn indexed_label(selector: &LabelSelector) -> (&str, &str) {
    let labels = selector.match_labels.iter();
    let longest = labels.max_by_key(|(key, value)| key.len() + value.len());
    longest.map_or(ANY, |(key, value)| (key, value))
}

/// The label that the fewest objects have.
fn rarest(filed: &Filed, kind: Kind, numbers: Vec<u64>) -> Option<u64> {
    let mut files: Vec<_> = numbers
        .into_iter()
        .map(|number| (number, under(filed, kind, number)))
        .collect();
    // All are gone through at the same pace: the shortest ends it.
    while !files.is_empty() {
        for (number, file) in &mut files {
            if file.next().is_none() {
                return Some(*number);
            }
        }
    }
    None
}

/// Files an object under each of its labels, and no longer under those that it had.
fn relabel(
    filed: &mut Filed,
    kind: Kind,
    key: &Arc<ObjectKey>,
    (old, new): (Option<&Labels>, Option<&Labels>),
) {
    if old == new {
        return;
    }
    let numbers = |labels: Option<&Labels>| -> Vec<u64> {
        let labels = labels.into_iter().flatten();
        labels
            .map(|(name, value)| number(&key.namespace, (name, value)))
            .collect()
    };
    refile(
        filed,
        kind,
        key,
        numbers(old).into_iter(),
        numbers(new).into_iter(),
    );
}

fn refile(
    filed: &mut Filed,
    kind: Kind,
    key: &Arc<ObjectKey>,
    old: impl Iterator<Item = u64>,
    new: impl Iterator<Item = u64>,
) {
    for number in old {
        filed.remove(&(kind, number, key.clone()));
    }
    filed.extend(new.map(|number| (kind, number, key.clone())));
}

fn under(filed: &Filed, kind: Kind, number: u64) -> impl Iterator<Item = &ObjectKey> {
    let first = (kind, number, Arc::default());
    filed
        .range(first..)
        .take_while(move |(of, under, _)| (*of, *under) == (kind, number))
        .map(|(.., key)| &**key)
}

/// Hash of a namespace's label.
fn number(namespace: &str, (key, value): (&str, &str)) -> u64 {
    skep_api::hash::fnv(&[namespace, key, value].map(str::as_bytes))
}
