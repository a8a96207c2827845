//! The operations on a resource. From them, kubectl learns the kind of a plural, its patch types, and that the server
//! validates fields.

use serde_json::{Map, Value, json};
use skep_api::Kind;

use super::{KIND, Version, definitions::Schemas};
use crate::{mime, resource::Resource};

/// Names and types of query parameters.
type Parameters = &'static [(&'static str, &'static str)];

const SELECT: Parameters = &[("labelSelector", "string"), ("fieldSelector", "string")];
const LIST: Parameters = &[
    ("limit", "integer"),
    ("continue", "string"),
    ("resourceVersion", "string"),
    ("watch", "boolean"),
];
const WRITE: Parameters = &[
    ("dryRun", "string"),
    ("fieldManager", "string"),
    ("fieldValidation", "string"),
];
const FORCE: Parameters = &[("force", "boolean")];
const DELETE: Parameters = &[
    ("dryRun", "string"),
    ("gracePeriodSeconds", "integer"),
    ("propagationPolicy", "string"),
];

/// Custom resources lack the first.
const PATCH_TYPES: [&str; 4] = [
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
    "application/json-patch+json",
    "application/merge-patch+json",
];

/// `api/v1` or `apis/GROUP/VERSION`.
pub(super) fn prefix(resource: &Resource) -> String {
    let root = if resource.group.is_empty() { "api" } else { "apis" };
    format!("{root}/{}", resource.api_version())
}

pub(super) fn add(paths: &mut Map<String, Value>, resource: &Resource, schemas: &Schemas, version: Version) {
    let scope = if resource.namespaced {
        "/namespaces/{namespace}"
    } else {
        ""
    };
    let everywhere = format!("/{}/{}", prefix(resource), resource.plural);
    let collection = format!("/{}{scope}/{}", prefix(resource), resource.plural);
    let object = format!("{collection}/{{name}}");
    for verb in resource.verbs() {
        let (method, at, query) = match *verb {
            "list" => ("get", vec![&collection, &everywhere], [SELECT, LIST].concat()),
            "create" => ("post", vec![&collection], WRITE.to_vec()),
            "deletecollection" => ("delete", vec![&collection], [SELECT, DELETE].concat()),
            "get" => ("get", vec![&object], Vec::new()),
            "update" => ("put", vec![&object], WRITE.to_vec()),
            "patch" => ("patch", vec![&object], [WRITE, FORCE].concat()),
            "delete" => ("delete", vec![&object], DELETE.to_vec()),
            _ => continue,
        };
        for path in at {
            let variables = path
                .split('/')
                .filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
            let variables = variables.map(|name| parameter("path", name, "string", version));
            let query = query
                .iter()
                .map(|(name, r#type)| parameter("query", name, r#type, version));
            paths.entry(path).or_insert(Value::Null)[method] =
                operation(resource, verb, variables.chain(query).collect(), schemas, version);
        }
    }
}

fn parameter(location: &str, name: &str, r#type: &str, version: Version) -> Value {
    let mut parameter = json!({ "in": location, "name": name, "required": location == "path" });
    match version {
        Version::V2 => parameter["type"] = r#type.into(),
        Version::V3 => parameter["schema"]["type"] = r#type.into(),
    }
    parameter
}

fn operation(
    resource: &Resource,
    verb: &str,
    mut parameters: Vec<Value>,
    schemas: &Schemas,
    version: Version,
) -> Value {
    let any = json!({});
    let is_custom = resource.stored_kind().is_some_and(Kind::is_custom);
    let request = match verb {
        "create" | "update" => Some((&[mime::JSON, mime::YAML][..], &schemas.object)),
        "patch" => Some((&PATCH_TYPES[usize::from(is_custom)..], &any)),
        _ => None,
    };
    let (code, answer) = match verb {
        "create" => ("201", &schemas.object),
        "list" => ("200", &schemas.list),
        "delete" | "deletecollection" => ("200", &any),
        _ => ("200", &schemas.object),
    };
    let mut operation =
        json!({ KIND: { "group": resource.group, "version": resource.version, "kind": resource.kind } });
    operation["responses"][code] = match version {
        Version::V2 => json!({ "description": "OK", "schema": answer }),
        Version::V3 => json!({ "description": "OK", "content": content(&[mime::JSON], answer) }),
    };
    match (request, version) {
        (None, _) => {}
        (Some((types, schema)), Version::V2) => {
            operation["consumes"] = types.into();
            parameters.push(json!({ "in": "body", "name": "body", "required": true, "schema": schema }));
        }
        (Some((types, schema)), Version::V3) => {
            operation["requestBody"] = json!({ "required": true, "content": content(types, schema) });
        }
    }
    operation["parameters"] = parameters.into();
    operation
}

fn content(media_types: &[&str], schema: &Value) -> Value {
    media_types
        .iter()
        .map(|name| (*name, json!({ "schema": schema })))
        .collect()
}
