//! Pods chosen by their labels and those of their namespaces.

use skep_api::{LabelSelector, Namespace};

/// Pods chosen by their labels and those of their namespaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Selection {
    pub(crate) namespaces: Namespaces,
    pub(crate) pods: LabelSelector,
}

/// Where the pods are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Namespaces {
    /// In this one.
    One(String),
    /// In those with these labels.
    Labelled(LabelSelector),
}

impl Selection {
    /// All pods of the cluster.
    pub(crate) fn everything() -> Self {
        Self {
            namespaces: Namespaces::Labelled(LabelSelector::default()),
            pods: LabelSelector::default(),
        }
    }

    /// No pod: namespaces have names.
    pub(crate) fn nothing() -> Self {
        Self::namespace("")
    }

    /// All pods of a namespace.
    pub(crate) fn namespace(name: &str) -> Self {
        Self {
            namespaces: Namespaces::One(name.to_owned()),
            pods: LabelSelector::default(),
        }
    }

    /// The namespace, if the selection is limited to one.
    pub(crate) fn namespace_name(&self) -> Option<&str> {
        match &self.namespaces {
            Namespaces::One(name) => Some(name),
            Namespaces::Labelled(_) => None,
        }
    }

    /// True if every pod of the namespace is selected.
    pub(crate) fn has_all_of(&self, namespace: &Namespace) -> bool {
        self.pods.is_empty()
            && match &self.namespaces {
                Namespaces::One(name) => *name == namespace.metadata.name,
                Namespaces::Labelled(selector) => selector.matches(&namespace.metadata.labels),
            }
    }
}
