//! Finds the fields that people have added to an object, by its `managedFields`. Pure.

use serde_json::Value;
use skep_api::Kind;

use crate::{marks, untyped::items};

/// The field managers of commands that edit an object. Controllers and operators have other names, and so has a release.
const EDITORS: [&str; 9] = [
    "dashboard",
    "kubectl",
    "kubectl-annotate",
    "kubectl-edit",
    "kubectl-label",
    "kubectl-patch",
    "kubectl-replace",
    "kubectl-set",
    "skep",
];

/// Scaling, pausing and deleting are operations, and no edits.
const OPERATIONAL: [&str; 5] = [
    "/metadata/finalizers",
    "/metadata/ownerReferences",
    "/spec/paused",
    "/spec/replicas",
    "/status",
];

/// Removes the fields of `live` that an editor manages, and that the manifest does not state.
pub(super) fn remove(kind: Kind, live: &mut Value, manifest: &Value) {
    let entries = live["metadata"]["managedFields"].clone();
    for entry in items(&entries) {
        if entry["subresource"].is_null() && EDITORS.iter().any(|name| entry["manager"] == *name) {
            remove_below(kind, "", &entry["fieldsV1"], live, manifest);
        }
    }
}

/// True for the labels and annotations that commands and the cluster write, such as that of `rollout restart`, and for protective marks.
pub(super) fn is_operational_key(key: &str) -> bool {
    let (domain, _) = key.split_once('/').unwrap_or_default();
    let tool = domain.strip_suffix(".kubernetes.io");
    matches!(tool, Some("kubectl" | "deployment" | "pv" | "volume"))
        || domain == "skep.io"
        || domain.ends_with(".skep.io")
        || domain == "meta.helm.sh"
        || matches!(key, "kubernetes.io/change-cause" | "app.kubernetes.io/managed-by")
        || marks::is_protective(key)
}

fn remove_below(kind: Kind, path: &str, owned: &Value, live: &mut Value, stated: &Value) {
    for (step, below) in owned.as_object().into_iter().flatten() {
        let is_leaf = below
            .as_object()
            .is_some_and(|below| below.keys().all(|step| step == "."));
        let is_owned = is_leaf || !below["."].is_null();
        match (step.split_once(':'), &mut *live) {
            (Some(("f", name)), Value::Object(fields)) if !is_exempt(kind, path, name) => {
                let Some(field) = fields.get_mut(name) else {
                    continue;
                };
                remove_below(kind, &format!("{path}/{name}"), below, field, &stated[name]);
                // Whoever adds the first annotation manages the mapping, also once others have entries in it.
                let is_atomic =
                    is_leaf && below["."].is_null() && !matches!(name, "annotations" | "labels" | "metadata");
                if is_owned && stated[name].is_null() && (is_atomic || is_empty(field)) {
                    fields.remove(name);
                }
            }
            (Some(("k" | "v", key)), Value::Array(list)) => {
                let key: Value = serde_json::from_str(key).unwrap_or_default();
                let Some(at) = list.iter().position(|item| has_key(item, &key)) else {
                    continue;
                };
                match items(stated).find(|item| has_key(item, &key)) {
                    Some(item) => remove_below(kind, &format!("{path}/-"), below, &mut list[at], item),
                    None if is_owned => drop(list.remove(at)),
                    None => {}
                }
            }
            _ => {}
        }
    }
}

fn is_exempt(kind: Kind, path: &str, name: &str) -> bool {
    if path.ends_with("/metadata/annotations") || path.ends_with("/metadata/labels") {
        return is_operational_key(name);
    }
    match (kind, path) {
        (Kind::Node | Kind::Pod | Kind::Job, _) => true,
        // A key that was written at the site, or the binding of a volume, exists nowhere else.
        (
            Kind::Secret
            | Kind::Namespace
            | Kind::PersistentVolumeClaim
            | Kind::PersistentVolume
            | Kind::CustomResourceDefinition,
            "",
        ) => name != "metadata",
        (Kind::Application, "/spec") => name != "source",
        (Kind::Application, "/spec/source") => name == "suspend",
        _ => OPERATIONAL.contains(&format!("{path}/{name}").as_str()),
    }
}

/// A manifest may leave a part of a key to its default, such as the protocol of a port.
fn has_key(item: &Value, key: &Value) -> bool {
    match key.as_object() {
        Some(parts) => parts
            .iter()
            .all(|(name, part)| item[name].is_null() || item[name] == *part),
        None => item == key,
    }
}

fn is_empty(value: &Value) -> bool {
    value.as_object().is_some_and(serde_json::Map::is_empty) || value.as_array().is_some_and(Vec::is_empty)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_api::{
        Time,
        merge::{managed::FieldManager, strategic},
    };

    use super::*;

    /// True if a patch by this manager is undone, and false if it stays whole.
    fn is_undone(kind: Kind, manifest: &Value, name: &str, patch: &Value) -> bool {
        let edited = strategic(manifest, patch, kind).unwrap();
        let manager = FieldManager {
            name,
            subresource: "",
            kind,
            schema: None,
            now: Time::from_secs(0),
        };
        let mut live = edited.clone();
        live["metadata"]["managedFields"] = json!(manager.update(Vec::new(), Some(manifest), &edited));
        remove(kind, &mut live, manifest);
        live["metadata"].as_object_mut().unwrap().remove("managedFields");
        assert!(live == *manifest || live == edited, "{live}");
        live == *manifest
    }

    #[test]
    fn only_the_edits_of_people_are_undone() {
        let pod = |container: Value| json!({"spec": {"template": {"spec": {"containers": [container]}}}});
        let mut web = pod(json!({"name": "web", "image": "web"}));
        web["metadata"] = json!({"name": "web"});
        let variable = pod(json!({"name": "web", "env": [{"name": "DEBUG", "value": "1"}]}));
        let restart = json!({"metadata": {"annotations": {crate::rollout::RESTARTED_AT: "now"}}});
        for (manager, patch, expected) in [
            ("kubectl-set", variable.clone(), true),
            ("reloader", variable, false),
            (
                "kubectl-edit",
                pod(json!({"name": "debug", "image": "shell"})),
                true,
            ),
            ("skep", json!({"metadata": {"labels": {"tier": "a"}}}), true),
            ("skep", json!({"spec": {"template": restart}}), false),
            ("skep", json!({"spec": {"replicas": 3}}), false),
            (
                "skep",
                json!({"metadata": {"annotations": {marks::HELM_POLICY: "keep"}}}),
                false,
            ),
        ] {
            assert_eq!(
                is_undone(Kind::Deployment, &web, manager, &patch),
                expected,
                "{patch}"
            );
        }
    }

    #[test]
    fn the_keys_of_a_secret_stay() {
        let manifest = json!({"metadata": {"name": "keys"}});
        let patch = json!({"data": {"key": "YQ=="}});
        assert!(!is_undone(Kind::Secret, &manifest, "skep", &patch));
        assert!(is_undone(Kind::ConfigMap, &manifest, "skep", &patch));
    }
}
