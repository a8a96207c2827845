//! [`State`], the cluster state, and its read methods.

use std::sync::Arc;

use serde_json::Value;
use skep_api::{
    FieldError, Kind, LabelSelector, Object, ObjectKey, Pod, Resource, StringMap,
    admit::{self, Decoded, Validation},
    custom::Catalog,
    default,
};

use crate::{
    Compacted, Format, StateEvent,
    compact::SharedParts,
    history::History,
    indexes::{Indexes, Quotas},
    requests::Requests,
    selection::selector_of,
    senders::Senders,
    table::{Table, Tables},
    tallies::PodGroup,
};

/// The replicated state, plus a bounded history of its changes.
///
/// A clone costs a few reference counts and is not affected by later changes of the original. Equality compares objects,
/// revision and remembered outcomes, not the history.
#[derive(Clone, Debug, Default)]
pub struct State {
    pub(crate) format: Format,
    pub(crate) revision: u64,
    pub(crate) tables: Tables,
    /// Derived from the CustomResourceDefinitions in `tables`, and from the format. Every custom object has its definition here.
    pub(crate) catalog: Catalog,
    pub(crate) indexes: Indexes,
    pub(crate) quotas: Quotas,
    pub(crate) requests: Requests,
    pub(crate) senders: Senders,
    pub(crate) history: History,
    pub(crate) parts: SharedParts,
}

skep_api::declare_send_sync!(State);

impl State {
    /// The format that all servers have agreed on: the state and new proposals contain nothing newer. Code whose behaviour
    /// depends on the format checks it, so that replicas of different releases stay equal.
    pub fn format(&self) -> u32 {
        self.format.number
    }

    /// The revision of the last change; 0 before the first.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Finds built-in and custom kinds, and the definitions of the latter.
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// The kinds that clients can use: the built-in ones of the format, then the served custom ones.
    pub fn kinds(&self) -> impl Iterator<Item = Kind> {
        self.catalog.kinds().filter(|kind| kind.since() <= self.format())
    }

    /// The kinds that may have objects, served or not, in the order of creation.
    pub fn stored_kinds(&self) -> impl DoubleEndedIterator<Item = Kind> {
        self.tables.kinds()
    }

    /// Admits a document of a built-in or custom kind, see [`admit::decode_in`].
    ///
    /// # Errors
    /// Everything that is wrong with the document, at once.
    pub fn decode(&self, document: Value, validation: Validation) -> Result<Decoded, Vec<FieldError>> {
        let live = self.object_of(&document);
        admit::decode_in(&self.catalog, document, live, validation)
    }

    fn object_of(&self, document: &Value) -> Option<&Object> {
        let kind = self.catalog.kind_of(document).ok()?;
        let text = |field: &str| {
            document["metadata"][field]
                .as_str()
                .filter(|text| !text.is_empty())
        };
        let namespace = if kind.namespaced() {
            text("namespace").unwrap_or(default::NAMESPACE)
        } else {
            ""
        };
        self.object(kind, &ObjectKey::new(namespace, text("name")?))
            .map(AsRef::as_ref)
    }

    /// Every object, ordered by kind and key: definitions precede their objects.
    pub fn all_objects(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.tables.iter().flat_map(|table| table.range(None, None))
    }

    /// The object of this kind and name.
    pub fn object(&self, kind: Kind, key: &ObjectKey) -> Option<&Arc<Object>> {
        self.tables.get(kind)?.get(key)
    }

    /// The object of this type and name.
    pub fn get<K: Resource>(&self, key: &ObjectKey) -> Option<&K> {
        self.object(K::KIND, key)
            .and_then(|object| K::from_object(object))
    }

    /// All objects of a kind, or those of one namespace, in the order of their keys.
    pub fn objects<'a>(
        &'a self,
        kind: Kind,
        namespace: Option<&'a str>,
    ) -> impl Iterator<Item = &'a Arc<Object>> + use<'a> {
        self.objects_after(kind, namespace, None)
    }

    /// As [`State::objects`], from the first key after `after`: the next page of a list.
    pub fn objects_after<'a>(
        &'a self,
        kind: Kind,
        namespace: Option<&'a str>,
        after: Option<&ObjectKey>,
    ) -> impl Iterator<Item = &'a Arc<Object>> + use<'a> {
        let range = self.tables.get(kind).map(|table| table.range(namespace, after));
        range.into_iter().flatten()
    }

    /// All objects of a type, or those of one namespace, in the order of their keys.
    pub fn list<'a, K: Resource>(
        &'a self,
        namespace: Option<&'a str>,
    ) -> impl Iterator<Item = &'a K> + use<'a, K> {
        self.objects(K::KIND, namespace)
            .filter_map(|object| K::from_object(object))
    }

    /// The pods that are bound to a node, whatever their phase.
    pub fn pods_on<'a>(&'a self, node: &str) -> impl Iterator<Item = &'a Pod> + use<'a> {
        self.indexes.pods_on(node).filter_map(|key| self.get(key))
    }

    /// The pods that are bound to no node, whatever their phase.
    pub fn unbound_pods(&self) -> impl Iterator<Item = &Pod> {
        self.pods_on("")
    }

    /// The objects with an owner reference to this uid.
    pub fn owned_by<'a>(&'a self, uid: &str) -> impl Iterator<Item = &'a Arc<Object>> + use<'a> {
        self.indexes
            .owned_by(uid)
            .filter_map(|(kind, key)| self.object(kind, key))
    }

    /// Pods or replica sets of a namespace that match the selector and have no managing owner. Empty for other kinds, and
    /// for an empty selector.
    pub fn unmanaged<'a>(
        &'a self,
        kind: Kind,
        namespace: &'a str,
        selector: &'a LabelSelector,
    ) -> impl Iterator<Item = &'a Arc<Object>> + use<'a> {
        let by_label = self.indexes.selection.unmanaged(kind, namespace, selector);
        let all = by_label.is_none().then(|| self.indexes.owned_by(""));
        let all = all.into_iter().flatten();
        by_label
            .into_iter()
            .flatten()
            .chain(all.filter(move |(of, _)| *of == kind).map(|(_, key)| key))
            .filter(move |key| key.namespace == namespace && !selector.is_empty())
            .filter_map(move |key| self.object(kind, key))
            .filter(|object| selector.matches(&object.meta().labels))
    }

    /// The workloads or Services of this kind in a namespace whose selectors match these labels; nothing for other kinds, and
    /// no owner whose selector is empty.
    pub fn selecting<'a>(
        &'a self,
        kind: Kind,
        namespace: &'a str,
        labels: &'a StringMap,
    ) -> impl Iterator<Item = &'a Arc<Object>> + use<'a> {
        let keys = self.indexes.selection.selecting(kind, namespace, labels);
        keys.filter(move |key| key.namespace == namespace)
            .filter_map(move |key| self.object(kind, key))
            .filter(|owner| {
                selector_of(owner).is_some_and(|selector| !selector.is_empty() && selector.matches(labels))
            })
    }

    /// The pods of a namespace that have all these labels; none where there are no labels.
    pub fn pods_labelled<'a>(
        &'a self,
        namespace: &'a str,
        labels: &'a StringMap,
    ) -> impl Iterator<Item = &'a Pod> + use<'a> {
        let keys = self.indexes.selection.pods(namespace, labels);
        keys.filter(move |key| key.namespace == namespace)
            .filter_map(|key| self.get::<Pod>(key))
            .filter(move |pod| {
                let has = |(name, value): (&String, _)| pod.metadata.labels.get(name) == Some(value);
                labels.iter().all(has)
            })
    }

    /// The pods managed by the owner with this uid, counted by labels; none for jobs. Costs the same for thousands of pods as
    /// for a few.
    pub fn pods_managed_by(&self, uid: &str) -> &[PodGroup] {
        self.indexes.pods_managed_by(uid)
    }

    /// The object with this uid.
    pub fn by_uid(&self, uid: &str) -> Option<&Arc<Object>> {
        self.indexes
            .by_uid(uid)
            .and_then(|(kind, key)| self.object(kind, key))
    }

    /// The number of objects of a kind.
    pub fn count(&self, kind: Kind) -> usize {
        self.tables.get(kind).map_or(0, Table::len)
    }

    /// The number of objects.
    pub fn len(&self) -> usize {
        self.tables.iter().map(Table::len).sum()
    }

    /// True if there are no objects.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The changes after a revision, oldest first; empty for the present or a future revision.
    ///
    /// # Errors
    /// [`Compacted`] if the history no longer reaches back that far.
    pub fn changes_since(&self, revision: u64) -> Result<impl Iterator<Item = &Arc<StateEvent>>, Compacted> {
        self.history.since(revision)
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.format == other.format
            && self.revision == other.revision
            && self.tables == other.tables
            && self.requests == other.requests
            && self.senders == other.senders
    }
}
