//! Describes CustomResourceDefinitions, and objects field by field.

use serde_json::Value;
use skep_api::{CustomResourceDefinition, CustomResourceDefinitionVersion as Version, Kind, Object};
use skep_jsonpath as jsonpath;
use skep_state::State;

use super::{Page, controlled_by, labels, names};
use crate::{age::date, cells::or_none};

/// The most objects that are named as keeping a deleted definition.
const BLOCKERS_MAX: usize = 10;

pub(super) fn definition(page: &mut Page, state: &State, resource: &CustomResourceDefinition) {
    let meta = &resource.metadata;
    let spec = &resource.spec;
    names(page, meta);
    labels(page, 0, meta);
    page.field(0, "Group", &spec.group);
    page.field(0, "Kind", &spec.names.kind);
    page.field_if(0, "Short Names", spec.names.short_names.join(", "));
    page.field_if(0, "Categories", spec.names.categories.join(", "));
    page.field(0, "Scope", format!("{:?}", spec.scope.unwrap_or_default()));
    for condition in &resource.status.conditions {
        let text = format!("{}: {}", condition.status, condition.message);
        page.field(0, &condition.r#type, text.trim_end_matches(": "));
    }
    if let Some(kind) = state.catalog().defined_by(&meta.name) {
        page.field(0, "Objects", state.count(kind).to_string());
        if meta.is_deleting() {
            page.list(0, "Waiting For", blockers(state, kind));
        }
    }
    page.heading(0, "Versions");
    let rows = spec.versions.iter().map(|version| version_row(resource, version));
    page.table(1, &["Name", "Served", "Storage", "Subresources"], rows);
}

fn blockers(state: &State, kind: Kind) -> impl Iterator<Item = String> {
    state.objects(kind, None).take(BLOCKERS_MAX).map(|object| {
        format!(
            "{} (finalizers: {})",
            object.key(),
            or_none(object.meta().finalizers.join(", "))
        )
    })
}

fn version_row(resource: &CustomResourceDefinition, version: &Version) -> Vec<String> {
    let served = resource.served().any(|one| one.name == version.name);
    let subresources = [
        version.has_status().then_some("status"),
        version.scale().map(|_| "scale"),
    ];
    let subresources: Vec<_> = subresources.into_iter().flatten().collect();
    vec![
        version.name.clone(),
        served.to_string(),
        version.storage.to_string(),
        or_none(subresources.join(", ")),
    ]
}

/// Describes an object of any kind by the names of its fields.
pub(super) fn any(page: &mut Page, state: &State, object: &Object) {
    let kind = object.kind();
    let meta = object.meta();
    names(page, meta);
    labels(page, 0, meta);
    page.field(0, "API Version", kind.api_version());
    page.field(0, "Kind", kind.as_str());
    controlled_by(page, meta);
    page.field_if(0, "Terminating Since", date(meta.deletion_timestamp));
    page.field_if(0, "Finalizers", meta.finalizers.join(", "));
    let document = state.catalog().document(object, kind.version());
    for (name, value) in document.as_object().into_iter().flatten() {
        if !matches!(name.as_str(), "apiVersion" | "kind" | "metadata") {
            field(page, 0, name, value);
        }
    }
}

fn field(page: &mut Page, level: usize, name: &str, value: &Value) {
    let name = printable(name);
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            page.heading(level, &name);
            for (name, value) in fields {
                field(page, level + 1, name, value);
            }
        }
        Value::Array(items) if items.iter().any(Value::is_object) => {
            for (index, item) in items.iter().enumerate() {
                if page.is_full() {
                    break;
                }
                field(page, level, &format!("{name}[{index}]"), item);
            }
        }
        Value::Array(items) => page.list(
            level,
            &name,
            items.iter().map(|item| printable(&jsonpath::show(item))),
        ),
        _ => page.list(level, &name, jsonpath::show(value).lines().map(printable)),
    }
}

/// Keeps users' text from steering the terminal.
fn printable(text: &str) -> String {
    text.replace(char::is_control, " ")
}
