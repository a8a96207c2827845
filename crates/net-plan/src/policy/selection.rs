//! Pods chosen by their labels and those of their namespaces.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{EgressPolicy, LabelSelector, Namespace, NetworkPolicy, ObjectKey};

use crate::facts::Facts;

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

    /// True if a pod of this namespace with these labels is selected.
    pub(crate) fn has(&self, facts: &Facts, namespace: &str, labels: &BTreeMap<String, String>) -> bool {
        let is_there = match &self.namespaces {
            Namespaces::One(name) => name == namespace,
            Namespaces::Labelled(selector) if selector.is_empty() => true,
            Namespaces::Labelled(selector) => facts
                .get::<Namespace>(&ObjectKey::cluster(namespace))
                .is_some_and(|namespace| selector.matches(&namespace.metadata.labels)),
        };
        is_there && self.pods.matches(labels)
    }
}

/// The keys of all pod labels that policies go by: pods that agree in these are treated alike.
pub fn label_keys(facts: &Facts) -> BTreeSet<String> {
    let network = facts.list::<NetworkPolicy>(None).flat_map(|(_, policy)| {
        let spec = &policy.spec;
        let clients = spec.ingress.iter().flat_map(|rule| &rule.from);
        let servers = spec.egress.iter().flat_map(|rule| &rule.to);
        let peers = clients
            .chain(servers)
            .filter_map(|peer| peer.pod_selector.as_ref());
        peers.chain([&spec.pod_selector])
    });
    let egress = facts.list::<EgressPolicy>(None);
    let egress = egress.map(|(_, policy)| &policy.spec.pod_selector);
    let keys = network.chain(egress).flat_map(|selector| {
        let expressions = selector
            .match_expressions
            .iter()
            .map(|requirement| &requirement.key);
        selector.match_labels.keys().chain(expressions)
    });
    keys.cloned().collect()
}
