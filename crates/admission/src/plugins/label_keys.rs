//! Writes a new pod's `matchLabelKeys` and `mismatchLabelKeys` into its selectors, where other schedulers and autoscalers read them.

use std::collections::BTreeSet;

use skep_api::{
    LabelSelector, LabelSelectorOperator, LabelSelectorRequirement, Pod, PodAffinityTerm, PodSpec, StringMap,
    WeightedPodAffinityTerm,
};

use crate::review::Review;

pub(crate) fn admit(_: &mut Review<'_>, pod: &mut Pod) {
    if let Some(spec) = merged(&pod.spec, &pod.metadata.labels) {
        *pod.spec = spec;
    }
}

/// Gives the new version of a pod the selectors of the live one, if they differ only by what [`admit`] has added.
pub(super) fn keep(live: &Pod, new: &mut Pod) {
    let Some(spec) = merged(&new.spec, &live.metadata.labels) else {
        return;
    };
    if spec.affinity == live.spec.affinity
        && spec.topology_spread_constraints == live.spec.topology_spread_constraints
    {
        *new.spec = spec;
    }
}

/// `None` if nothing is to be added, so that the pod goes on sharing its spec.
fn merged(spec: &PodSpec, labels: &StringMap) -> Option<PodSpec> {
    if spec.affinity.is_none() && spec.topology_spread_constraints.is_empty() {
        return None;
    }
    let mut merged = spec.clone();
    if let Some(affinity) = &mut merged.affinity {
        if let Some(rule) = &mut affinity.pod_affinity {
            let preferred = &mut rule.preferred_during_scheduling_ignored_during_execution;
            merge_terms(
                &mut rule.required_during_scheduling_ignored_during_execution,
                preferred,
                labels,
            );
        }
        if let Some(rule) = &mut affinity.pod_anti_affinity {
            let preferred = &mut rule.preferred_during_scheduling_ignored_during_execution;
            merge_terms(
                &mut rule.required_during_scheduling_ignored_during_execution,
                preferred,
                labels,
            );
        }
    }
    for constraint in &mut merged.topology_spread_constraints {
        if let Some(selector) = &mut constraint.label_selector {
            require(
                selector,
                LabelSelectorOperator::In,
                &constraint.match_label_keys,
                labels,
            );
        }
    }
    (merged != *spec).then_some(merged)
}

fn merge_terms(
    required: &mut [PodAffinityTerm],
    preferred: &mut [WeightedPodAffinityTerm],
    labels: &StringMap,
) {
    let preferred = preferred
        .iter_mut()
        .map(|weighted| &mut weighted.pod_affinity_term);
    for term in required.iter_mut().chain(preferred) {
        if let Some(selector) = &mut term.label_selector {
            require(
                selector,
                LabelSelectorOperator::In,
                &term.match_label_keys,
                labels,
            );
            require(
                selector,
                LabelSelectorOperator::NotIn,
                &term.mismatch_label_keys,
                labels,
            );
        }
    }
}

/// Skips the labels that the pod lacks, and the requirements that a restored pod has already.
fn require(
    selector: &mut LabelSelector,
    operator: LabelSelectorOperator,
    keys: &[String],
    labels: &StringMap,
) {
    let stated = selector.match_expressions.iter();
    let stated = stated.filter(|one| one.operator == operator && one.values.len() == 1);
    let mut present = BTreeSet::from_iter(stated.map(|one| (&one.key, &one.values[0])));
    let wanted = keys.iter().filter_map(|key| Some((key, labels.get(key)?)));
    let missing = wanted
        .filter(|pair| present.insert(*pair))
        .map(|(key, value)| LabelSelectorRequirement {
            key: key.clone(),
            operator,
            values: vec![value.clone()],
        });
    let missing = Vec::from_iter(missing);
    selector.match_expressions.extend(missing);
}
