//! The privilege of a container's labels: programs with Docker's socket obey them, whichever namespace they come from.

use std::collections::{BTreeMap, BTreeSet};

use skep_admission_pod_security::Policy;
use skep_api::{
    Object, ObjectMeta, SecurityLevel,
    marks::CONTAINER_OPTIONS,
    stack::{ContainerOptions, LabelReader},
};
use skep_state::State;

use super::Privilege;
use crate::grants::Setting;

/// True for a pod or a workload whose containers may have labels.
pub(super) fn has_options(object: &Object) -> bool {
    pod_metadata(object).is_some_and(|(meta, _)| meta.annotations.contains_key(CONTAINER_OPTIONS))
}

/// One for each program. None where pod security lets a pod have the whole node.
pub(super) fn privileges(state: &State, object: &Object) -> Vec<Privilege> {
    let Some((meta, path)) = pod_metadata(object) else {
        return Vec::new();
    };
    let options = ContainerOptions::all(meta).unwrap_or_default();
    let mut uses: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (key, value) in options.values().flat_map(|options| &options.labels) {
        if let Some(reader) = LabelReader::instructed_by(key, value) {
            uses.entry(reader.name)
                .or_default()
                .insert(format!("{key}={value}"));
        }
    }
    if uses.is_empty()
        || Policy::of(state, &object.meta().namespace, None).enforce.level == SecurityLevel::Privileged
    {
        return Vec::new();
    }
    let field = format!("{path}.metadata.annotations[{CONTAINER_OPTIONS}]");
    let privilege = |(program, labels)| {
        let why =
            format!("a container has labels that any {program} on its node obeys, also for other namespaces");
        Privilege::new(Setting::Labels, program, field.trim_start_matches('.'), why).used_for(labels)
    };
    uses.into_iter().map(privilege).collect()
}

/// With the path of its template.
fn pod_metadata(object: &Object) -> Option<(&ObjectMeta, &'static str)> {
    match object {
        Object::Pod(pod) => Some((&pod.metadata, "")),
        _ => object
            .pod_template()
            .map(|(template, path)| (&template.metadata, path)),
    }
}
