//! The OpenAPI documents.

use bytes::Bytes;
use http::{
    HeaderMap, Response,
    header::{ETAG, IF_NONE_MATCH},
};
use serde_json::{Value, json};
use skep_api::{Kind, admit::Validation, format};
use skep_server_rest::openapi::serve;
use skep_state::{Change, Entry, Format, State, Verb};

fn apply(state: &mut State, change: Change) {
    let entry = Entry {
        request_id: String::new(),
        sent: None,
        now: skep_test_kit::start(),
        changes: vec![change],
    };
    state.apply(&entry).remove(0).unwrap();
}

fn state() -> State {
    let mut state = State::default();
    apply(
        &mut state,
        Change::new(Verb::Raise(Format {
            number: format::NEWEST,
            program: "test".into(),
        })),
    );
    state
}

fn get(state: &State, path: &str, headers: &HeaderMap) -> Response<Bytes> {
    serve(state, &path.parse().unwrap(), headers)
}

fn document(state: &State, path: &str) -> Value {
    serde_json::from_slice(get(state, path, &HeaderMap::new()).body()).unwrap()
}

/// The values of a key at any depth.
fn all<'a>(value: &'a Value, key: &str) -> Vec<&'a Value> {
    let members = value.as_object().into_iter().flat_map(|members| members.values());
    let children = members.chain(value.as_array().into_iter().flatten());
    children
        .flat_map(|child| all(child, key))
        .chain(value.get(key))
        .collect()
}

#[test]
fn every_reference_resolves() {
    let state = state();
    let index = document(&state, "/openapi/v3");
    for path in all(&index, "serverRelativeURL")
        .into_iter()
        .filter_map(Value::as_str)
        .chain(["/openapi/v2"])
    {
        let document = document(&state, path);
        let references = all(&document, "$ref");
        assert!(!references.is_empty(), "{path}");
        for reference in references.into_iter().filter_map(Value::as_str) {
            assert!(document.pointer(&reference[1..]).is_some(), "{path}: {reference}");
        }
    }
}

#[test]
fn every_kind_has_one_schema() {
    let document = document(&state(), "/openapi/v2");
    let named = all(&document["definitions"], "x-kubernetes-group-version-kind");
    for kind in Kind::ALL {
        let wanted = json!([{ "group": kind.group(), "version": kind.version(), "kind": kind.as_str() }]);
        assert_eq!(named.iter().filter(|one| ***one == wanted).count(), 1, "{kind}");
    }
}

#[test]
fn types_have_the_names_and_merge_keys_of_kubernetes() {
    let document = document(&state(), "/openapi/v3/apis/apps/v1");
    let pod = &document["components"]["schemas"]["io.k8s.api.core.v1.PodSpec"]["properties"];
    assert_eq!(pod["volumes"]["x-kubernetes-patch-strategy"], "merge,retainKeys");
    assert_eq!(pod["volumes"]["x-kubernetes-patch-merge-key"], "name");
    let ports = &document["components"]["schemas"]["io.k8s.api.core.v1.Container"]["properties"]["ports"];
    assert_eq!(
        ports["x-kubernetes-list-map-keys"],
        json!(["containerPort", "protocol"])
    );
    assert_eq!(
        pod["restartPolicy"]["enum"],
        json!(["Always", "OnFailure", "Never"])
    );
    assert_eq!(
        pod["schedulingGroup"]["description"],
        "A field of Kubernetes that skep does not implement."
    );
}

#[test]
fn a_new_definition_outdates_cached_documents() {
    let mut state = state();
    let path = "/openapi/v3/apis/example.com/v1";
    let etag = get(&state, "/openapi/v2", &HeaderMap::new()).headers()[ETAG].clone();
    let known = HeaderMap::from_iter([(IF_NONE_MATCH, etag)]);
    assert_eq!(get(&state, "/openapi/v2", &known).status(), 304);
    assert_eq!(get(&state, path, &known).status(), 404);

    let size = json!({ "type": "integer", "nullable": true, "description": "Cells." });
    let schema = json!({ "type": "object", "required": ["size"], "properties": { "size": size } });
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": { "name": "combs.example.com" },
        "spec": {
            "group": "example.com",
            "scope": "Cluster",
            "names": { "kind": "Comb", "plural": "combs" },
            "versions": [{ "name": "v1", "served": true, "storage": true, "schema": { "openAPIV3Schema": schema } }],
        },
    });
    let mut definition = state.decode(definition, Validation::Strict).unwrap().object;
    definition.meta_mut().uid = "combs".to_owned();
    apply(&mut state, Change::create(definition));

    assert_eq!(get(&state, "/openapi/v2", &known).status(), 200);
    assert_eq!(
        document(&state, path)["components"]["schemas"]["com.example.v1.Comb"]["properties"]["size"],
        size
    );
    let reduced = &document(&state, "/openapi/v2")["definitions"]["com.example.v1.Comb"];
    assert_eq!(reduced["properties"]["size"], json!({ "description": "Cells." }));
    assert_eq!(reduced.get("required"), None);
}
