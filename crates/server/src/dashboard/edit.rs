//! `POST /dashboard/api/edit`: converts and merges for the YAML editor. It touches no object: the page reads and writes through the API.
//!
//! Documents travel as text, since JavaScript would round large integers.

use std::collections::BTreeSet;

use http::request::Parts;
use hyper::body::Incoming;
use serde::Deserialize;
use serde_json::{Value, json};
use skep_api::yaml;
use skep_server_rest::ApiError;

use super::body::read_json;
use crate::{
    authorize::{caller, no_credentials},
    blocking::long,
};

const BODY_BYTES_MAX: usize = 6 << 20;

/// The editor leaves these out, and the status.
const HIDDEN_METADATA: [&str; 5] = [
    "creationTimestamp",
    "generation",
    "managedFields",
    "resourceVersion",
    "uid",
];

#[derive(Deserialize)]
struct Request {
    /// The object as it is now, in JSON.
    live: String,
    draft: Option<Draft>,
}

#[derive(Deserialize)]
struct Draft {
    /// The YAML that the user began with.
    base: String,
    text: String,
}

/// Without a draft, the YAML to edit. With one, the live object with the user's changes, and the fields that others have changed too.
pub(super) async fn answer(request: &Parts, body: Incoming) -> Result<Value, ApiError> {
    if caller(&request.extensions).user.is_anonymous() {
        return Err(no_credentials().into());
    }
    let Request { live, draft } = read_json(request, body, BODY_BYTES_MAX).await?;
    long(|| {
        let live: Value =
            serde_json::from_str(&live).map_err(|error| ApiError::bad_request(format!("live: {error}")))?;
        let Some(draft) = draft else {
            return Ok(json!({ "text": editable(live) }));
        };
        let base = parse(&draft.base)?;
        let edited = parse(&draft.text)?;
        let mut conflicts = Vec::new();
        let merged = merge("", [&base, &edited, &live].map(Some), &mut conflicts);
        Ok(json!({ "text": merged.unwrap_or_default().to_string(), "conflicts": conflicts }))
    })
}

fn editable(mut object: Value) -> String {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|name, _| name != "status");
    }
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.retain(|name, _| !HIDDEN_METADATA.contains(&name.as_str()));
    }
    if let Some(Value::Object(annotations)) = object.pointer_mut("/metadata/annotations") {
        annotations.retain(|name, _| name != "kubectl.kubernetes.io/last-applied-configuration");
    }
    yaml::to_string(&object)
}

fn parse(text: &str) -> Result<Value, ApiError> {
    let documents = yaml::documents(text).map_err(|error| ApiError::bad_request(error.to_string()))?;
    match <[Value; 1]>::try_from(documents) {
        Ok([document]) if document["metadata"].is_object() => Ok(document),
        _ => Err(ApiError::bad_request(
            "the text must be exactly one object, with apiVersion, kind and metadata",
        )),
    }
}

/// A three-way merge, in which a list is one value. The edit wins a conflict.
fn merge(path: &str, versions: [Option<&Value>; 3], conflicts: &mut Vec<Value>) -> Option<Value> {
    let [base, edited, live] = versions;
    if edited == base {
        return live.cloned();
    }
    // Removing all annotations spares the hidden one.
    let none = json!({});
    let fields = edited.or((path == ".metadata.annotations").then_some(&none));
    if let (Some(Value::Object(edited)), Some(Value::Object(live))) = (fields, live) {
        let names = BTreeSet::from_iter(edited.keys().chain(live.keys()));
        let fields = names.into_iter().filter_map(|name| {
            let field = merge(
                &format!("{path}.{name}"),
                versions.map(|version| version?.get(name)),
                conflicts,
            )?;
            Some((name.clone(), field))
        });
        return Some(Value::Object(fields.collect()));
    }
    if live != base && live != edited {
        conflicts.push(json!({ "field": path.trim_start_matches('.'), "live": live.map(yaml::to_string) }));
    }
    edited.cloned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_field_that_both_have_changed_is_a_conflict() {
        let base = json!({ "spec": { "mine": 1, "theirs": 1, "both": 1, "same": 1, "removed": 1 } });
        let edited = json!({ "spec": { "mine": 2, "theirs": 1, "both": 2, "same": 2 } });
        let live = json!({ "spec": { "mine": 1, "both": 3, "same": 2, "removed": 1 }, "status": i64::MAX });
        let mut conflicts = Vec::new();
        assert_eq!(
            merge("", [&base, &edited, &live].map(Some), &mut conflicts),
            Some(json!({ "spec": { "mine": 2, "both": 2, "same": 2 }, "status": i64::MAX }))
        );
        assert_eq!(
            Vec::from_iter(conflicts.iter().map(|conflict| &conflict["field"])),
            ["spec.both"]
        );
    }
}
