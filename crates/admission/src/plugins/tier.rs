//! Applies workload tiers to pods.

use skep_api::{
    FieldError, LabelSelector, NodePool, ObjectKey, ObjectMeta, Pod, PodSpec, Reason, Toleration,
    TolerationOperator, TopologySpreadConstraint, WorkloadTier, well_known,
};
use skep_state::State;

use crate::{owners::controller_of, review::Review};

/// The label that distinguishes the revisions of a deployment's pods.
const TEMPLATE_HASH: &str = "pod-template-hash";

/// The tier that the labels name.
pub(crate) fn name(meta: &ObjectMeta) -> Option<&str> {
    meta.labels.get(well_known::TIER).map(String::as_str)
}

/// The pod's tier; `None` if it has no tier label.
fn of_pod<'a>(state: &'a State, pod: &Pod) -> Result<Option<&'a WorkloadTier>, FieldError> {
    let label = format!("metadata.labels[{}]", well_known::TIER);
    name(&pod.metadata)
        .map(|name| find(state, name, &label))
        .transpose()
}

/// The tier of this name; `field_path` is the path of the field with the name.
pub(crate) fn find<'a>(
    state: &'a State,
    name: &str,
    field_path: &str,
) -> Result<&'a WorkloadTier, FieldError> {
    state
        .get::<WorkloadTier>(&ObjectKey::cluster(name))
        .ok_or_else(|| {
            let tiers: Vec<&str> = state
                .list::<WorkloadTier>(None)
                .map(|tier| tier.metadata.name.as_str())
                .collect();
            let known = match tiers.as_slice() {
                [] => "it has none; create a WorkloadTier".to_owned(),
                tiers => format!("write one of {}", tiers.join(", ")),
            };
            FieldError::new(
                field_path,
                Reason::Invalid,
                format!("`{name}` is not a tier of this cluster: {known}"),
            )
        })
}

/// Selects the pods to spread: the owner's selector, or else the pod's own labels.
fn selector_of(state: &State, pod: &Pod) -> LabelSelector {
    let owner = controller_of(state, &pod.metadata);
    match owner.and_then(|owner| owner.pod_selector()) {
        Some(selector) => selector.into_owned(),
        None => LabelSelector {
            match_labels: pod.metadata.labels.clone(),
            ..LabelSelector::default()
        },
    }
}

/// Sets priority class, pool, tolerations of the pool's taints and spread; returns a description.
pub(crate) fn placement(
    state: &State,
    tier: &WorkloadTier,
    pod: &mut Pod,
    selector: LabelSelector,
) -> Vec<String> {
    let mut filled = Vec::new();
    let spec = &mut pod.spec;
    let wanted = &tier.spec;
    if spec.priority_class_name.is_empty()
        && spec.priority.is_none()
        && !wanted.priority_class_name.is_empty()
    {
        spec.priority_class_name.clone_from(&wanted.priority_class_name);
        filled.push(format!("priorityClassName={}", wanted.priority_class_name));
    }
    if !wanted.node_pool.is_empty() && is_open(spec) {
        let key = well_known::POOL.to_owned();
        let pool = wanted.node_pool.clone();
        filled.push(format!("nodeSelector[{key}]={pool}"));
        spec.node_selector.insert(key, pool);
        filled.extend(tolerations(state, &wanted.node_pool, spec));
    }
    if let Some(spread) = &wanted.spread
        && !constrains_placement(spec)
        && let Some(constraint) = constraint(spread, selector, &pod.metadata)
    {
        filled.push(format!(
            "topologySpreadConstraints[{}]={:?}",
            spread.topology_key, spread.when_unsatisfiable
        ));
        pod.spec.topology_spread_constraints.push(constraint);
    }
    filled
}

/// Sets missing requests to the tier's percentage of the limits.
pub(crate) fn requests(tier: &WorkloadTier, pod: &mut Pod) -> Vec<String> {
    let percent = tier
        .spec
        .requests_percent_of_limits
        .and_then(|percent| u32::try_from(percent).ok());
    let Some(percent) = percent else { return Vec::new() };
    let mut filled = Vec::new();
    let spec = &mut *pod.spec;
    for container in spec.init_containers.iter_mut().chain(&mut spec.containers) {
        let resources = &mut container.resources;
        let mut amounts = Vec::new();
        for (resource, limit) in &resources.limits {
            // Extended resources cannot be overcommitted: their requests equal their limits.
            if resource.contains('/') || resources.requests.contains_key(resource) {
                continue;
            }
            let amount = limit.percent(percent, resource != "cpu");
            amounts.push(format!("{resource} {amount}"));
            resources.requests.insert(resource.clone(), amount);
        }
        if !amounts.is_empty() {
            filled.push(format!("{}.requests={}", container.name, amounts.join(" ")));
        }
    }
    filled
}

/// Records in an annotation what the tier has set.
fn note(pod: &mut Pod, filled: &[String]) {
    if !filled.is_empty() {
        let annotations = &mut pod.metadata.annotations;
        annotations.insert(well_known::TIER_FILLED.to_owned(), filled.join(", "));
    }
}

/// The same description for the author of the manifest.
pub(crate) fn warning(tier: &str, what: &str, filled: &[String]) -> Option<String> {
    (!filled.is_empty()).then(|| format!("tier {tier} gives the {what}: {}", filled.join(", ")))
}

/// True if the pod does not restrict its nodes itself.
fn is_open(spec: &PodSpec) -> bool {
    const CHOICES: [&str; 2] = [well_known::POOL, well_known::HOSTNAME];
    let affinity = spec
        .affinity
        .as_ref()
        .and_then(|affinity| affinity.node_affinity.as_ref());
    let required = affinity.and_then(|affinity| {
        affinity
            .required_during_scheduling_ignored_during_execution
            .as_ref()
    });
    let terms = required.iter().flat_map(|required| &required.node_selector_terms);
    let mut chosen = terms.flat_map(|term| term.match_expressions.iter().chain(&term.match_fields));
    spec.node_name.is_empty()
        && !CHOICES.iter().any(|key| spec.node_selector.contains_key(key))
        && !chosen.any(|one| CHOICES.contains(&one.key.as_str()) || one.key == "metadata.name")
}

fn tolerations(state: &State, pool: &str, spec: &mut PodSpec) -> Vec<String> {
    let Some(pool) = state.get::<NodePool>(&ObjectKey::cluster(pool)) else {
        return Vec::new();
    };
    let mut filled = Vec::new();
    for taint in &pool.spec.taints {
        if spec
            .tolerations
            .iter()
            .any(|toleration| toleration.tolerates(taint))
        {
            continue;
        }
        filled.push(format!(
            "tolerations[{}={}:{:?}]",
            taint.key, taint.value, taint.effect
        ));
        spec.tolerations.push(Toleration {
            key: taint.key.clone(),
            operator: Some(TolerationOperator::Equal),
            value: taint.value.clone(),
            effect: Some(taint.effect),
            ..Toleration::default()
        });
    }
    filled
}

/// True if the pod states a topology spread or pod affinity itself, or is meant for one node, as those of daemon sets.
fn constrains_placement(spec: &PodSpec) -> bool {
    let node_affinity = spec
        .affinity
        .as_ref()
        .and_then(|affinity| affinity.node_affinity.as_ref());
    let required = node_affinity.and_then(|affinity| {
        affinity
            .required_during_scheduling_ignored_during_execution
            .as_ref()
    });
    let terms = required.iter().flat_map(|required| &required.node_selector_terms);
    let mut fields = terms.flat_map(|term| &term.match_fields);
    let names_node = fields.any(|field| field.key == "metadata.name");
    let between_pods = spec
        .affinity
        .as_ref()
        .is_some_and(|affinity| affinity.pod_affinity.is_some() || affinity.pod_anti_affinity.is_some());
    names_node || between_pods || !spec.topology_spread_constraints.is_empty()
}

/// `None` for a pod without labels, which no selector can distinguish.
fn constraint(
    spread: &skep_api::TierSpread,
    mut selector: LabelSelector,
    meta: &ObjectMeta,
) -> Option<TopologySpreadConstraint> {
    selector.match_labels.remove(TEMPLATE_HASH);
    selector.match_labels.remove(well_known::TIER);
    if selector.is_empty() {
        return None;
    }
    let revisions = meta
        .labels
        .contains_key(TEMPLATE_HASH)
        .then(|| TEMPLATE_HASH.to_owned());
    Some(TopologySpreadConstraint {
        max_skew: spread.max_skew,
        topology_key: spread.topology_key.clone(),
        when_unsatisfiable: spread.when_unsatisfiable,
        label_selector: Some(selector),
        match_label_keys: revisions.into_iter().collect(),
        ..TopologySpreadConstraint::default()
    })
}

/// Looks up the pod's tier, and applies its placement.
pub(crate) fn admit_placement(review: &mut Review<'_>, pod: &mut Pod) {
    let state = review.state;
    match of_pod(state, pod) {
        Ok(tier) => review.tier = tier,
        Err(error) => review.errors.push(error),
    }
    if let Some(tier) = review.tier {
        let selector = selector_of(state, pod);
        review.tier_defaults.extend(placement(state, tier, pod, selector));
    }
}

/// Applies the requests of the pod's tier, and records all that the tier has set.
pub(crate) fn admit_requests(review: &mut Review<'_>, pod: &mut Pod) {
    if let Some(tier) = review.tier {
        review.tier_defaults.extend(requests(tier, pod));
        note(pod, &review.tier_defaults);
    }
}
