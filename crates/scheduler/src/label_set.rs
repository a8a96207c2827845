//! Label sets: the namespace and labels of a pod. Selectors are evaluated once for all pods with the same label set.

use std::collections::{BTreeMap, HashMap};

use skep_api::{LabelSelector, StringMap};

use crate::slab::Slab;

/// The namespace and labels of a pod: all that selectors match.
#[derive(Clone, Debug)]
pub(crate) struct LabelSet {
    pub(crate) namespace: String,
    pub(crate) labels: StringMap,
    /// True for terminating pods.
    pub(crate) deleting: bool,
    /// The terms that select it, ascending.
    pub(crate) terms: Vec<usize>,
    /// The placed pods with this label set.
    pub(crate) pods: Vec<u32>,
    templates: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct LabelSets {
    pub(crate) rows: Slab<LabelSet>,
    /// For lookups only: iteration order would not be deterministic.
    by_identity: HashMap<(String, StringMap, bool), usize>,
    /// By label; ascending.
    by_label: BTreeMap<(String, String), Vec<usize>>,
}

impl LabelSets {
    /// Interns a label set; returns its number, and whether it is new.
    pub(crate) fn hold(&mut self, namespace: &str, labels: &StringMap, deleting: bool) -> (usize, bool) {
        let identity = (namespace.to_owned(), labels.clone(), deleting);
        if let Some(index) = self.by_identity.get(&identity) {
            self.rows[*index].templates += 1;
            return (*index, false);
        }
        let index = self.rows.insert(LabelSet {
            namespace: namespace.to_owned(),
            labels: labels.clone(),
            deleting,
            terms: Vec::new(),
            pods: Vec::new(),
            templates: 1,
        });
        for (key, value) in labels {
            self.by_label
                .entry((key.clone(), value.clone()))
                .or_default()
                .push(index);
        }
        self.by_identity.insert(identity, index);
        (index, true)
    }

    pub(crate) fn release(&mut self, index: usize) {
        self.rows[index].templates -= 1;
        if self.rows[index].templates > 0 {
            return;
        }
        let gone = self.rows.remove(index);
        for (key, value) in &gone.labels {
            let label = (key.clone(), value.clone());
            if let Some(label_sets) = self.by_label.get_mut(&label) {
                label_sets.retain(|label_set| *label_set != index);
                if label_sets.is_empty() {
                    self.by_label.remove(&label);
                }
            }
        }
        self.by_identity
            .remove(&(gone.namespace, gone.labels, gone.deleting));
    }

    /// The label sets with this label; all if `None`.
    pub(crate) fn with(&self, label: Option<&(String, String)>) -> Vec<usize> {
        match label {
            Some(label) => self.by_label.get(label).cloned().unwrap_or_default(),
            None => self.rows.iter().map(|(index, _)| index).collect(),
        }
    }
}

/// A label that every selected pod must have, if there is one.
pub(crate) fn anchor(selector: &LabelSelector) -> Option<(String, String)> {
    let (key, value) = selector.match_labels.iter().next()?;
    Some((key.clone(), value.clone()))
}
