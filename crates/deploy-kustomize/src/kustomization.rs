//! The fields of a kustomization file.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::{NEEDS_KUSTOMIZE, Step};

/// Fields of kustomize that are not implemented.
const UNSUPPORTED: [&str; 12] = [
    "buildMetadata",
    "configurations",
    "crds",
    "generators",
    "helmChartInflationGenerator",
    "helmCharts",
    "helmGlobals",
    "imageTags",
    "openapi",
    "transformers",
    "validators",
    "vars",
];

/// Fields without effect on the objects. skep applies objects in an order of its own.
const IGNORED: [&str; 3] = ["apiVersion", "metadata", "sortOptions"];

/// Labels or annotations.
pub(crate) type Pairs = BTreeMap<String, String>;

/// A Kustomization or a Component.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Kustomization {
    pub(crate) kind: String,
    pub(crate) resources: Vec<String>,
    pub(crate) bases: Vec<String>,
    pub(crate) components: Vec<String>,
    pub(crate) config_map_generator: Vec<Generator>,
    pub(crate) secret_generator: Vec<Generator>,
    pub(crate) generator_options: GeneratorOptions,
    pub(crate) patches_strategic_merge: Vec<String>,
    pub(crate) patches: Vec<Patch>,
    pub(crate) namespace: String,
    pub(crate) name_prefix: String,
    pub(crate) name_suffix: String,
    pub(crate) labels: Vec<Labels>,
    pub(crate) common_labels: Pairs,
    pub(crate) common_annotations: Pairs,
    pub(crate) patches_json6902: Vec<Patch>,
    pub(crate) replicas: Vec<Replicas>,
    pub(crate) images: Vec<Image>,
    pub(crate) replacements: Vec<Replacement>,
}

/// Makes a ConfigMap or Secret.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Generator {
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) behavior: String,
    pub(crate) r#type: String,
    pub(crate) literals: Vec<String>,
    pub(crate) files: Vec<String>,
    pub(crate) envs: Vec<String>,
    pub(crate) env: Option<String>,
    pub(crate) options: GeneratorOptions,
}

/// Options of one generator, or of all in a file.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct GeneratorOptions {
    pub(crate) labels: Pairs,
    pub(crate) annotations: Pairs,
    pub(crate) disable_name_suffix_hash: bool,
    pub(crate) immutable: bool,
}

/// A strategic merge patch or JSON patch, in a file or inline.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Patch {
    pub(crate) path: String,
    pub(crate) patch: String,
    pub(crate) target: Option<Selector>,
    pub(crate) options: PatchOptions,
}

/// Lets a strategic merge patch change the identity of its target.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct PatchOptions {
    pub(crate) allow_name_change: bool,
    pub(crate) allow_kind_change: bool,
}

/// Selects resources. All but the last two fields are regular expressions; empty ones match everything.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Selector {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) label_selector: String,
    pub(crate) annotation_selector: String,
}

/// Labels for all resources.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Labels {
    pub(crate) pairs: Pairs,
    pub(crate) include_selectors: bool,
    pub(crate) include_templates: bool,
    pub(crate) fields: Vec<FieldSpec>,
}

/// A further mapping that gets labels, in the resources that match; empty fields match all.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct FieldSpec {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) kind: String,
    /// Separated by slashes.
    pub(crate) path: String,
    pub(crate) create: bool,
}

/// The number of replicas of the workloads with a name.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Replicas {
    pub(crate) name: String,
    pub(crate) count: u32,
}

/// Changes the containers that use an image.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Image {
    pub(crate) name: String,
    pub(crate) new_name: String,
    pub(crate) new_tag: String,
    pub(crate) digest: String,
}

/// Copies a field to other fields; `path` names a file with further replacements instead.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Replacement {
    pub(crate) path: String,
    pub(crate) source: Option<Source>,
    pub(crate) targets: Vec<Target>,
}

/// The field that a replacement reads.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Source {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) field_path: Option<String>,
    pub(crate) options: FieldOptions,
}

/// The fields that a replacement writes.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Target {
    pub(crate) select: Option<Selector>,
    pub(crate) reject: Vec<Selector>,
    pub(crate) field_paths: Vec<String>,
    pub(crate) options: FieldOptions,
}

/// Narrows a replacement to one part of a delimited text, or lets it create the field.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct FieldOptions {
    pub(crate) delimiter: String,
    pub(crate) index: i64,
    pub(crate) create: bool,
}

impl Kustomization {
    pub(crate) fn parse(documents: Vec<Value>) -> Step<Self> {
        let Ok([Value::Object(mut fields)]) = <[Value; 1]>::try_from(documents) else {
            return Err("should be one mapping, such as `resources: [app.yaml]`".to_owned());
        };
        let nested = fields.iter_mut().filter(|(name, _)| !name.starts_with("common"));
        nested.for_each(|(_, field)| drop_nulls(field));
        fields.retain(|name, value| {
            !value.is_null() && *value != json!([]) && !IGNORED.contains(&name.as_str())
        });
        for (name, value) in &fields {
            if UNSUPPORTED.contains(&name.as_str()) {
                return Err(format!("{name}: {NEEDS_KUSTOMIZE}"));
            }
            // serde's errors name no field, so each is tried alone.
            Self::deserialize(json!({ name: value })).map_err(|error| format!("{name}: {error}"))?;
        }
        Self::deserialize(Value::Object(fields)).map_err(|error| error.to_string())
    }
}

/// A key without a value counts as absent, in settings at any depth.
fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            // A label or annotation without a value stays an error.
            let is_pairs = |name: &str| ["pairs", "labels", "annotations"].contains(&name);
            let nested = fields.iter_mut().filter(|(name, _)| !is_pairs(name));
            nested.for_each(|(_, field)| drop_nulls(field));
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
