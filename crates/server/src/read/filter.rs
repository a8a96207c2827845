//! Filters of lists and watches.

use std::{collections::BTreeMap, sync::Arc};

use skep_access::Caller;
use skep_api::{FieldSelector, Kind, Object, ObjectKey, labels::LabelQuery};
use skep_server_rest::Selection;
use skep_state::{Compacted, State};

use super::kind_named;
use crate::failure::Failure;

/// Selects objects by kind, namespace, labels and fields.
#[derive(Clone, Debug)]
pub(crate) struct Filter {
    pub kind: Kind,
    /// `None` for all.
    pub namespace: Option<String>,
    labels: LabelQuery,
    fields: FieldSelector,
    reader: Option<Caller>,
}

impl Filter {
    /// Parses the parts of a request.
    pub(crate) fn parse(
        state: &State,
        kind: &str,
        namespace: &str,
        labels: &str,
        fields: &str,
    ) -> Result<Self, Failure> {
        let kind = kind_named(state, kind)?;
        Self::new(Selection {
            kind,
            namespace,
            labels,
            fields,
        })
    }

    /// As [`Filter::parse`], for a kind that is already known.
    pub(crate) fn new(selection: Selection<'_>) -> Result<Self, Failure> {
        let Selection {
            kind,
            namespace,
            labels,
            fields,
        } = selection;
        let labels = LabelQuery::parse(labels).map_err(|error| Failure::BadRequest(error.to_string()))?;
        let fields =
            FieldSelector::parse(kind, fields).map_err(|error| Failure::BadRequest(error.to_string()))?;
        let namespace = Some(namespace)
            .filter(|name| kind.namespaced() && !name.is_empty())
            .map(str::to_owned);
        Ok(Self {
            kind,
            namespace,
            labels,
            fields,
            reader: None,
        })
    }

    /// Leaves out the objects that are hidden from the caller.
    pub(crate) fn seen_by(mut self, caller: &Caller) -> Self {
        // Without the audit trail, which a watch would keep open.
        self.reader = Some(Caller::new(caller.user.clone()));
        self
    }

    /// True if the filter selects the object.
    pub(crate) fn matches(&self, object: &Object) -> bool {
        object.kind() == self.kind
            && self
                .namespace
                .as_ref()
                .is_none_or(|namespace| *namespace == object.meta().namespace)
            && self.labels.matches(&object.meta().labels)
            && self.fields.matches(object)
            && self.reader.as_ref().is_none_or(|reader| reader.sees(object))
    }

    /// The selected objects in the order of their keys, starting after `after`.
    pub(crate) fn select<'a>(
        &'a self,
        state: &'a State,
        after: Option<&ObjectKey>,
    ) -> Box<dyn Iterator<Item = &'a Arc<Object>> + Send + 'a> {
        if let (Some(key), None) = (self.only_key(), after) {
            let object = state.object(self.kind, &key);
            return Box::new(object.filter(|object| self.matches(object)).into_iter());
        }
        if let (Kind::Pod, Some(node)) = (self.kind, self.fields.exact("spec.nodeName")) {
            let after = after.cloned();
            let keys = state.pods_on(node).map(|pod| pod.metadata.key());
            let pods = keys.filter(move |key| after.as_ref().is_none_or(|after| key > after));
            let pods = pods.filter_map(|key| state.object(Kind::Pod, &key));
            return Box::new(pods.filter(|object| self.matches(object)));
        }
        let objects = state.objects_after(self.kind, self.namespace.as_deref(), after);
        Box::new(objects.filter(|object| self.matches(object)))
    }

    /// As [`Filter::select`] at an earlier revision, by undoing the changes since.
    pub(super) fn select_at<'a>(
        &'a self,
        state: &'a State,
        revision: u64,
        after: Option<&ObjectKey>,
    ) -> Result<Vec<&'a Arc<Object>>, Compacted> {
        let mut objects = BTreeMap::new();
        for event in state.changes_since(revision)? {
            if event.kind == self.kind && after.is_none_or(|after| *event.key > *after) {
                let before = event.before.as_ref().filter(|object| self.matches(object));
                objects
                    .entry((&event.key.namespace, &event.key.name))
                    .or_insert(before);
            }
        }
        for object in self.select(state, after) {
            let meta = object.meta();
            objects
                .entry((&meta.namespace, &meta.name))
                .or_insert(Some(object));
        }
        Ok(objects.into_values().flatten().collect())
    }

    /// The key of the only object that can match, as in the lists of `kubectl wait`.
    fn only_key(&self) -> Option<ObjectKey> {
        let name = self.fields.exact("metadata.name")?;
        match &self.namespace {
            Some(namespace) => Some(ObjectKey::new(namespace, name)),
            None => (!self.kind.namespaced()).then(|| ObjectKey::cluster(name)),
        }
    }
}
