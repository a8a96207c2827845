//! Compares the merge markers on skep's fields with those of Kubernetes, which `markers.py` recorded from kube-apiserver.

use std::collections::BTreeMap;

use expect_test::expect;
use serde_json::Value;
use skep_api::Time;
use skep_state::{Change, Entry, Format, State, Verb};

use super::{
    build,
    definitions::{MAP_TYPE, MERGE_KEY, NOT_IMPLEMENTED, STRATEGY},
    members,
};

/// In the words of `markers.txt`.
fn markers(schema: &Value) -> String {
    let strategy = schema[STRATEGY].as_str().unwrap_or_default();
    let list = schema[MERGE_KEY]
        .as_str()
        .map_or("set".to_owned(), |key| format!("key={key}"));
    let all = [
        (strategy.contains("merge"), list.as_str()),
        (strategy.contains("retainKeys"), "retainKeys"),
        (strategy.contains("replace"), "replace"),
        (schema[MAP_TYPE] == "atomic", "atomic"),
    ];
    let set: Vec<_> = all
        .into_iter()
        .filter_map(|(is_set, word)| is_set.then_some(word))
        .collect();
    set.join(" ")
}

/// The listed differences stay until stored `managedFields` can follow a change of a marker.
#[test]
fn fields_are_merged_as_in_kubernetes() {
    let recorded = include_str!("markers.txt").lines();
    let recorded: BTreeMap<_, _> = recorded.filter_map(|line| line.split_once(' ')).collect();
    let mut state = State::default();
    state.apply(&Entry {
        request_id: String::new(),
        sent: None,
        now: Time::default(),
        changes: vec![Change::new(Verb::Raise(Format::newest("test")))],
    });
    let document = build(&state, "/openapi/v2").unwrap();
    // Types without a description are those of versions that are converted, and of reviews.
    let types = members(&document["definitions"])
        .filter(|(name, schema)| name.starts_with("io.k8s.") && schema["description"].is_string());
    let mut agreeing = 0;
    let mut differences = String::new();
    for (name, schema) in types {
        let fields =
            members(&schema["properties"]).filter(|(_, field)| field["description"] != NOT_IMPLEMENTED);
        let fields = fields.map(|(field, schema)| (format!("{name}.{field}"), schema));
        for (location, schema) in fields.chain([(name.clone(), schema)]) {
            let ours = markers(schema);
            let theirs = recorded.get(location.as_str()).unwrap_or(&"");
            if ours != *theirs {
                differences += &format!("{location}: skep [{ours}], Kubernetes [{theirs}]\n");
            } else if !ours.is_empty() {
                agreeing += 1;
            }
        }
    }
    assert!(agreeing >= 35, "only {agreeing} markers were compared");
    expect![[r#"
        io.k8s.api.apps.v1.DaemonSetSpec.updateStrategy: skep [retainKeys], Kubernetes []
        io.k8s.api.apps.v1.StatefulSetSpec.updateStrategy: skep [retainKeys], Kubernetes []
        io.k8s.api.certificates.v1.CertificateSigningRequestStatus.conditions: skep [key=type], Kubernetes []
        io.k8s.api.core.v1.ConfigMapKeySelector: skep [], Kubernetes [atomic]
        io.k8s.api.core.v1.ContainerStatus.allocatedResourcesStatus: skep [], Kubernetes [key=name]
        io.k8s.api.core.v1.EndpointAddress: skep [], Kubernetes [atomic]
        io.k8s.api.core.v1.EndpointPort: skep [], Kubernetes [atomic]
        io.k8s.api.core.v1.NodeSelectorTerm: skep [], Kubernetes [atomic]
        io.k8s.api.core.v1.ResourceQuotaStatus.conditions: skep [key=type], Kubernetes []
        io.k8s.api.core.v1.ScopeSelector: skep [], Kubernetes [atomic]
        io.k8s.api.core.v1.SecretKeySelector: skep [], Kubernetes [atomic]
        io.k8s.api.core.v1.TopologySelectorTerm: skep [], Kubernetes [atomic]
        io.k8s.api.core.v1.TypedLocalObjectReference: skep [], Kubernetes [atomic]
        io.k8s.api.discovery.v1.EndpointPort: skep [], Kubernetes [atomic]
        io.k8s.api.networking.v1.ServiceBackendPort: skep [], Kubernetes [atomic]
        io.k8s.api.rbac.v1.Subject: skep [], Kubernetes [atomic]
        io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinitionStatus.conditions: skep [key=type], Kubernetes []
    "#]].assert_eq(&differences);
}
