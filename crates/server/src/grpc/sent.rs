//! Reads the documents of a request, which a client sends as `Struct` or as JSON.

use serde_json::Value;
use skep_api::{Struct, convert};
use skep_server_rest::shape;

use crate::failure::Failure;

/// The fields `object` and `object_json`.
pub(super) fn object(object: Option<Struct>, json: &str) -> Result<Value, Failure> {
    let document = one_of("object", object.map(convert::value_from_struct), json)?;
    mapping("object_json", document)
}

/// The fields `objects` and `objects_json`.
pub(super) fn objects(objects: Vec<Struct>, json: &[String]) -> Result<Vec<Value>, Failure> {
    if !objects.is_empty() && !json.is_empty() {
        return Err(both("objects"));
    }
    check_weight(&json.concat())?;
    let parsed = json.iter().enumerate().map(|(index, text)| {
        let field = format!("objects_json[{index}]");
        mapping(&field, parse(&field, text)?)
    });
    let documents = objects
        .into_iter()
        .map(convert::value_from_struct)
        .map(Ok)
        .chain(parsed);
    documents
        .map(|document| document.and_then(|document| check_keys(&document).map(|()| document)))
        .collect()
}

/// The document in the field of this name, or in its twin for JSON.
pub(super) fn one_of(field: &str, value: Option<Value>, json: &str) -> Result<Value, Failure> {
    match (value, json) {
        (Some(value), "") => Ok(value),
        (Some(_), _) => Err(both(field)),
        (None, "") => Err(Failure::BadRequest(format!("{field}: send it, or {field}_json"))),
        (None, json) => {
            check_weight(json)?;
            parse(&format!("{field}_json"), json)
        }
    }
}

pub(super) fn check_keys(document: &Value) -> Result<(), Failure> {
    shape::check_keys(document).map_err(|error| Failure::TooLarge(error.message))
}

fn check_weight(json: &str) -> Result<(), Failure> {
    shape::check_json(json.as_bytes()).map_err(|error| Failure::TooLarge(error.message))
}

/// Editors on Windows begin a file with a byte-order mark.
fn parse(field: &str, json: &str) -> Result<Value, Failure> {
    serde_json::from_str(json.trim_start_matches('\u{feff}')).map_err(|error| {
        Failure::BadRequest(format!(
            "{field}: is not JSON ({error}): send one document, and convert YAML first"
        ))
    })
}

fn mapping(field: &str, document: Value) -> Result<Value, Failure> {
    match document {
        Value::Object(_) => Ok(document),
        _ => Err(Failure::BadRequest(format!(
            "{field}: is no object: send one mapping with apiVersion, kind and metadata"
        ))),
    }
}

fn both(field: &str) -> Failure {
    Failure::BadRequest(format!("{field}, {field}_json: send only one of them"))
}
