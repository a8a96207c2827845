//! Admission of custom objects: pruning, defaults and validation by the schema of their version.

use serde_json::Value;

use super::{Decoded, Validation, check::Checker, check_size};
use crate::{
    CustomResourceDefinitionVersion as Version, FieldError, Kind, Object, Reason,
    custom::{self, Definition, Schema},
    default,
    path::Path,
    schema, suggest, validate,
};

/// The most unknown fields of a document for which a similar name is searched.
const HINTS_MAX: usize = 200;

/// Admits a document that names a served version of the definition.
pub(super) fn decode(
    definition: &Definition,
    mut document: Value,
    live: Option<&Object>,
    validation: Validation,
) -> Result<Decoded, Vec<FieldError>> {
    let named = document["apiVersion"]
        .as_str()
        .and_then(|text| text.split_once('/'));
    let version = named.and_then(|(_, name)| definition.version(name));
    let version = version.expect("the catalog found the kind by this version");
    let kind = definition.kind();
    let schema = Schema::root(version.schema());
    let mut checker = Checker::new(validation);
    prune(&mut document, schema, &mut checker);
    custom::fill_defaults(&mut document, schema);
    check_size(&document).map_err(|error| vec![error])?;
    check_fields(kind, &mut document, &mut checker);
    let live = live.map(|live| definition.document(live, &version.name));
    custom::check(&document, live.as_ref(), schema, &Path::ROOT, &mut checker.errors);
    let is_renamed = !version.storage && definition.conversion_webhook().is_none();
    if let Some(storage) = definition.resource().storage().filter(|_| is_renamed) {
        convert(&mut document, storage, &mut checker);
    }
    let (mut errors, mut warnings) = checker.into_findings();
    warnings.extend(deprecation(kind, version));
    let mut object = match Object::from_document(kind, document) {
        Ok(object) => object,
        Err(error) if errors.is_empty() => {
            return Err(vec![FieldError::new(
                "metadata",
                Reason::WrongType,
                error.to_string(),
            )]);
        }
        Err(_) => return Err(errors),
    };
    warnings.extend(default::apply(&mut object));
    errors.extend(validate::object(&object));
    errors.extend(check_replicas(&object, version));
    if errors.is_empty() {
        Ok(Decoded { object, warnings })
    } else {
        Err(errors)
    }
}

fn prune(document: &mut Value, schema: Schema<'_>, checker: &mut Checker) {
    let mut count = 0;
    custom::prune(document, schema, &Path::ROOT, &mut |path, name, parent| {
        count += 1;
        let known = parent.properties().map(|(name, _)| name);
        let near = (count <= HINTS_MAX)
            .then(|| suggest::closest(name, known))
            .flatten();
        checker.unknown(
            path,
            &near.map_or_else(String::new, |near| format!("; did you mean `{near}`?")),
        );
    });
}

/// Checks the metadata as that of any object, and the depth of the other fields.
fn check_fields(kind: Kind, document: &mut Value, checker: &mut Checker) {
    for (name, value) in document.as_object_mut().into_iter().flatten() {
        let path = Path::ROOT.field(name);
        match schema::of(kind).fields.get(name) {
            Some(field) => checker.value(value, &field.shape, &path),
            None => checker.untyped(value, &path),
        }
    }
}

fn convert(document: &mut Value, storage: &Version, checker: &mut Checker) {
    let schema = Schema::root(storage.schema());
    custom::prune(document, schema, &Path::ROOT, &mut |path, _, _| {
        checker.warn(format!(
            "{path}: is dropped, because the storage version {} has no such field",
            storage.name
        ));
    });
    custom::fill_defaults(document, schema);
}

fn deprecation(kind: Kind, version: &Version) -> Option<String> {
    version
        .deprecated
        .then(|| match version.deprecation_warning.as_str() {
            "" => format!("{}/{} {kind} is deprecated", kind.group(), version.name),
            text => text.to_owned(),
        })
}

/// The scale subresource carries the number of replicas in 32 bits.
fn check_replicas(object: &Object, version: &Version) -> Option<FieldError> {
    let Object::Custom(object) = object else {
        return None;
    };
    let path = version.scale()?.spec_replicas_path.trim_start_matches('.');
    let replicas = object.field(path)?.as_i64()?;
    let message = format!("{replicas} is not between 0 and {}", i32::MAX);
    (!(0..=i64::from(i32::MAX)).contains(&replicas)).then(|| FieldError::new(path, Reason::Invalid, message))
}
