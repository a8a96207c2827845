//! Templates: everything in a pod that matters for scheduling, apart from its name. Pods with equal templates are scheduled
//! as a group.

use std::{collections::HashMap, fmt::Write as _, sync::Arc};

use skep_api::{
    Container, LabelSelector, NodeSelectorOperator, Pod, PodAffinityTerm, PodSpec, PreemptionPolicy, Taint,
    TaintEffect, TopologySpreadConstraint,
};

use crate::{load::Load, node_set::Demands, slab::Slab, term::Part};

/// Everything in a pod that matters for scheduling.
#[derive(Clone, Debug)]
pub(crate) struct Template {
    pub(crate) label_set: usize,
    /// The owner whose pods are spread; `None` for terminating pods and those without an owner.
    pub(crate) owner: Option<usize>,
    pub(crate) load: Arc<Load>,
    pub(crate) priority: i32,
    /// False if the preemption policy is Never.
    pub(crate) preempts: bool,
    /// Names of the scheduling gates.
    pub(crate) gates: Vec<String>,
    pub(crate) node_set: usize,
    /// The only candidate nodes, by name; `None` for any.
    pub(crate) pinned: Option<Vec<String>>,
    /// True if `pinned` comes from the pod's `nodeName`.
    pub(crate) named: bool,
    /// Required pod affinity.
    pub(crate) affinity: Vec<usize>,
    /// True if the pod matches its own affinity, so that the first one may go anywhere.
    pub(crate) self_affine: bool,
    /// Required pod anti-affinity.
    pub(crate) anti: Vec<usize>,
    /// Required topology spread.
    pub(crate) even: Vec<SpreadConstraint>,
    /// Preferred topology spread.
    pub(crate) soft_even: Vec<SpreadConstraint>,
    /// Preferred pod affinity; anti-affinity has a negative weight.
    pub(crate) prefers: Vec<(usize, i64)>,
    /// Preferences towards later pods: its preferred affinity, and its required one.
    pub(crate) draws: Vec<(usize, i64)>,
    pub(crate) images: Vec<usize>,
    pub(crate) containers: usize,
    identity: Arc<str>,
    /// Number of references by pods and groups.
    holders: u32,
}

/// A topology spread constraint.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SpreadConstraint {
    pub(crate) term: usize,
    pub(crate) max_skew: i64,
    pub(crate) min_domains: u32,
    /// 1 if the constraint selects the pod itself, else 0.
    pub(crate) own: i64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Templates {
    pub(crate) rows: Slab<Template>,
    /// For lookups only: iteration order would not be deterministic.
    by_identity: HashMap<Arc<str>, usize>,
}

impl Templates {
    pub(crate) fn find(&self, identity: &str) -> Option<usize> {
        self.by_identity.get(identity).copied()
    }

    pub(crate) fn insert(&mut self, identity: String, mut template: Template) -> usize {
        let identity: Arc<str> = identity.into();
        template.identity = Arc::clone(&identity);
        let index = self.rows.insert(template);
        self.by_identity.insert(identity, index);
        index
    }

    pub(crate) fn hold(&mut self, index: usize) {
        self.rows[index].holders += 1;
    }

    /// Releases a reference; true if it was the last one.
    pub(crate) fn release(&mut self, index: usize) -> bool {
        let template = &mut self.rows[index];
        template.holders -= 1;
        template.holders == 0
    }

    pub(crate) fn is_idle(&self, index: usize) -> bool {
        self.rows.get(index).is_some_and(|template| template.holders == 0)
    }

    pub(crate) fn remove(&mut self, index: usize) -> Template {
        let gone = self.rows.remove(index);
        self.by_identity.remove(&gone.identity);
        gone
    }
}

impl Template {
    /// A template without references and terms.
    pub(crate) fn plain(pod: &Pod, load: Arc<Load>, label_set: usize, node_set: usize) -> Self {
        let spec = &pod.spec;
        Self {
            label_set,
            owner: None,
            load,
            priority: spec.effective_priority(),
            preempts: spec.preemption_policy != Some(PreemptionPolicy::Never),
            gates: spec
                .scheduling_gates
                .iter()
                .map(|gate| gate.name.clone())
                .collect(),
            node_set,
            pinned: None,
            named: false,
            affinity: Vec::new(),
            self_affine: false,
            anti: Vec::new(),
            even: Vec::new(),
            soft_even: Vec::new(),
            prefers: Vec::new(),
            draws: Vec::new(),
            images: Vec::new(),
            containers: spec.containers.len(),
            identity: Arc::from(""),
            holders: 0,
        }
    }

    /// True if it has constraints on other pods.
    pub(crate) fn has_bonds(&self) -> bool {
        !self.affinity.is_empty() || !self.anti.is_empty() || !self.even.is_empty()
    }

    /// The terms that it states, with repetitions.
    pub(crate) fn terms(&self) -> impl Iterator<Item = usize> {
        let even = self.even.iter().chain(&self.soft_even).map(|even| even.term);
        let weighted = self.prefers.iter().chain(&self.draws).map(|(term, _)| *term);
        self.affinity
            .iter()
            .chain(&self.anti)
            .copied()
            .chain(even)
            .chain(weighted)
    }
}

/// The names of the only candidate nodes, if the pod restricts them: `wanted`, or those in every term of its node affinity.
pub(crate) fn pinned(spec: &PodSpec, wanted: &str) -> Option<Vec<String>> {
    if !wanted.is_empty() {
        return Some(vec![wanted.to_owned()]);
    }
    let affinity = spec.affinity.as_ref()?.node_affinity.as_ref()?;
    let required = affinity
        .required_during_scheduling_ignored_during_execution
        .as_ref()?;
    let mut names = Vec::new();
    for term in &required.node_selector_terms {
        let mut fields = term.match_fields.iter();
        let named =
            fields.find(|field| field.operator == NodeSelectorOperator::In && field.key == "metadata.name");
        names.extend_from_slice(&named?.values);
    }
    names.sort_unstable();
    names.dedup();
    Some(names)
}

pub(crate) fn demands(spec: &PodSpec) -> Demands {
    let will_do = |condition: &str| {
        let taint = Taint {
            key: format!("node.kubernetes.io/{condition}"),
            effect: TaintEffect::NoSchedule,
            ..Taint::default()
        };
        spec.tolerations
            .iter()
            .any(|toleration| toleration.tolerates(&taint))
    };
    let affinity = spec
        .affinity
        .as_ref()
        .and_then(|affinity| affinity.node_affinity.clone());
    let affinity = affinity.unwrap_or_default();
    Demands {
        node_selector: spec.node_selector.clone(),
        required: affinity.required_during_scheduling_ignored_during_execution,
        preferred: affinity.preferred_during_scheduling_ignored_during_execution,
        unschedulable_will_do: will_do("unschedulable"),
        not_ready_will_do: will_do("not-ready"),
        unreachable_will_do: will_do("unreachable"),
        tolerations: spec.tolerations.to_vec(),
    }
}

/// Serializes the demands; equal ones give equal texts.
pub(crate) fn demands_identity(spec: &PodSpec, tabled: bool) -> String {
    let affinity = spec
        .affinity
        .as_ref()
        .and_then(|affinity| affinity.node_affinity.as_ref());
    if spec.node_selector.is_empty() && spec.tolerations.is_empty() && affinity.is_none() {
        return if tabled {
            String::new()
        } else {
            "pinned".to_owned()
        };
    }
    format!(
        "{tabled}{:?} {:?} {affinity:?}",
        spec.node_selector, spec.tolerations
    )
}

/// Serializes everything that the template consists of; equal templates give equal texts.
pub(crate) fn identity(pod: &Pod, wanted: &str, load: &Load) -> String {
    let meta = &pod.metadata;
    let spec = &pod.spec;
    let mut text = String::with_capacity(256);
    let owner = meta.controller().map_or("", |owner| owner.uid.as_str());
    let gone = u8::from(meta.is_deleting());
    // Strings that could contain a separator are preceded by their length.
    let written = (|| {
        write!(
            text,
            "{}/{gone}/{owner}/{}/",
            meta.namespace,
            spec.effective_priority()
        )?;
        for (key, value) in &meta.labels {
            write!(text, "{key}={value},")?;
        }
        write!(text, "/{:?}/{wanted}/", spec.preemption_policy)?;
        for (id, amount) in &load.amounts {
            write!(text, "{id}:{amount},")?;
        }
        for container in &spec.containers {
            write!(text, "/{}:{}", container.image.len(), container.image)?;
        }
        if !load.ports.is_empty() || !spec.scheduling_gates.is_empty() {
            write!(text, "/{:?}{:?}", load.ports, spec.scheduling_gates)?;
        }
        text.push('/');
        text.push_str(&demands_identity(spec, true));
        let affinity = spec.affinity.as_ref();
        let pods = affinity.map(|affinity| (&affinity.pod_affinity, &affinity.pod_anti_affinity));
        if pods.is_some() || !spec.topology_spread_constraints.is_empty() {
            write!(text, "/{pods:?}{:?}", spec.topology_spread_constraints)?;
        }
        std::fmt::Result::Ok(())
    })();
    written.expect("strings take everything");
    text
}

/// A quick comparison: true only if both pods have the same template.
pub(crate) fn alike(one: &Pod, other: &Pod) -> bool {
    one.spec.node_name == other.spec.node_name && alike_anywhere(one, other)
}

/// As [`alike`], ignoring the pods' nodes.
pub(crate) fn alike_anywhere(one: &Pod, other: &Pod) -> bool {
    let a = &one.spec;
    let b = &other.spec;
    let containers = |a: &[Container], b: &[Container]| {
        a.len() == b.len()
            && a.iter().zip(b).all(|(a, b)| {
                a.resources == b.resources
                    && a.ports == b.ports
                    && a.image == b.image
                    && a.restart_policy == b.restart_policy
            })
    };
    fn owner(pod: &Pod) -> Option<&str> {
        pod.metadata.controller().map(|owner| owner.uid.as_str())
    }
    a.host_network == b.host_network
        && a.priority == b.priority
        && a.preemption_policy == b.preemption_policy
        && a.node_selector == b.node_selector
        && a.tolerations == b.tolerations
        && a.affinity == b.affinity
        && a.topology_spread_constraints == b.topology_spread_constraints
        && a.scheduling_gates == b.scheduling_gates
        && a.overhead == b.overhead
        && a.resources == b.resources
        && containers(&a.containers, &b.containers)
        && containers(&a.init_containers, &b.init_containers)
        && one.metadata.is_deleting() == other.metadata.is_deleting()
        && one.metadata.namespace == other.metadata.namespace
        && owner(one) == owner(other)
        && one.metadata.labels == other.metadata.labels
}

/// The pods that an affinity term selects, for a pod with these labels; `None` if it selects none.
pub(crate) fn affinity_part(term: &PodAffinityTerm, pod: &Pod) -> Option<Part> {
    let mut selector = term.label_selector.clone()?;
    narrow(&mut selector, &term.match_label_keys, pod, true);
    narrow(&mut selector, &term.mismatch_label_keys, pod, false);
    let mut namespaces = term.namespaces.clone();
    if namespaces.is_empty() && term.namespace_selector.is_none() {
        namespaces.push(pod.metadata.namespace.clone());
    }
    namespaces.sort_unstable();
    namespaces.dedup();
    Some(Part {
        namespaces,
        namespace_selector: term.namespace_selector.clone(),
        selector,
    })
}

/// The pods that a spread constraint counts, for a pod with these labels; `None` if it counts none.
pub(crate) fn spread_part(constraint: &TopologySpreadConstraint, pod: &Pod) -> Option<Part> {
    let mut selector = constraint.label_selector.clone()?;
    narrow(&mut selector, &constraint.match_label_keys, pod, true);
    Some(Part {
        namespaces: vec![pod.metadata.namespace.clone()],
        namespace_selector: None,
        selector,
    })
}

/// Requires these labels to be equal to the pod's (or different). Labels that the pod lacks are skipped.
fn narrow(selector: &mut LabelSelector, keys: &[String], pod: &Pod, equal: bool) {
    use skep_api::{LabelSelectorOperator, LabelSelectorRequirement};
    for key in keys {
        let Some(value) = pod.metadata.labels.get(key) else {
            continue;
        };
        if equal && !selector.match_labels.contains_key(key) {
            selector.match_labels.insert(key.clone(), value.clone());
            continue;
        }
        selector.match_expressions.push(LabelSelectorRequirement {
            key: key.clone(),
            operator: if equal {
                LabelSelectorOperator::In
            } else {
                LabelSelectorOperator::NotIn
            },
            values: vec![value.clone()],
        });
    }
}
