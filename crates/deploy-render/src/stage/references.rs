//! The fields in which kustomizations and the settings of built-in plugins name files.
//!
//! kustomize would fetch a URL in any of them. So fields and plugins that are not listed here are refused.

use anyhow::{Context as _, bail, ensure};
use serde_json::{Map, Value};

use crate::files::{object_name, text};

/// The meaning of an entry.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reference {
    /// A text file.
    Text,
    /// `[KEY=]FILE`, of any content.
    Data,
    /// A file, or the patch itself.
    Patch,
    /// A file or a kustomization.
    Resource,
    /// As a resource or inline, with the settings of plugins.
    Plugin,
}

/// Paths with dots, which lead through lists.
pub(super) type Fields = &'static [(&'static str, Reference)];

pub(super) const OF_KUSTOMIZATION: Fields = &[
    ("resources", Reference::Resource),
    ("bases", Reference::Resource),
    ("components", Reference::Resource),
    ("generators", Reference::Plugin),
    ("transformers", Reference::Plugin),
    ("validators", Reference::Plugin),
    ("configurations", Reference::Text),
    ("crds", Reference::Text),
    ("openapi.path", Reference::Text),
    ("patches.path", Reference::Text),
    ("patchesJson6902.path", Reference::Text),
    ("patchesStrategicMerge", Reference::Patch),
    ("replacements.path", Reference::Text),
    ("configMapGenerator.env", Reference::Text),
    ("configMapGenerator.envs", Reference::Text),
    ("configMapGenerator.files", Reference::Data),
    ("secretGenerator.env", Reference::Text),
    ("secretGenerator.envs", Reference::Text),
    ("secretGenerator.files", Reference::Data),
    ("helmCharts.valuesFile", Reference::Text),
    ("helmCharts.additionalValuesFiles", Reference::Text),
];

pub(super) const KUSTOMIZATION_FIELDS: &str = "apiVersion bases buildMetadata commonAnnotations commonLabels components \
    configMapGenerator configurations crds generatorOptions generators helmCharts helmGlobals imageTags images kind labels \
    metadata namePrefix nameSuffix namespace openapi patches patchesJson6902 patchesStrategicMerge replacements replicas \
    resources secretGenerator sortOptions transformers validators vars";

pub(super) const HELM_PLUGIN: &str = "HelmChartInflationGenerator";

pub(super) fn of_plugin(settings: &Value) -> anyhow::Result<Fields> {
    let kind = if settings["apiVersion"] == "builtin" {
        text(&settings["kind"])
    } else {
        ""
    };
    Ok(match kind {
        "ConfigMapGenerator" | "SecretGenerator" => &[
            ("env", Reference::Text),
            ("envs", Reference::Text),
            ("files", Reference::Data),
        ],
        "PatchTransformer" | "PatchJson6902Transformer" => &[("path", Reference::Text)],
        "PatchStrategicMergeTransformer" => &[("paths", Reference::Patch)],
        "ReplacementTransformer" => &[("replacements.path", Reference::Text)],
        "ValueAddTransformer" => &[("targetFilePath", Reference::Text)],
        HELM_PLUGIN => &[
            ("valuesFile", Reference::Text),
            ("additionalValuesFiles", Reference::Text),
        ],
        "AnnotationsTransformer"
        | "HashTransformer"
        | "IAMPolicyGenerator"
        | "ImageTagTransformer"
        | "LabelTransformer"
        | "NamespaceTransformer"
        | "PrefixSuffixTransformer"
        | "PrefixTransformer"
        | "ReplicaCountTransformer"
        | "SuffixTransformer" => &[],
        _ => bail!(
            "{} is no built-in plugin of kustomize, and no other is run: commit its output instead",
            object_name(settings)
        ),
    })
}

/// Gives the fields the spelling of `known`, and drops those without a value. kustomize reads them in any case.
pub(super) fn normalize(mapping: Value, known: &str) -> anyhow::Result<Map<String, Value>> {
    let Value::Object(fields) = mapping else {
        bail!("should be a mapping")
    };
    let mut normal = Map::new();
    for (key, value) in fields.into_iter().filter(|(_, value)| !value.is_null()) {
        ensure!(
            key != "helmChartInflationGenerator",
            "{key}: is obsolete: write `helmCharts`"
        );
        let name = known.split(' ').find(|name| name.eq_ignore_ascii_case(&key));
        normal.insert(
            name.with_context(|| format!("unknown field `{key}`"))?.to_owned(),
            value,
        );
    }
    Ok(normal)
}

/// Collects the texts at a path, except empty ones.
pub(super) fn collect<'a>(
    value: &'a mut Value,
    path: &str,
    found: &mut Vec<&'a mut String>,
) -> anyhow::Result<()> {
    let (first, rest) = path.split_once('.').unwrap_or((path, ""));
    match value {
        Value::Array(items) => {
            for item in items {
                collect(item, path, found)?;
            }
        }
        Value::Object(fields) if !path.is_empty() => {
            for (key, field) in fields {
                // A merge key, or a letter that Go folds into ASCII, could hide a field.
                ensure!(key.is_ascii() && key != "<<", "unknown field `{key}`");
                if key.eq_ignore_ascii_case(first) {
                    collect(field, rest, found)?;
                }
            }
        }
        Value::String(entry) if path.is_empty() => found.extend((!entry.is_empty()).then_some(entry)),
        Value::Null => {}
        _ if path.is_empty() => bail!("should be text"),
        _ => bail!("should be in a mapping, such as `{first}: FILE`"),
    }
    Ok(())
}
