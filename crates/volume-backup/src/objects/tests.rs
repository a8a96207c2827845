//! The objects that a restore of one namespace creates.

use expect_test::expect;

use super::*;

fn object(api_version: &str, kind: &str, name: &str, mut rest: Value) -> Value {
    (rest["apiVersion"], rest["kind"]) = (api_version.into(), kind.into());
    let (namespace, name) = name
        .split_once('/')
        .map_or((None, name), |(namespace, name)| (Some(namespace), name));
    rest["metadata"]["namespace"] = json!(namespace);
    (rest["metadata"]["name"], rest["metadata"]["uid"]) = (name.into(), "old".into());
    rest
}

#[test]
fn a_namespace_comes_back_without_what_its_cluster_had_made_or_chosen() {
    let owned = json!({"metadata": {"ownerReferences": [{"controller": true}]}});
    let saved = [
        object(
            "v1",
            "Service",
            "shop/web",
            json!({"spec": {"clusterIP": "10.96.0.7", "selector": {}}}),
        ),
        object("v1", "Service", "other/web", json!({})),
        object("v1", "Endpoints", "shop/web", json!({})),
        object("v1", "Pod", "shop/web-1", owned.clone()),
        object("example.com/v1", "Job", "shop/custom", owned),
        object(
            "batch/v1",
            "Job",
            "shop/done",
            json!({"status": {"conditions": [{"type": "Complete", "status": "True"}]}}),
        ),
        object(
            "v1",
            "PersistentVolumeClaim",
            "shop/data",
            json!({"spec": {"volumeName": "pvc-1"}}),
        ),
        object(
            "v1",
            "PersistentVolume",
            "pvc-1",
            json!({"metadata": {"annotations": {"skep.io/node": "a"}}, "spec": {"claimRef": {"namespace": "shop"}}}),
        ),
        object(
            "v1",
            "PersistentVolume",
            "nas",
            json!({"spec": {"claimRef": {"namespace": "shop", "uid": "1"}}}),
        ),
        object(
            "apiextensions.k8s.io/v1",
            "CustomResourceDefinition",
            "jobs.example.com",
            json!({"spec": {"group": "example.com", "names": {"kind": "Job"}}}),
        ),
        object("v1", "Namespace", "shop", json!({})),
        object(
            "v1",
            "PersistentVolumeClaim",
            "shop/cloud",
            json!({"spec": {"volumeName": "disk"}}),
        ),
        object(
            "v1",
            "PersistentVolume",
            "disk",
            json!({"spec": {"csi": {}, "claimRef": {"namespace": "shop", "name": "cloud"}}}),
        ),
    ];
    let lines = plan(&saved, Some("shop"), &["disk", "pvc-1"].into())
        .into_iter()
        .map(|one| format!("{}\n", one.document));
    expect![[r#"
        {"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop"}}
        {"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"jobs.example.com"},"spec":{"group":"example.com","names":{"kind":"Job"}}}
        {"apiVersion":"v1","kind":"PersistentVolume","metadata":{"name":"nas"},"spec":{"claimRef":{"namespace":"shop"},"persistentVolumeReclaimPolicy":"Retain"}}
        {"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"data","namespace":"shop"},"spec":{}}
        {"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"cloud","namespace":"shop"},"spec":{}}
        {"apiVersion":"v1","kind":"Service","metadata":{"name":"web","namespace":"shop"},"spec":{"clusterIP":"10.96.0.7","selector":{}}}
        {"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"done","namespace":"shop"},"spec":{"suspend":true}}
        {"apiVersion":"example.com/v1","kind":"Job","metadata":{"name":"custom","namespace":"shop"}}
    "#]].assert_eq(&String::from_iter(lines));
}

#[test]
fn the_contents_of_a_deleted_namespace_or_definition_stay_deleted() {
    let deleted = json!({"deletionTimestamp": "2027-01-01T00:00:00Z"});
    let definition =
        json!({"metadata": deleted, "spec": {"group": "example.com", "names": {"kind": "Till"}}});
    let mut saved = [
        object("v1", "Namespace", "old", json!({"metadata": deleted})),
        object("v1", "Secret", "old/key", json!({})),
        object(
            "v1",
            "PersistentVolume",
            "nas",
            json!({"spec": {"claimRef": {"namespace": "old"}}}),
        ),
        object("v1", "Namespace", "shop", json!({})),
        object(
            "apiextensions.k8s.io/v1",
            "CustomResourceDefinition",
            "tills.example.com",
            definition,
        ),
        object("example.com/v1", "Till", "shop/till", json!({})),
    ];
    assert_eq!(names(&saved, None), ["shop", "nas"]);
    undelete(&mut saved, "old");
    assert_eq!(names(&saved, Some("old")), ["old", "key", "nas"]);
}

#[test]
fn the_objects_of_a_built_in_kind_outlive_its_definition() {
    let definition = json!({
        "metadata": {"deletionTimestamp": "2027-01-01T00:00:00Z"},
        "spec": {"group": "cert-manager.io", "names": {"kind": "Certificate", "plural": "certificates"}},
    });
    let saved = [
        object(
            "apiextensions.k8s.io/v1",
            "CustomResourceDefinition",
            "certificates.cert-manager.io",
            definition,
        ),
        object("cert-manager.io/v1", "Certificate", "shop/web", json!({})),
    ];
    assert_eq!(names(&saved, None), ["web"]);
}

#[test]
fn a_namespace_brings_the_classes_of_its_volumes_and_devices() {
    let claim = json!({"spec": {"volumeAttributesClassName": "gold"}});
    let volume = json!({"ephemeral": {"volumeClaimTemplate": {"spec": {"storageClassName": "scratch"}}}});
    let devices = json!({"spec": {"devices": {"requests": [{"exactly": {"deviceClassName": "gpu"}}]}}});
    let saved = [
        object("storage.k8s.io/v1", "StorageClass", "scratch", json!({})),
        object("storage.k8s.io/v1", "VolumeAttributesClass", "gold", json!({})),
        object("storage.k8s.io/v1", "VolumeAttributesClass", "unused", json!({})),
        object("resource.k8s.io/v1", "DeviceClass", "gpu", json!({})),
        object(
            "resource.k8s.io/v1",
            "ResourceClaimTemplate",
            "shop/card",
            json!({"spec": devices}),
        ),
        object("v1", "PersistentVolumeClaim", "shop/data", claim),
        object("v1", "Pod", "shop/web", json!({"spec": {"volumes": [volume]}})),
    ];
    assert_eq!(
        names(&saved, Some("shop")),
        ["scratch", "gold", "data", "web", "gpu", "card"]
    );
}

#[test]
fn new_pods_are_mutated_and_saved_objects_are_not() {
    let mut saved = vec![
        object("apps/v1", "ReplicaSet", "shop/set", json!({})),
        object("v1", "Pod", "shop/bare", json!({})),
        object("v1", "LimitRange", "shop/limits", json!({})),
    ];
    for resource in ["replicasets", "pods"] {
        let version = "admissionregistration.k8s.io/v1";
        let policy = json!({"spec": {"matchConstraints": {"resourceRules": [{"resources": [resource]}]}}});
        let binding = json!({"spec": {"policyName": resource}});
        saved.push(object(version, "MutatingAdmissionPolicy", resource, policy));
        saved.push(object(
            version,
            "MutatingAdmissionPolicyBinding",
            &format!("bind-{resource}"),
            binding,
        ));
    }
    assert_eq!(
        names(&saved, None).join(" "),
        "limits bare replicasets pods bind-pods set bind-replicasets"
    );
}

#[test]
fn a_workload_forgets_the_versions_of_its_configuration() {
    for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
        let annotations = json!({CONFIG_VERSIONS: "secret/key=abcd", "team": "shop"});
        let saved = [object(
            "apps/v1",
            kind,
            "shop/web",
            json!({"metadata": {"annotations": annotations}}),
        )];
        let restored = &plan(&saved, None, &BTreeSet::new())[0].document;
        assert_eq!(restored["metadata"]["annotations"], json!({"team": "shop"}));
    }
}

fn names<'a>(saved: &'a [Value], namespace: Option<&str>) -> Vec<&'a str> {
    let plan = plan(saved, namespace, &BTreeSet::new());
    plan.iter().map(|one| name(one.saved)).collect()
}
