//! Warnings about a workload's future pods, and about the effect of other objects, for their author.

use skep_api::{
    FieldError, LabelSelector, Node, NodePool, Object, ObjectKey, ObjectMeta, Pod, PodSpec, PodTemplateSpec,
    PriorityClass, UnsatisfiableConstraintAction, WorkloadTier, well_known,
};
use skep_state::State;

use super::{limit_ranger, pod_security, priority, tier};
use crate::{
    load_balancer,
    review::{Outcome, Review},
};

/// A pod of the workload as the Pod Security Standards will see it; `None` for other kinds.
pub fn future_pod(state: &State, workload: &Object) -> Option<Pod> {
    let mut pod = sample(workload.meta(), workload.pod_template()?.0);
    pod_security::admit(state, &mut pod, None);
    Some(pod)
}

/// Describes what a workload's pods get from their tier, and what would prevent them from running; for other kinds, the
/// settings that will have no effect.
///
/// # Errors
/// If the template names an unknown tier.
pub(crate) fn check(review: &Review<'_>, object: &Object) -> Outcome {
    let state = review.state;
    let (template, path) = match object {
        Object::Pod(pod) => {
            let tier = tier_of(state, &pod.metadata);
            let obstacles = tier.map_or(Vec::new(), |tier| obstacles(state, tier, pod));
            return Ok(missing_node(state, &pod.spec, "spec")
                .into_iter()
                .chain(obstacles)
                .collect());
        }
        Object::Namespace(namespace) => return Ok(pod_security::of_namespace(state, namespace)),
        Object::PodSecurityConfiguration(one) => return Ok(pod_security::of_configuration(state, one)),
        Object::Custom(custom) => {
            let of_metallb = load_balancer::metallb::warnings(state, custom).into_iter();
            return Ok(of_metallb
                .chain(skep_net_gateway::circle_warning(state, custom))
                .collect());
        }
        Object::Service(service) => return Ok(load_balancer::service_warnings(state, service)),
        Object::WorkloadTier(tier) => return Ok(of_tier(state, tier)),
        Object::PriorityClass(class) => return Ok(second_default(state, class).into_iter().collect()),
        workload => match workload.pod_template() {
            Some(found) => found,
            None => return Ok(Vec::new()),
        },
    };
    let mut warnings: Vec<String> = missing_node(state, &template.spec, &format!("{path}.spec"))
        .into_iter()
        .collect();
    warnings.extend(future_pod(state, object).and_then(|pod| pod_security::warning(state, &pod, None)));
    let sample = sample(object.meta(), template);
    warnings.extend(limit_ranger::raised(state, &sample));
    if let Some(name) = tier::name(&template.metadata) {
        let field_path = format!("{path}.metadata.labels[{}]", well_known::TIER);
        let found = tier::find(state, name, &field_path).map_err(|error| vec![error])?;
        let selector = object.pod_selector().unwrap_or_default().into_owned();
        warnings.extend(filled_in(state, found, &sample, selector));
    }
    let class = &template.spec.priority_class_name;
    if !class.is_empty() && state.get::<PriorityClass>(&ObjectKey::cluster(class)).is_none() {
        warnings.push(in_template(path, &priority::unknown(state, class)));
        return Ok(warnings);
    }
    if let Err(errors) = Review::new(state, review.steps).admit_pod(&mut sample.clone()) {
        let beyond = errors
            .iter()
            .filter(|error| error.field != "spec.priorityClassName");
        warnings.extend(beyond.map(|error| format!("{}; no pod can be created", in_template(path, error))));
    }
    Ok(warnings)
}

/// Objects that a tier refers to and that do not exist.
fn of_tier(state: &State, tier: &WorkloadTier) -> Vec<String> {
    let name = &tier.metadata.name;
    let spec = &tier.spec;
    let mut warnings = Vec::new();
    let class = &spec.priority_class_name;
    if !class.is_empty() && state.get::<PriorityClass>(&ObjectKey::cluster(class)).is_none() {
        warnings.push(format!(
            "{}; pods of tier {name} cannot be created until there is one",
            priority::unknown(state, class)
        ));
    }
    let pool = &spec.node_pool;
    if !pool.is_empty()
        && state.get::<NodePool>(&ObjectKey::cluster(pool)).is_none()
        && !has_members(state, pool)
    {
        warnings.push(format!(
            "spec.nodePool: there is no pool `{pool}` and no node in it: pods of tier {name} wait until one is (skep up \
             --pool {pool}, or skep label node NAME {}={pool})",
            well_known::POOL
        ));
    }
    warnings
}

/// If several classes are the global default, the one with the lowest value applies.
fn second_default(state: &State, class: &PriorityClass) -> Option<String> {
    let name = &class.metadata.name;
    let others = state.list::<PriorityClass>(None);
    let other = others
        .filter(|other| other.global_default && other.metadata.name != *name)
        .min_by_key(|other| other.value)
        .filter(|_| class.global_default)?;
    let least = if class.value < other.value {
        name
    } else {
        &other.metadata.name
    };
    Some(format!(
        "globalDefault: `{}` is the class of pods that name none already: of several the one of the least value counts, which is \
         `{least}`; set globalDefault: false in the others",
        other.metadata.name
    ))
}

/// Warns of a pod that names a missing node: it is removed at once, as if the node had been deleted.
fn missing_node(state: &State, spec: &PodSpec, path: &str) -> Option<String> {
    let node = &spec.node_name;
    let missing = !node.is_empty() && state.get::<Node>(&ObjectKey::cluster(node)).is_none();
    missing.then(|| {
        format!(
            "{path}.nodeName: there is no node `{node}`: the pod is removed at once; leave the field out to have a node chosen, \
             or name one of skep get nodes"
        )
    })
}

fn has_members(state: &State, pool: &str) -> bool {
    let label = |node: &Node| {
        node.metadata
            .labels
            .get(well_known::POOL)
            .is_some_and(|label| label == pool)
    };
    state.list::<Node>(None).any(label)
}

/// Describes what the tier sets, and whether matching nodes exist.
fn filled_in(state: &State, found: &WorkloadTier, sample: &Pod, selector: LabelSelector) -> Vec<String> {
    let mut pod = sample.clone();
    let mut filled = tier::placement(state, found, &mut pod, selector);
    filled.extend(tier::requests(found, &mut pod));
    let warnings = tier::warning(&found.metadata.name, "pods", &filled);
    warnings
        .into_iter()
        .chain(obstacles(state, found, &pod))
        .collect()
}

fn tier_of<'a>(state: &'a State, meta: &ObjectMeta) -> Option<&'a WorkloadTier> {
    state.get::<WorkloadTier>(&ObjectKey::cluster(tier::name(meta)?))
}

/// Warns if the tier selects nodes that do not exist.
fn obstacles(state: &State, tier: &WorkloadTier, pod: &Pod) -> Vec<String> {
    let mut warnings = Vec::new();
    let name = &tier.metadata.name;
    let pool = &tier.spec.node_pool;
    let selects = pod.spec.node_selector.get(well_known::POOL) == Some(pool);
    if selects && !has_members(state, pool) {
        warnings.push(format!(
            "no node is in the pool {pool}: pods of tier {name} wait until one is (skep up --pool {pool}, or skep label node \
             NAME {}={pool})",
            well_known::POOL
        ));
    }
    for constraint in &pod.spec.topology_spread_constraints {
        let key = &constraint.topology_key;
        let strict = constraint.when_unsatisfiable == UnsatisfiableConstraintAction::DoNotSchedule;
        if strict
            && !state
                .list::<Node>(None)
                .any(|node| node.metadata.labels.contains_key(key))
        {
            warnings.push(format!(
                "no node has the label {key}: pods of tier {name} wait until one has (skep label node NAME {key}=VALUE)"
            ));
        }
    }
    warnings
}

fn sample(meta: &ObjectMeta, template: &PodTemplateSpec) -> Pod {
    Pod {
        metadata: ObjectMeta {
            namespace: meta.namespace.clone(),
            labels: template.metadata.labels.clone(),
            annotations: template.metadata.annotations.clone(),
            ..ObjectMeta::default()
        },
        spec: template.spec.clone(),
        ..Pod::default()
    }
}

fn in_template(path: &str, error: &FieldError) -> String {
    format!("{path}.{}: {}", error.field, error.message)
}
