//! The objects that every cluster has, and writes of objects to which admission has added fields.

use serde_json::{Value, json};

use crate::harness::{ClientExt, Server, pod, within};

#[tokio::test]
async fn the_standard_objects_exist_and_those_that_pods_need_come_back() {
    let server = Server::start().await;
    let client = server.client();
    for (kind, name) in [
        ("namespace", "kube-public"),
        ("serviceaccount", "kube-node-lease/default"),
        ("storageclass", "local-path"),
        ("storageclass", "replicated"),
        ("servicecidr", "kubernetes"),
        ("role", "kube-system/extension-apiserver-authentication-reader"),
        ("clusterrolebinding", "system:service-account-issuer-discovery"),
    ] {
        client.doc(kind, name).await.unwrap();
    }
    let dns = client.doc("service", "kube-system/kube-dns").await.unwrap();
    assert_eq!(dns["spec"]["clusterIP"], "10.96.0.10");
    let endpoints = client.doc("endpoints", "kubernetes").await.unwrap();
    assert_eq!(
        endpoints["subsets"][0]["addresses"],
        json!([{ "ip": "10.96.0.1" }])
    );
    client.delete_named("endpointslice", "kubernetes").await.unwrap();
    client
        .until("endpointslice", "kubernetes", |slice| {
            slice["endpoints"][0]["addresses"][0] == "10.96.0.1"
        })
        .await;
    assert_eq!(
        client.docs("endpointslices", "").await.len(),
        1,
        "the Endpoints are not mirrored"
    );
    assert_ne!(
        client.doc("servicecidr", "kubernetes").await.unwrap()["status"],
        Value::Null
    );
}

#[tokio::test]
async fn a_standard_object_to_which_a_user_has_given_other_families_stays() {
    let server = Server::start().await;
    let client = server.client();
    let ranges = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "ServiceCIDR",
        "metadata": { "name": "kubernetes" },
        "spec": { "cidrs": ["10.96.0.0/16", "fd00:1::/112"] },
    });
    // Its spec is immutable, and the server creates its own as soon as there is none.
    within(async {
        while client.create_doc(ranges.clone()).await.is_err() {
            client.delete_named("servicecidr", "kubernetes").await.unwrap();
        }
    })
    .await;
    // The pass that brings this back has seen the ranges.
    client.delete_named("endpointslice", "kubernetes").await.unwrap();
    client
        .until("endpointslice", "kubernetes", |slice| {
            slice["endpoints"].is_array()
        })
        .await;
    assert_eq!(
        client.doc("servicecidr", "kubernetes").await.unwrap()["spec"],
        ranges["spec"]
    );
}

#[tokio::test]
async fn a_pod_is_applied_again_without_a_change() {
    let server = Server::start().await;
    let client = server.client();
    let mut web = pod("web", "100m");
    web["spec"]["tolerations"] = json!([{ "key": "gpu", "operator": "Exists" }]);
    web["spec"]["volumes"] = json!([{ "name": "z", "emptyDir": {} }]);
    web["spec"]["containers"][0]["volumeMounts"] = json!([{ "name": "z", "mountPath": "/z" }]);
    client.apply_doc(web.clone()).await.unwrap();
    let before = client.doc("pod", "web").await.unwrap();
    assert_eq!(before["spec"]["tolerations"].as_array().unwrap().len(), 4);
    client.apply_doc(web).await.unwrap();
    assert_eq!(client.doc("pod", "web").await.unwrap()["spec"], before["spec"]);
}
