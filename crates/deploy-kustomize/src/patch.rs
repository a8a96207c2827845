//! Applies strategic merge patches and JSON patches to their targets.

use std::mem;

use serde::Deserialize;
use serde_json::Value;
use skep_api::merge::json_patch::{Budget, as_in_kubernetes};

use crate::{
    Step,
    directory::Directory,
    fields,
    kustomization::{Patch, PatchOptions},
    merge,
    resource::Resource,
    select::Matcher,
};

/// An entry of `patchesStrategicMerge`: a file's name, or the patch itself.
pub(crate) fn legacy(entry: &str) -> Patch {
    if entry.contains(['\n', '{']) {
        Patch {
            patch: entry.to_owned(),
            ..Patch::default()
        }
    } else {
        Patch {
            path: entry.to_owned(),
            ..Patch::default()
        }
    }
}

pub(crate) fn apply(patch: &Patch, directory: &Directory, resources: &mut Vec<Resource>) -> Step {
    let documents = match (patch.path.as_str(), patch.patch.as_str()) {
        ("", "") => return Err("needs `path` or `patch`".to_owned()),
        ("", inline) => crate::directory::objects(inline)?,
        (path, "") => directory.objects(path)?,
        _ => return Err("has both `path` and `patch`: keep one of them".to_owned()),
    };
    let target = patch.target.as_ref().map(Matcher::new).transpose()?;
    for document in documents {
        match (&target, document) {
            (Some(target), Value::Array(operations)) => {
                for resource in resources.iter_mut().filter(|resource| target.matches(resource)) {
                    let mut budget = Budget::default();
                    resource.edit(|document| {
                        operations
                            .iter()
                            .try_for_each(|one| operate(document, one, &mut budget))
                    })?;
                }
            }
            (None, Value::Array(_)) => return Err("a JSON patch needs a `target`".to_owned()),
            (Some(target), document) => {
                strategic(&document, &patch.options, resources, |one| target.matches(one))?;
            }
            (None, document) => by_identity(&document, &patch.options, resources)?,
        }
    }
    Ok(())
}

fn by_identity(document: &Value, options: &PatchOptions, resources: &mut Vec<Resource>) -> Step {
    let patch = &Resource::new(document.clone())?;
    match resources.iter().filter(|one| one.answers_to(patch)).count() {
        1 => strategic(document, options, resources, |one| one.answers_to(patch)),
        0 => Err(format!(
            "{patch} is not among the resources: check apiVersion, name and namespace"
        )),
        count => Err(format!(
            "{patch} matches {count} resources: choose with a `target`"
        )),
    }
}

fn strategic(
    patch: &Value,
    options: &PatchOptions,
    resources: &mut Vec<Resource>,
    is_target: impl Fn(&Resource) -> bool,
) -> Step {
    if !patch.is_object() {
        return Err("should be a mapping, or a list of JSON patch operations".to_owned());
    }
    for mut resource in mem::take(resources) {
        if is_target(&resource) {
            if merge::deletes(patch) {
                continue;
            }
            let kind = resource.built_in();
            let patch = addressed(patch, &resource.document, options);
            resource.edit(|document| merge::merge(document, &patch, kind))?;
        }
        resources.push(resource);
    }
    Ok(())
}

/// The patch with the identity of its target.
fn addressed(patch: &Value, target: &Value, options: &PatchOptions) -> Value {
    let mut patch = patch.clone();
    patch["apiVersion"] = target["apiVersion"].clone();
    if !options.allow_kind_change {
        patch["kind"] = target["kind"].clone();
    }
    if let Some(metadata) = fields::mapping(&mut patch, "metadata") {
        metadata.insert("namespace".to_owned(), target["metadata"]["namespace"].clone());
        if !options.allow_name_change {
            metadata.insert("name".to_owned(), target["metadata"]["name"].clone());
        }
    }
    patch
}

fn operate(document: &mut Value, operation: &Value, budget: &mut Budget) -> Step {
    let path = fields::text(&operation["path"]);
    let parsed = json_patch::PatchOperation::deserialize(operation)
        .map_err(|error| format!("{operation} is not a JSON patch operation: {error}"))?;
    let Some(parsed) = as_in_kubernetes(document, parsed) else {
        return Ok(());
    };
    budget
        .charge(document, &parsed)
        .map_err(|why| format!("the patch cannot be applied: {why}"))?;
    json_patch::patch(document, &[parsed])
        .map_err(|error| format!("{} {path}: {}", fields::text(&operation["op"]), error.kind))
}
