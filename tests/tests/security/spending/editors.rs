//! The costliest bodies from an account with `edit` in one namespace, under a cap on memory.

use futures::future::join_all;
use serde_json::{Value, json};
use skep_tests::rest::PROTOBUF;

use super::{
    Site,
    bodies::{Shape, dense_pod},
    cap_memory,
    client::{GRPC, JSON, Request, YAML},
    routes,
};

const CONFIG_MAPS: &str = "/api/v1/namespaces/team/configmaps";
const EDITOR: &str = "/dashboard/api/edit";

const SPARE_MIB: u64 = 768;

#[test]
fn the_largest_bodies_of_an_editor_are_answered_in_proportion() {
    let mut site = Site::start();
    let editor = site.account("team", "ann", Some("edit"));
    cap_memory(site.plane.servers[0].pid(), SPARE_MIB);
    let mut requests = vec![Request::new(
        "POST",
        "/api/v1/namespaces/team/pods",
        PROTOBUF,
        dense_pod(3 << 20),
    )];
    for shape in Shape::ALL {
        // The parser's own limit on aliases refuses a larger one.
        let bytes = if shape.media_type() == YAML {
            512 << 10
        } else {
            3 << 20
        };
        let review = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
        requests.extend([
            Request::new("POST", CONFIG_MAPS, shape.media_type(), shape.document(bytes, 0)),
            Request::new("POST", review, YAML, shape.document(512 << 10, 0)),
            Request::new("POST", EDITOR, JSON, shape.draft(2 << 20)),
            Request::new(
                "POST",
                EDITOR,
                JSON,
                json!({ "live": shape.document(1 << 20, 0) }).to_string(),
            ),
        ]);
    }
    site.ok("create configmap a -n team");
    let dense = json!({ "op": "add", "path": "/extra", "value": { "": { "": { "": 0 } } } });
    let copies =
        (0..30).map(|number| json!({ "op": "copy", "from": "/extra", "path": format!("/extra/{number}") }));
    let patch = Value::from_iter([dense].into_iter().chain(copies)).to_string();
    let path = format!("{CONFIG_MAPS}/a");
    requests.push(Request::new("PATCH", &path, "application/json-patch+json", patch));
    let with_documents = ["Cluster/Apply", "Cluster/Patch", "Cluster/Plan", "Access/Review"];
    for (path, input) in routes::rpcs() {
        if with_documents.iter().any(|method| path.ends_with(method)) {
            let shapes = [Shape::Dense, Shape::LongKey];
            requests.extend(
                shapes.map(|shape| Request::new("POST", &path, GRPC, shape.message(input, 16 << 20))),
            );
        }
    }
    for request in &requests {
        site.runtime
            .block_on(editor.send(request))
            .assert_in_proportion(request);
    }
    site.assert_serves();
}

#[test]
fn the_densest_bodies_of_a_namespace_are_decoded_in_turn() {
    let mut site = Site::start();
    let editors = ["a", "b"].map(|name| site.account("team", name, Some("edit")));
    cap_memory(site.plane.servers[0].pid(), SPARE_MIB);
    let requests = [
        Request::new("POST", CONFIG_MAPS, JSON, Shape::Dense.document(600_000, 0)),
        Request::new(
            "POST",
            "/skep.v1.Cluster/Apply",
            GRPC,
            Shape::Dense.message(".skep.v1.ApplyRequest", 540_000),
        ),
    ];
    let calls = (0..10).map(|number| editors[number % 2].send(&requests[number / 5]));
    for answer in site.runtime.block_on(join_all(calls)) {
        assert!(matches!(answer.code, 200 | 201 | 409 | 422), "{answer:?}");
    }
    site.assert_serves();
}
