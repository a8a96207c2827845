//! Admission of documents to the simulated cluster.

use serde_json::Value;
use skep_api::{
    Object,
    admit::{self, Validation},
};

use crate::ScenarioError;

/// Checks a document and applies defaults, as a server does.
pub(crate) fn admit(document: Value, field_path: &str) -> Result<Object, ScenarioError> {
    let name = document
        .pointer("/metadata/name")
        .and_then(Value::as_str)
        .unwrap_or_default()
        .to_owned();
    match admit::decode(document, Validation::Strict) {
        Ok(decoded) => Ok(decoded.object),
        Err(causes) => {
            let causes: Vec<String> = causes.iter().map(ToString::to_string).collect();
            Err(ScenarioError::at(
                format!("{field_path} ({name})"),
                causes.join("; "),
            ))
        }
    }
}
