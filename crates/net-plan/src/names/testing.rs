//! A small cluster for the tests of DNS names.

use serde_json::{Value, json};
use skep_api::Object;

use crate::{facts::Facts, settings::Settings};

/// The domain `cluster.local`, with pods in 10.78.0.0/16 and services in 10.96.0.0/12.
pub(super) fn settings() -> Settings {
    Settings {
        pods: "10.78.0.0/16".parse().unwrap(),
        services: "10.96.0.0/12".parse().unwrap(),
        domain: "cluster.local".to_owned(),
        direct_routes: false,
    }
}

/// The namespace `shop`: `web` with a cluster IP, `db` headless with two ready endpoints, `idle` headless without one, aliases.
pub(super) fn shop() -> Facts {
    let http = json!([{"name": "http", "port": 80}, {"name": "dns", "port": 53, "protocol": "UDP"}]);
    let sql = json!([{"name": "sql", "port": 5432, "protocol": "TCP"}]);
    let alias =
        |name: &str, target: &str| service(name, &json!({"type": "ExternalName", "externalName": target}));
    let objects = [
        object(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})),
        service("web", &json!({"clusterIP": "10.96.1.2", "ports": http})),
        service("db", &json!({"clusterIP": "None", "ports": sql})),
        service("idle", &json!({"clusterIP": "None"})),
        alias("docs", "Docs.example.com."),
        alias("front", "web.shop.svc.cluster.local"),
        alias("circle", "circle.shop.svc.cluster.local"),
        slice(
            "db",
            1,
            &json!([
                {"addresses": ["10.78.1.4"], "hostname": "db-1"},
                {"addresses": ["10.78.1.3"], "conditions": {"ready": true}},
                {"addresses": ["10.78.1.5"], "hostname": "db-2", "conditions": {"ready": false, "serving": true}},
            ]),
        ),
        slice(
            "web",
            1,
            &json!([{"addresses": ["10.78.1.7"], "hostname": "web-0"}]),
        ),
        // An endpoint may be in two slices while it moves from one to the other.
        slice(
            "db",
            2,
            &json!([{"addresses": ["10.78.1.4"], "hostname": "db-1"}]),
        ),
        slice(
            "idle",
            1,
            &json!([{"addresses": ["10.78.1.6"], "conditions": {"ready": false}}]),
        ),
    ];
    let mut facts = Facts::default();
    facts.begin_snapshot();
    objects.iter().for_each(|object| facts.set(object));
    facts.end_snapshot();
    facts
}

fn object(document: Value) -> Object {
    serde_json::from_value(document).unwrap()
}

fn service(name: &str, spec: &Value) -> Object {
    let metadata = json!({"name": name, "namespace": "shop"});
    object(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}))
}

/// Endpoints with the port 5432, called `sql`.
fn slice(service: &str, number: u8, endpoints: &Value) -> Object {
    let metadata = json!({
        "name": format!("{service}-{number}"), "namespace": "shop", "labels": {"kubernetes.io/service-name": service},
    });
    object(json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata, "addressType": "IPv4",
        "ports": [{"name": "sql", "port": 5432, "protocol": "TCP"}], "endpoints": endpoints,
    }))
}
