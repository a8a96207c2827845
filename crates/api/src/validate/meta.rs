//! Validates metadata; helpers that many kinds share.

use std::collections::BTreeSet;

use base64::{Engine as _, engine::general_purpose::STANDARD};

use crate::{
    Kind, Object, ObjectMeta, Reason, StringMap, errors::Errors, mtls, names, path::Path, well_known,
};

/// The most that an object's annotations may hold, keys and values together: 256 KiB.
const ANNOTATIONS_BYTES_MAX: usize = 256 << 10;

pub(super) fn object(object: &Object, path: &Path<'_>, errors: &mut Errors) {
    let kind = object.kind();
    let meta = object.meta();
    name(kind, meta, path, errors);
    namespace(kind, meta, path, errors);
    labels(&meta.labels, &path.field("labels"), errors);
    annotations(&meta.annotations, &path.field("annotations"), errors);
    owners(meta, &path.field("ownerReferences"), errors);
    finalizers(kind, meta, &path.field("finalizers"), errors);
    non_negative(meta.generation, &path.field("generation"), errors);
}

/// Checks the metadata of a template: only labels and annotations are used.
pub(super) fn template(meta: &ObjectMeta, path: &Path<'_>, errors: &mut Errors) {
    labels(&meta.labels, &path.field("labels"), errors);
    annotations(&meta.annotations, &path.field("annotations"), errors);
}

fn name(kind: Kind, meta: &ObjectMeta, path: &Path<'_>, errors: &mut Errors) {
    let check = match kind {
        Kind::Namespace | Kind::Service => names::dns_label,
        Kind::Role
        | Kind::ClusterRole
        | Kind::RoleBinding
        | Kind::ClusterRoleBinding
        | Kind::APIService
        | Kind::Event
        | Kind::PodDisruptionBudget
        | Kind::CertificateSigningRequest => path_segment,
        Kind::CSIDriver => names::csi_driver,
        Kind::IPAddress => names::ip,
        _ => names::dns_subdomain,
    };
    if !meta.name.is_empty() {
        errors.about(&path.field("name"), &meta.name, check(&meta.name));
    } else if meta.generate_name.is_empty() {
        errors.required(
            &path.field("name"),
            "is missing; every object needs a name or a generateName",
        );
    }
    if !meta.generate_name.is_empty() {
        // The server appends letters and digits.
        let completed = format!("{}x", meta.generate_name);
        errors.about(
            &path.field("generateName"),
            &meta.generate_name,
            check(&completed),
        );
    }
}

/// Names such as `system:aggregate-to-view` only have to fit into a URL's path.
fn path_segment(name: &str) -> Option<String> {
    let unfit = matches!(name, "." | "..") || name.contains(['/', '%']) || name.len() > 253;
    unfit.then(|| "must have at most 253 characters, no `/` or `%`, and not be `.` or `..`".to_owned())
}

fn namespace(kind: Kind, meta: &ObjectMeta, path: &Path<'_>, errors: &mut Errors) {
    let path = path.field("namespace");
    if kind.namespaced() {
        errors.about(&path, &meta.namespace, names::dns_label(&meta.namespace));
    } else if !meta.namespace.is_empty() {
        errors.forbidden(
            &path,
            format!("must be left out: {} belong to no namespace", kind.plural()),
        );
    }
}

/// Checks labels and other maps with the same syntax.
pub(crate) fn labels(labels: &StringMap, path: &Path<'_>, errors: &mut Errors) {
    for (key, value) in labels {
        errors.about(path, key, names::qualified_name(key));
        errors.about(&path.key(key), value, names::label_value(value));
        errors.about(&path.key(key), value, mtls::label_problem(key, value));
    }
}

fn annotations(annotations: &StringMap, path: &Path<'_>, errors: &mut Errors) {
    let mut total = 0;
    for (key, value) in annotations {
        // Annotation keys may have upper-case prefixes.
        errors.about(path, key, names::qualified_name(&key.to_ascii_lowercase()));
        total += key.len() + value.len();
        errors.about(&path.key(key), value, mtls::annotation_problem(key, value));
        if key == well_known::REBALANCE && !matches!(value.as_str(), "true" | "false") {
            let message = format!("must be \"true\" or \"false\", not \"{value}\"");
            errors.invalid(&path.key(key), message);
        }
    }
    if total > ANNOTATIONS_BYTES_MAX {
        let message = format!("are {total} bytes long together, {ANNOTATIONS_BYTES_MAX} are allowed");
        errors.push(path, Reason::TooLong, message);
    }
}

fn owners(meta: &ObjectMeta, path: &Path<'_>, errors: &mut Errors) {
    let mut uids = BTreeSet::new();
    for (index, owner) in meta.owner_references.iter().enumerate() {
        let path = path.index(index);
        for (field, value) in [
            ("apiVersion", &owner.api_version),
            ("kind", &owner.kind),
            ("name", &owner.name),
            ("uid", &owner.uid),
        ] {
            required(value, &path.field(field), errors);
        }
        if !owner.uid.is_empty() && !uids.insert(&owner.uid) {
            errors.warn(
                &path.field("uid"),
                format!("`{}` appears more than once", owner.uid),
            );
        }
    }
    if meta
        .owner_references
        .iter()
        .filter(|owner| owner.is_controller())
        .count()
        > 1
    {
        errors.invalid(path, "only one owner may have `controller: true`");
    }
}

fn finalizers(kind: Kind, meta: &ObjectMeta, path: &Path<'_>, errors: &mut Errors) {
    let check = if kind.group().is_empty() {
        names::finalizer
    } else {
        names::qualified_name
    };
    for (index, finalizer) in meta.finalizers.iter().enumerate() {
        errors.about(&path.index(index), finalizer, check(finalizer));
    }
    let has = |name: &str| meta.finalizers.iter().any(|finalizer| finalizer == name);
    if has("orphan") && has("foregroundDeletion") {
        errors.invalid(path, "`orphan` and `foregroundDeletion` exclude each other");
    }
}

pub(crate) fn required(text: &str, path: &Path<'_>, errors: &mut Errors) {
    if text.is_empty() {
        errors.required(path, "is missing");
    }
}

/// The text names another object.
pub(crate) fn reference(name: &str, path: &Path<'_>, errors: &mut Errors) {
    required(name, path, errors);
    if !name.is_empty() {
        errors.about(path, name, names::dns_subdomain(name));
    }
}

/// The number may not be negative.
pub(crate) fn non_negative(number: impl Into<i64>, path: &Path<'_>, errors: &mut Errors) {
    let number = number.into();
    if number < 0 {
        errors.invalid(path, format!("{number} is below 0"));
    }
}

pub(crate) fn between(number: impl Into<i64>, min: i64, max: i64, path: &Path<'_>, errors: &mut Errors) {
    let number = number.into();
    if !(min..=max).contains(&number) {
        errors.invalid(path, format!("{number} is not between {min} and {max}"));
    }
}

pub(crate) fn port(number: i32, path: &Path<'_>, errors: &mut Errors) {
    between(number, 1, 65535, path, errors);
}

/// Checks a path below a directory: relative and without `..`.
pub(super) fn relative_path(text: &str, path: &Path<'_>, errors: &mut Errors) {
    let text = text.trim();
    if text.starts_with('/') {
        errors.invalid(path, format!("`{text}` must be relative"));
    }
    if text.split('/').any(|part| part == "..") {
        errors.invalid(path, format!("`{text}` must not contain `..`"));
    }
}

pub(crate) fn exactly_one(fields: &[(&str, bool)], path: &Path<'_>, errors: &mut Errors) {
    let set: Vec<_> = fields
        .iter()
        .filter(|(_, set)| *set)
        .map(|(name, _)| *name)
        .collect();
    match set.as_slice() {
        [_] => {}
        [] => {
            let names: Vec<_> = fields.iter().map(|(name, _)| *name).collect();
            errors.required(path, format!("needs one of {}", names.join(", ")));
        }
        set => errors.invalid(
            path,
            format!("has {}; only one of them may be set", set.join(" and ")),
        ),
    }
}

/// The text names another object, which Kubernetes looks for only when it is needed.
pub(super) fn loose_reference(name: &str, path: &Path<'_>, errors: &mut Errors) {
    required(name, path, errors);
    if !name.is_empty() {
        errors.warn_about(path, name, names::dns_subdomain(name));
    }
}

pub(crate) fn at_most(count: usize, max: usize, path: &Path<'_>, errors: &mut Errors) {
    if count > max {
        errors.push(
            path,
            Reason::TooLong,
            format!("has {count} entries, {max} are allowed"),
        );
    }
}

/// No two items of a list may have the same key.
pub(crate) fn distinct<T>(items: &[T], key: impl Fn(&T) -> String, path: &Path<'_>, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, item) in items.iter().enumerate() {
        if let Some(repeated) = seen.replace(key(item)) {
            errors.duplicate(&path.index(index), &repeated);
        }
    }
}

pub(crate) fn base64(text: &str, path: &Path<'_>, errors: &mut Errors) {
    if STANDARD.decode(text.replace(char::is_whitespace, "")).is_err() {
        errors.push(
            path,
            Reason::WrongType,
            "is not base64: write the output of `base64 FILE`",
        );
    }
}

pub(crate) fn same<T: PartialEq>(old: &T, new: &T, path: &Path<'_>, errors: &mut Errors) {
    if old != new {
        errors.immutable(
            path,
            "field is immutable: it may not change; delete the object and create it again",
        );
    }
}
