//! OpenAPI documents of all served resources: version 3 for each group version, and version 2 for the whole API.
//!
//! They are built from the schemas that admission uses, at the first request after a custom resource definition changes.

mod cache;
mod custom;
mod definitions;
mod gnostic;
#[cfg(test)]
mod marker_tests;
mod paths;

use bytes::Bytes;
use http::{
    HeaderMap, Response, StatusCode, Uri,
    header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH, VARY},
};
use serde_json::{Map, Value, json};
use skep_state::State;

use self::definitions::Definitions;
use crate::{ApiError, mime, resource::Resource, response};

/// Clients ask for it with `@` in place of the dot before `v1.0`, which is not valid in a content type.
const V2_PROTOBUF: &str = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";

/// The extension that names the kind of a schema or operation.
const KIND: &str = "x-kubernetes-group-version-kind";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Version {
    V2,
    V3,
}

/// Answers `GET /openapi/…`. Building a document keeps the thread busy for milliseconds.
pub fn serve(state: &State, uri: &Uri, headers: &HeaderMap) -> Response<Bytes> {
    let path = uri.path().trim_end_matches('/');
    let mut accepted = headers
        .get_all(ACCEPT)
        .into_iter()
        .filter_map(|value| value.to_str().ok());
    let is_protobuf = path == "/openapi/v2" && accepted.any(|types| types.contains("proto-openapi.spec.v2"));
    let media_type = if is_protobuf { V2_PROTOBUF } else { mime::JSON };
    let encode = |document: Value| {
        if is_protobuf {
            gnostic::encode(&document)
        } else {
            document.to_string().into_bytes()
        }
    };
    let Some(cached) = cache::get(state, path, media_type, || build(state, path).map(encode)) else {
        let error = ApiError::not_found(format!(
            "there is no OpenAPI document at {path}: /openapi/v3 lists them"
        ));
        let mut response = response::typed(mime::JSON, error.to_value().to_string().into());
        *response.status_mut() = StatusCode::NOT_FOUND;
        return response;
    };
    let response = Response::builder()
        .header(ETAG, &cached.etag)
        .header(CACHE_CONTROL, "no-cache, private")
        .header(VARY, "Accept");
    let response = if headers
        .get(IF_NONE_MATCH)
        .is_some_and(|known| *known == cached.etag)
    {
        response.status(StatusCode::NOT_MODIFIED).body(Bytes::new())
    } else {
        response.header(CONTENT_TYPE, media_type).body(cached.body())
    };
    response.expect("the headers are ASCII")
}

/// The list of the documents of version 3, with those of extension servers, each given as `apis/GROUP/VERSION`.
pub(crate) fn index(state: &State, mut prefixes: Vec<String>) -> Value {
    prefixes.extend(Resource::all(state).iter().map(paths::prefix));
    let entry = |prefix: String| {
        let url = format!("/openapi/v3/{prefix}");
        (prefix, json!({ "serverRelativeURL": url }))
    };
    json!({ "paths": prefixes.into_iter().map(entry).collect::<Map<_, _>>() })
}

fn build(state: &State, path: &str) -> Option<Value> {
    let mut resources = Resource::all(state);
    match path {
        "/openapi/v2" => Some(document(state, &resources, Version::V2)),
        "/openapi/v3" => Some(index(state, Vec::new())),
        _ => {
            let prefix = path.strip_prefix("/openapi/v3/")?;
            resources.retain(|resource| paths::prefix(resource) == prefix);
            (!resources.is_empty()).then(|| document(state, &resources, Version::V3))
        }
    }
}

fn document(state: &State, resources: &[Resource], version: Version) -> Value {
    let mut definitions = Definitions::new(version);
    let mut paths = Map::new();
    for resource in resources {
        let schemas = definitions.add_resource(state, resource);
        paths::add(&mut paths, resource, &schemas, version);
    }
    let mut document = json!({ "info": { "title": "skep", "version": env!("CARGO_PKG_VERSION") } });
    document["paths"] = paths.into();
    match version {
        Version::V2 => {
            (document["swagger"], document["definitions"]) = ("2.0".into(), definitions.into_value());
        }
        Version::V3 => {
            (document["openapi"], document["components"]["schemas"]) =
                ("3.0.0".into(), definitions.into_value());
        }
    }
    document
}

impl Version {
    fn reference(self, name: &str) -> Value {
        match self {
            Self::V2 => json!({ "$ref": format!("#/definitions/{name}") }),
            Self::V3 => json!({ "$ref": format!("#/components/schemas/{name}") }),
        }
    }

    /// The schema with a description. Version 3 ignores the siblings of a reference.
    fn describe(self, mut schema: Value, description: &str) -> Value {
        if self == Self::V3 && schema.get("$ref").is_some() {
            schema = json!({ "allOf": [schema] });
        }
        schema["description"] = description.into();
        schema
    }
}

/// The members of a JSON object; none for any other value.
fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// The items of a JSON array; none for any other value.
fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
