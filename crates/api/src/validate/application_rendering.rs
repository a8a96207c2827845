//! The settings with which an application's source is rendered. One that would have no effect is refused.

use serde_json::Value;

use crate::{ApplicationSource, HelmOptions, SourceType, errors::Errors, names, path::Path};

/// Helm's limit.
const RELEASE_NAME_MAX: usize = 53;

const KUSTOMIZE_FIELDS: [&str; 10] = [
    "namespace",
    "namePrefix",
    "nameSuffix",
    "labels",
    "commonLabels",
    "commonAnnotations",
    "images",
    "replicas",
    "patches",
    "components",
];

pub(crate) fn check(source: &ApplicationSource, path: &Path<'_>, errors: &mut Errors) {
    combinations(source, path, errors);
    let namespace = &source.target_namespace;
    if !namespace.is_empty() {
        errors.about(
            &path.field("targetNamespace"),
            namespace,
            names::dns_label(namespace),
        );
    }
    let secret = &source.decryption_secret_name;
    if !secret.is_empty() {
        errors.about(
            &path.field("decryptionSecretName"),
            secret,
            names::dns_subdomain(secret),
        );
    }
    if let Some(options) = &source.helm {
        helm(options, &path.field("helm"), errors);
    }
    let fields = source.kustomize.iter().filter_map(Value::as_object).flatten();
    for (name, _) in fields.filter(|(name, _)| !KUSTOMIZE_FIELDS.contains(&name.as_str())) {
        let message = format!(
            "belongs in a kustomization.yaml; here are only {}",
            KUSTOMIZE_FIELDS.join(", ")
        );
        errors.forbidden(&path.field("kustomize").field(name), message);
    }
    variables(source, path, errors);
}

fn combinations(source: &ApplicationSource, path: &Path<'_>, errors: &mut Errors) {
    let mut forbid = |fields: &[(&str, bool)], why: &str| {
        for (field, _) in fields.iter().filter(|(_, is_stated)| *is_stated) {
            errors.forbidden(&path.field(field), why);
        }
    };
    let directory = ("directory", source.directory.is_some());
    let decryption = ("decryptionSecretName", !source.decryption_secret_name.is_empty());
    if source.has_bundles() {
        let fields = [
            ("type", source.r#type.is_some()),
            ("targetNamespace", !source.target_namespace.is_empty()),
            ("helm", source.helm.is_some()),
            ("kustomize", source.kustomize.is_some()),
            directory,
            ("substitute", !source.substitute.is_empty()),
            ("substituteFrom", !source.substitute_from.is_empty()),
            decryption,
        ];
        forbid(&fields, "is not for bundles: use valuesSecretName");
    }
    if source.chart.is_none() {
        return;
    }
    let has_components = source
        .kustomize
        .iter()
        .any(|fields| !fields["components"].is_null());
    let other_type = (
        "type",
        source.r#type.is_some_and(|stated| stated != SourceType::Helm),
    );
    forbid(
        &[
            ("path", !source.path.is_empty()),
            directory,
            other_type,
            ("kustomize.components", has_components),
        ],
        "has no effect beside chart: remove one of the two",
    );
    if !source.has_tree() {
        let fields = [
            ("valuesFiles", !source.values_files.is_empty()),
            ("keys", !source.keys.is_empty()),
            decryption,
        ];
        forbid(
            &fields,
            "is for the files of git or oci: add one of these beside chart",
        );
    }
}

fn helm(options: &HelmOptions, path: &Path<'_>, errors: &mut Errors) {
    let name = &options.release_name;
    if !name.is_empty() {
        let problem = names::dns_subdomain(name).or_else(|| names::too_long(name, RELEASE_NAME_MAX));
        errors.about(&path.field("releaseName"), name, problem);
    }
    let list = path.field("valuesFrom");
    for (index, object) in options.values_from.iter().enumerate() {
        errors.about(
            &list.index(index).field("name"),
            &object.name,
            names::dns_subdomain(&object.name),
        );
    }
}

fn variables(source: &ApplicationSource, path: &Path<'_>, errors: &mut Errors) {
    let is_name = |name: &str| {
        name.starts_with(|c: char| !c.is_ascii_digit())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    for name in source.substitute.keys().filter(|name| !is_name(name)) {
        errors.invalid(
            &path.field("substitute").key(name),
            "must be named with letters, digits and _, and begin with no digit",
        );
    }
    let list = path.field("substituteFrom");
    for (index, object) in source.substitute_from.iter().enumerate() {
        errors.about(
            &list.index(index).field("name"),
            &object.name,
            names::dns_subdomain(&object.name),
        );
    }
}
