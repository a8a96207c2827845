//! Validates CustomResourceDefinitions.

use std::collections::BTreeSet;

use skep_jsonpath::JsonPath;

use super::{
    meta::{self, same},
    structural, webhook,
};
use crate::{
    ConversionStrategy, CustomResourceColumnDefinition as Column, CustomResourceDefinition,
    CustomResourceDefinitionNames as Names, CustomResourceDefinitionSpec as Spec,
    CustomResourceDefinitionVersion as Version, CustomResourceSubresourceScale as Scale, Reason,
    custom::Schema, errors::Errors, names, path::Path,
};

/// The most versions, short names, categories or columns.
const ITEMS_MAX: usize = 32;

/// The most selectable fields of a version, as in Kubernetes.
const SELECTABLE_MAX: usize = 8;

/// The longest path of a selectable field.
const SELECTABLE_BYTES_MAX: usize = 256;

/// Groups that are served without being stored as kinds, and the group of skep's future kinds.
const RESERVED_GROUPS: [&str; 5] = [
    "authentication.k8s.io",
    "authorization.k8s.io",
    "events.k8s.io",
    "metrics.k8s.io",
    "skep.io",
];

const COLUMN_TYPES: [&str; 5] = ["string", "integer", "number", "boolean", "date"];

pub(crate) fn check(resource: &CustomResourceDefinition, root: &Path<'_>, errors: &mut Errors) {
    let spec = &resource.spec;
    let path = root.field("spec");
    let name = format!("{}.{}", spec.names.plural, spec.group);
    if resource.metadata.name != name {
        errors.invalid(
            &root.field("metadata").field("name"),
            format!("must be the plural and the group: write `{name}`"),
        );
    }
    group(&spec.group, &path.field("group"), errors);
    kind_names(&spec.names, &path.field("names"), errors);
    if !resource.description().can_intern() {
        errors.forbidden(
            &path.field("names"),
            "this server has seen too many different names of custom kinds since it started: restart it",
        );
    }
    if spec.scope.is_none() {
        errors.required(
            &path.field("scope"),
            "is missing; write `Namespaced` or `Cluster`",
        );
    }
    if spec.preserve_unknown_fields {
        errors.forbidden(
            &path.field("preserveUnknownFields"),
            "must be false: write `x-kubernetes-preserve-unknown-fields: true` in the schema",
        );
    }
    versions(&spec.versions, &path.field("versions"), errors);
    conversion(spec, &path.field("conversion.webhook"), errors);
}

fn conversion(spec: &Spec, path: &Path<'_>, errors: &mut Errors) {
    let wanted = spec.conversion.webhook.clone().unwrap_or_default();
    match (spec.conversion.strategy, &wanted.client_config) {
        (ConversionStrategy::None, None) if wanted.conversion_review_versions.is_empty() => {}
        (ConversionStrategy::None, _) => {
            errors.forbidden(path, "must be left out unless the strategy is Webhook");
        }
        (ConversionStrategy::Webhook, None) => errors.required(&path.field("clientConfig"), "is missing"),
        (ConversionStrategy::Webhook, Some(config)) => {
            webhook::client(config, &path.field("clientConfig"), errors);
            if !wanted
                .conversion_review_versions
                .iter()
                .any(|version| version == "v1" || version == "v1beta1")
            {
                errors.required(
                    &path.field("conversionReviewVersions"),
                    "must list `v1` or `v1beta1`",
                );
            }
        }
    }
}

/// Group and plural are part of the name, and so cannot change either.
pub(crate) fn update(old: &Spec, new: &Spec, path: &Path<'_>, errors: &mut Errors) {
    same(&old.scope, &new.scope, &path.field("scope"), errors);
    same(
        &old.names.kind,
        &new.names.kind,
        &path.field("names").field("kind"),
        errors,
    );
}

fn group(group: &str, path: &Path<'_>, errors: &mut Errors) {
    if !group.contains('.') {
        errors.invalid(
            path,
            format!("`{group}` should be a domain with a dot, such as example.com"),
        );
    } else if RESERVED_GROUPS.contains(&group) {
        errors.forbidden(
            path,
            format!("`{group}` is served by skep itself: use a domain of your own"),
        );
    } else {
        errors.about(path, group, names::dns_subdomain(group));
    }
}

fn kind_names(names: &Names, path: &Path<'_>, errors: &mut Errors) {
    label(&names.plural, &path.field("plural"), errors);
    label(&names.singular, &path.field("singular"), errors);
    label(&names.kind.to_ascii_lowercase(), &path.field("kind"), errors);
    label(
        &names.list_kind.to_ascii_lowercase(),
        &path.field("listKind"),
        errors,
    );
    if names.kind == names.list_kind {
        errors.invalid(&path.field("listKind"), "must differ from the kind");
    }
    for (field, words) in [
        ("shortNames", &names.short_names),
        ("categories", &names.categories),
    ] {
        each(
            words,
            ITEMS_MAX,
            &path.field(field),
            errors,
            |word, path, errors| label(word, path, errors),
        );
    }
}

/// A label of RFC 1035, like the name of a Service.
fn label(word: &str, path: &Path<'_>, errors: &mut Errors) {
    meta::required(word, path, errors);
    if !word.is_empty() {
        errors.about(path, word, names::dns_1035_label(word));
    }
}

/// Checks the length of a list, then its items.
fn each<T>(
    items: &[T],
    max: usize,
    path: &Path<'_>,
    errors: &mut Errors,
    mut check: impl FnMut(&T, &Path<'_>, &mut Errors),
) {
    if items.len() > max {
        return errors.push(
            path,
            Reason::TooLong,
            format!("has {} items, {max} are allowed", items.len()),
        );
    }
    for (index, item) in items.iter().enumerate() {
        check(item, &path.index(index), errors);
    }
}

fn versions(versions: &[Version], path: &Path<'_>, errors: &mut Errors) {
    let stored = versions.iter().filter(|version| version.storage).count();
    if stored != 1 {
        errors.invalid(
            path,
            format!("exactly one version must have `storage: true`, not {stored}"),
        );
    }
    let mut seen = BTreeSet::new();
    each(versions, ITEMS_MAX, path, errors, |one, path, errors| {
        if !seen.insert(one.name.clone()) {
            errors.duplicate(&path.field("name"), &one.name);
        }
        version(one, path, errors);
    });
}

fn version(version: &Version, path: &Path<'_>, errors: &mut Errors) {
    label(&version.name, &path.field("name"), errors);
    let schema = version.schema_once();
    let schema = Schema::root(&schema);
    structural::check(schema, &path.field("schema").field("openAPIV3Schema"), errors);
    let warning = &version.deprecation_warning;
    if warning.len() > 256 || warning.contains(char::is_control) {
        errors.invalid(
            &path.field("deprecationWarning"),
            "should be one line of at most 256 bytes",
        );
    }
    if let Some(paths) = version.scale() {
        scale(paths, &path.field("subresources").field("scale"), errors);
    }
    each(
        &version.additional_printer_columns,
        ITEMS_MAX,
        &path.field("additionalPrinterColumns"),
        errors,
        column,
    );
    each(
        &version.selectable_fields,
        SELECTABLE_MAX,
        &path.field("selectableFields"),
        errors,
        |field, path, errors| {
            selectable(&field.json_path, schema, &path.field("jsonPath"), errors);
        },
    );
}

fn scale(scale: &Scale, path: &Path<'_>, errors: &mut Errors) {
    let mut below = |field: &str, text: &str, parents: &[&str]| {
        if !parents.iter().any(|parent| text.starts_with(parent)) || text.contains('[') {
            errors.invalid(
                &path.field(field),
                format!(
                    "`{text}` should be a path without lists that begins with `{}`",
                    parents.join("` or `")
                ),
            );
        }
    };
    below("specReplicasPath", &scale.spec_replicas_path, &[".spec."]);
    below("statusReplicasPath", &scale.status_replicas_path, &[".status."]);
    if !scale.label_selector_path.is_empty() {
        below(
            "labelSelectorPath",
            &scale.label_selector_path,
            &[".spec.", ".status."],
        );
    }
}

fn column(column: &Column, path: &Path<'_>, errors: &mut Errors) {
    meta::required(&column.name, &path.field("name"), errors);
    if !COLUMN_TYPES.contains(&column.r#type.as_str()) {
        let message = format!(
            "`{}` is not supported: write one of {}",
            column.r#type,
            COLUMN_TYPES.join(", ")
        );
        errors.push(&path.field("type"), Reason::NotSupported, message);
    }
    if !column.json_path.starts_with('.') {
        errors.invalid(
            &path.field("jsonPath"),
            "should begin with a dot, as in `.spec.size`",
        );
    } else if let Err(error) = JsonPath::parse_relaxed(&column.json_path) {
        errors.warn(
            &path.field("jsonPath"),
            format!("{error}; the column stays empty"),
        );
    }
}

fn selectable(text: &str, schema: Schema<'_>, path: &Path<'_>, errors: &mut Errors) {
    if text.len() > SELECTABLE_BYTES_MAX {
        return errors.push(
            path,
            Reason::TooLong,
            format!("is longer than {SELECTABLE_BYTES_MAX} bytes"),
        );
    }
    let names = text
        .strip_prefix('.')
        .filter(|names| !names.starts_with("metadata."));
    let field = names.and_then(|names| names.split('.').try_fold(schema, Schema::field));
    if !field.is_some_and(|field| matches!(field.text("type"), "string" | "integer" | "boolean")) {
        errors.invalid(
            path,
            format!("`{text}` should name a string, integer or boolean of the schema, as in `.spec.color`"),
        );
    }
}
