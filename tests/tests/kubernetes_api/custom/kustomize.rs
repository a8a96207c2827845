//! `-k` against `kubectl kustomize`, on the directories in `tests/kustomize`.

use serde_json::Value;
use skep_api::yaml;
use skep_tests::{
    ControlPlane,
    kubernetes::{Tool, in_repository},
};

/// The documents in one order. `skep create` has put those without a namespace into `default`.
fn documents(text: &str) -> Vec<Value> {
    let mut documents = yaml::documents(text).unwrap();
    for document in &mut documents {
        document["metadata"]
            .as_object_mut()
            .unwrap()
            .retain(|name, value| name != "namespace" || value != "default");
    }
    documents.sort_by_key(|document| format!("{} {}", document["kind"], document["metadata"]["name"]));
    documents
}

#[test]
fn kustomizations_give_the_same_objects_as_with_kubectl() {
    let cluster = ControlPlane::on_loopback(1);
    cluster.apply(
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: widgets.example.com}, spec: {group: example.com, \
         scope: Namespaced, names: {kind: Widget, plural: widgets}, versions: [{name: v1, served: true, storage: true, \
         schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}",
    );
    let kubectl = Tool::new("kubectl", &cluster.config());
    for name in ["base", "production", "staging", "both", "quirks"] {
        let directory = in_repository("tests/kustomize").join(name).display().to_string();
        let theirs = documents(&kubectl.ok(&["kustomize", &directory]));
        let ours = documents(&cluster.ok(&["create", "-k", &directory, "--dry-run=client", "-o", "json"]));
        assert_eq!(ours.len(), theirs.len(), "{name}");
        for (ours, theirs) in ours.iter().zip(&theirs) {
            assert_eq!(ours.to_string(), theirs.to_string(), "{name}");
        }
    }
}
