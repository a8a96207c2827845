//! CustomResourceDefinitions: the change that writes one also establishes it, and it outlives its objects.

use skep_api::{
    ConversionStrategy, CustomResourceDefinition, CustomResourceDefinitionCondition as Condition,
    CustomResourceDefinitionStatus, Kind, Object, Resource, Time,
    custom::DEFINITIONS_MAX,
    format::{COUNTERPARTS_SINCE, DEFINITION_CONDITIONS_SINCE},
};

use super::{Step, invalid, put_or_remove};
use crate::{Refusal, State};

const KIND: Kind = Kind::CustomResourceDefinition;

/// The first format in which objects are stored in several versions.
const CONVERSION_SINCE: u32 = 8;

/// The conditions that no client can change.
const OWN_CONDITIONS: [&str; 3] = ["NamesAccepted", "Established", "Terminating"];

/// Completes the decision about a definition; other decisions pass unchanged.
pub(crate) fn establish(state: &State, step: Step, now: Time) -> Result<Step, Refusal> {
    let mut resource = match step {
        Step::Put(Object::CustomResourceDefinition(resource))
        | Step::Remove(Object::CustomResourceDefinition(resource)) => resource,
        other => return Ok(other),
    };
    let current = state.object(KIND, &resource.key());
    let before = current.and_then(|object| CustomResourceDefinition::from_object(object));
    check(state, &resource, before).map_err(|why| invalid(KIND, &resource.key(), &why))?;
    hold(state, &mut resource, before).map_err(|why| invalid(KIND, &resource.key(), &why))?;
    let versions =
        stored_versions(state, &resource, before).map_err(|why| invalid(KIND, &resource.key(), &why))?;
    let own = status(&resource, before, now);
    let written = std::mem::replace(&mut resource.status, own).conditions;
    if state.format() >= DEFINITION_CONDITIONS_SINCE {
        let is_foreign = |condition: &Condition| !OWN_CONDITIONS.contains(&condition.r#type.as_str());
        resource
            .status
            .conditions
            .extend(written.into_iter().filter(is_foreign));
    }
    if let Some(versions) = versions {
        resource.status.stored_versions = versions;
    }
    Ok(match current {
        Some(current) if before == Some(&*resource) => Step::Nothing(current.clone()),
        _ => put_or_remove(resource.into()),
    })
}

/// The checks that concurrent writes could slip past admission.
fn check(
    state: &State,
    resource: &CustomResourceDefinition,
    before: Option<&CustomResourceDefinition>,
) -> Result<(), String> {
    let spec = &resource.spec;
    if before.is_none() && state.count(KIND) >= DEFINITIONS_MAX {
        return Err(format!(
            "a cluster may have {DEFINITIONS_MAX} definitions: delete unused ones"
        ));
    }
    // A bundled definition may have objects already.
    let defined = state.catalog.defined_by(&resource.metadata.name);
    let before = before.or_else(|| Some(state.catalog.definition(defined?)?.resource()));
    if before.is_some_and(|old| old.spec.scope != spec.scope || old.spec.names.kind != spec.names.kind) {
        return Err("spec.scope and spec.names.kind may not change".to_owned());
    }
    match state.catalog.conflict(resource) {
        Some((name, other)) => Err(format!(
            "spec.names: `{name}` is a name of {} already: choose another one",
            other.qualified()
        )),
        None => Ok(()),
    }
}

/// Keeps a deleted definition while it has objects, which could not be read or deleted without it. Those of a bundled
/// kind stay: they may be older than the definition, and hold passwords or addresses.
fn hold(
    state: &State,
    resource: &mut CustomResourceDefinition,
    before: Option<&CustomResourceDefinition>,
) -> Result<(), String> {
    const FINALIZER: &str = CustomResourceDefinition::CLEANUP_FINALIZER;
    let meta = &mut resource.metadata;
    if !meta.is_deleting() || meta.finalizers.iter().any(|name| name == FINALIZER) {
        return Ok(());
    }
    let kind = state.catalog.defined_by(&meta.name);
    let definition = kind.and_then(|kind| state.catalog.definition(kind));
    let is_begun =
        before.is_some_and(|before| before.metadata.finalizers.iter().any(|name| name == FINALIZER));
    let format = state.format();
    if format >= COUNTERPARTS_SINCE
        && !is_begun
        && definition.is_some_and(|one| one.has_bundled_successor(format))
    {
        return Ok(());
    }
    let Some(left) = kind.and_then(|kind| state.objects(kind, None).next()) else {
        return Ok(());
    };
    if before.is_some_and(|before| before.metadata.is_deleting()) {
        return Err(format!(
            "metadata.finalizers: `{FINALIZER}` stays while objects are left, such as {} {}: remove the finalizers of those instead",
            left.kind(),
            left.key()
        ));
    }
    meta.finalizers.push(FINALIZER.to_owned());
    Ok(())
}

/// With a conversion webhook, the storage version joins the earlier ones; a client removes one whose objects it has rewritten.
fn stored_versions(
    state: &State,
    resource: &CustomResourceDefinition,
    before: Option<&CustomResourceDefinition>,
) -> Result<Option<Vec<String>>, String> {
    let is_converted = resource.spec.conversion.strategy == ConversionStrategy::Webhook
        && state.format() >= CONVERSION_SINCE;
    let Some(before) = before.filter(|_| is_converted) else {
        return Ok(None);
    };
    // In their old order: the first is that of objects that name none.
    let mut versions = before.status.stored_versions.clone();
    versions.retain(|name| resource.status.stored_versions.contains(name));
    let storage = resource.storage().map(|storage| storage.name.clone());
    let added = storage.filter(|name| !versions.contains(name));
    versions.extend(added);
    match versions.iter().find(|name| {
        resource
            .spec
            .versions
            .iter()
            .all(|version| version.name != **name)
    }) {
        Some(name) => Err(format!(
            "status.storedVersions: `{name}` must appear in spec.versions: write each object once, then remove it from this list"
        )),
        None => Ok(Some(versions)),
    }
}

fn status(
    resource: &CustomResourceDefinition,
    before: Option<&CustomResourceDefinition>,
    now: Time,
) -> CustomResourceDefinitionStatus {
    let condition = |name: &str, reason: &str, message: &str| {
        let mut earlier = before.into_iter().flat_map(|before| &before.status.conditions);
        earlier
            .find(|condition| condition.r#type == name)
            .cloned()
            .unwrap_or_else(|| Condition {
                r#type: name.to_owned(),
                status: "True".to_owned(),
                last_transition_time: Some(now.whole_secs()),
                reason: reason.to_owned(),
                message: message.to_owned(),
            })
    };
    let mut conditions = vec![
        condition(
            "NamesAccepted",
            "NoConflicts",
            "no other kind of the group has these names",
        ),
        match resource.built_in() {
            Some(_) => condition("Established", "BuiltIn", "the built-in kind is served instead"),
            None => condition("Established", "InitialNamesAccepted", "the kind is served"),
        },
    ];
    if resource.metadata.is_deleting() {
        conditions.push(condition(
            "Terminating",
            "InstanceDeletionInProgress",
            "the objects of the kind are deleted first",
        ));
    }
    CustomResourceDefinitionStatus {
        conditions,
        accepted_names: resource.spec.names.clone(),
        stored_versions: resource
            .storage()
            .iter()
            .map(|version| version.name.clone())
            .collect(),
    }
}
