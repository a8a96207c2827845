//! Admission of documents: schema check, typed decoding, defaults, validation.

mod check;
mod custom;
mod exposed;
mod unimplemented;

use serde_json::{Map, Value};

use self::check::Checker;
pub use crate::value::OBJECT_BYTES_MAX;
use crate::{
    DecodeError, FieldError, Kind, Object, Reason, custom::Catalog, default, path::Path, schema, suggest,
    validate, value::json_bytes,
};

/// How fields are treated that skep does not know or does not implement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Validation {
    /// They are errors.
    #[default]
    Strict,
    /// They are dropped with a warning.
    Warn,
    /// They are dropped silently.
    Ignore,
}

/// An admitted document.
#[derive(Clone, Debug)]
pub struct Decoded {
    /// The object, with defaults filled in.
    pub object: Object,
    /// Warnings for the author.
    pub warnings: Vec<String>,
}

/// Admits a document of a built-in kind: checks it against the schema of its kind, fills in defaults and validates it.
///
/// Namespaced objects without a namespace get `default`. Fields of `status` that do not fit are dropped, and never an
/// error.
///
/// # Errors
/// Everything that is wrong with the document, at once.
pub fn decode(value: Value, validation: Validation) -> Result<Decoded, Vec<FieldError>> {
    decode_in(&Catalog::default(), value, None, validation)
}

/// As [`decode`], for any kind of the catalog. Faults that `live` has already are not refused: rules may have become stricter since it was stored.
///
/// # Errors
/// Everything that is wrong with the document, at once.
pub fn decode_in(
    catalog: &Catalog,
    value: Value,
    live: Option<&Object>,
    validation: Validation,
) -> Result<Decoded, Vec<FieldError>> {
    let kind = kind_of(catalog, &value).map_err(|error| vec![error])?;
    check_size(&value).map_err(|error| vec![error])?;
    match catalog.definition(kind) {
        Some(definition) => custom::decode(definition, value, live, validation),
        None => decode_built_in(kind, value, live, validation),
    }
}

/// Decodes a stored document of a built-in kind whose `status` a client has replaced; only that field is checked.
///
/// # Errors
/// Everything that is wrong with the status, at once.
pub fn decode_status(
    kind: Kind,
    mut document: Value,
    validation: Validation,
) -> Result<Decoded, Vec<FieldError>> {
    let mut checker = Checker::new(validation);
    let status = document.get_mut("status").filter(|status| !status.is_null());
    if let (Some(status), Some(field)) = (status, schema::of(kind).fields.get("status")) {
        check_size(status).map_err(|error| vec![error])?;
        checker.value(status, &field.shape, &Path::ROOT.field("status"));
    }
    let (errors, warnings) = checker.into_findings();
    if !errors.is_empty() {
        return Err(errors);
    }
    let object = Object::from_document(kind, document)
        .map_err(|error| vec![FieldError::new("status", Reason::WrongType, error.to_string())])?;
    Ok(Decoded { object, warnings })
}

fn decode_built_in(
    kind: Kind,
    mut value: Value,
    live: Option<&Object>,
    validation: Validation,
) -> Result<Decoded, Vec<FieldError>> {
    let Value::Object(fields) = &mut value else {
        return Err(vec![not_a_mapping()]);
    };
    fields.remove("apiVersion");
    fields.remove("kind");
    let status = take_status(kind, fields);
    let mut checker = Checker::new(validation);
    checker.fields(fields, schema::of(kind), &Path::ROOT);
    let (mut errors, mut warnings) = checker.into_findings();
    if errors.iter().any(|error| {
        matches!(
            error.reason,
            Reason::WrongType | Reason::NotSupported | Reason::Invalid
        )
    }) {
        return Err(errors);
    }
    fields.extend(status);
    let mut object = Object::from_body(kind, value).map_err(|error| vec![untyped(&error)])?;
    warnings.extend(default::apply(&mut object));
    warnings.extend(exposed::warnings(&object));
    let (mut wrong, advice) = validate::findings(&object);
    warnings.extend(advice);
    if let Some(live) = live.filter(|_| !wrong.is_empty()) {
        let known = validate::object(live);
        wrong.retain(|error| !known.contains(error));
    }
    errors.extend(wrong);
    if errors.is_empty() {
        Ok(Decoded { object, warnings })
    } else {
        Err(errors)
    }
}

/// Determines the kind of a document, or why it has none.
///
/// # Errors
/// Names `kind` or `apiVersion`.
pub fn kind_of(catalog: &Catalog, value: &Value) -> Result<Kind, FieldError> {
    catalog.kind_of(value).map_err(|error| match error {
        DecodeError::NotAMapping => not_a_mapping(),
        DecodeError::Missing(field) => {
            let example = if field == "kind" {
                "kind: Deployment"
            } else {
                "apiVersion: apps/v1"
            };
            FieldError::new(
                field,
                Reason::Required,
                format!("is missing; write for example `{example}`"),
            )
        }
        DecodeError::UnknownKind { api_version, kind } => unknown_kind(catalog, &api_version, &kind),
        DecodeError::Field { source, .. } => untyped(&source),
    })
}

fn not_a_mapping() -> FieldError {
    FieldError::new("", Reason::WrongType, DecodeError::NotAMapping.to_string())
}

fn unknown_kind(catalog: &Catalog, api_version: &str, kind: &str) -> FieldError {
    let (group, _) = api_version.split_once('/').unwrap_or_default();
    let namesakes = catalog.kinds().filter(|known| known.as_str() == kind);
    if let Some(known) = namesakes.min_by_key(|known| known.group() != group) {
        let version = known.api_version();
        let message =
            format!("{kind} is in `{version}`, not in `{api_version}`: write `apiVersion: {version}`");
        return FieldError::new("apiVersion", Reason::NotSupported, message);
    }

    let hint = suggest::closest(kind, catalog.kinds().map(Kind::as_str)).map_or_else(
        || "`skep api-resources` lists them, and a CustomResourceDefinition adds one".to_owned(),
        |near| format!("did you mean `{near}`?"),
    );
    let message = format!("`{kind}` in `{api_version}` is not a kind of this cluster; {hint}");
    FieldError::new("kind", Reason::NotSupported, message)
}

/// The schema check should have caught every decoding error; if one is left, all we have is serde's message.
fn untyped(error: &serde_json::Error) -> FieldError {
    FieldError::new("", Reason::WrongType, error.to_string())
}

fn check_size(value: &Value) -> Result<(), FieldError> {
    if bytes_at_most(value) <= OBJECT_BYTES_MAX {
        return Ok(());
    }
    let bytes = json_bytes(value);
    if bytes <= OBJECT_BYTES_MAX {
        return Ok(());
    }
    let mib = |bytes: usize| bytes as f64 / f64::from(1 << 20);
    let message = format!(
        "is {:.2} MiB long, {:.2} MiB are allowed for one object",
        mib(bytes),
        mib(OBJECT_BYTES_MAX)
    );
    Err(FieldError::new("", Reason::TooLong, message))
}

/// An upper bound of the size of the value's JSON, without serializing it.
fn bytes_at_most(value: &Value) -> usize {
    /// An escaped control character takes six bytes; quotes, a colon and a comma come on top.
    fn text(text: &str) -> usize {
        6 * text.len() + 4
    }
    match value {
        Value::Null | Value::Bool(_) => 6,
        Value::Number(_) => 32,
        Value::String(string) => text(string),
        Value::Array(items) => 2 + items.iter().map(|item| 1 + bytes_at_most(item)).sum::<usize>(),
        Value::Object(fields) => {
            let fields = fields.iter();
            2 + fields
                .map(|(name, field)| text(name) + bytes_at_most(field))
                .sum::<usize>()
        }
    }
}

/// Removes and returns the status, without fields that do not fit: servers write it, and people paste it back.
fn take_status(kind: Kind, fields: &mut Map<String, Value>) -> Option<(String, Value)> {
    let mut status = fields.remove("status")?;
    let shape = &schema::of(kind).fields.get("status")?.shape;
    let mut checker = Checker::new(Validation::Ignore);
    checker.value(&mut status, shape, &Path::ROOT);
    let (errors, _) = checker.into_findings();
    (errors.is_empty() && !status.is_null()).then(|| ("status".to_owned(), status))
}
