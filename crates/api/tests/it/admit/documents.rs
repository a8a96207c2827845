//! Rules for documents of any kind: the head, metadata, unknown fields and size.

use expect_test::expect;
use serde_json::json;
use skep_api::admit::Validation;

use super::{accepted, as_pod, deployment, lines, pod, refused, with};

#[test]
fn head_of_a_document_is_checked_first() {
    refused(
        json!([]),
        &expect![[r#"
        WrongType a document must be a mapping with the fields apiVersion, kind and metadata
    "#]],
    );
    refused(
        json!({ "kind": "Pod" }),
        &expect![[r#"
        Required apiVersion: is missing; write for example `apiVersion: apps/v1`
    "#]],
    );
    refused(
        json!({ "apiVersion": "v1" }),
        &expect![[r#"
        Required kind: is missing; write for example `kind: Deployment`
    "#]],
    );
    refused(
        json!({ "apiVersion": "extensions/v1beta1", "kind": "Deployment" }),
        &expect![[r#"
            NotSupported apiVersion: Deployment is in `apps/v1`, not in `extensions/v1beta1`: write `apiVersion: apps/v1`
        "#]],
    );
    refused(
        json!({ "apiVersion": "apps/v1", "kind": "Deploymnt" }),
        &expect![[r#"
            NotSupported kind: `Deploymnt` in `apps/v1` is not a kind of this cluster; did you mean `Deployment`?
        "#]],
    );
    refused(
        json!({ "apiVersion": "example.com/v1", "kind": "Gadget" }),
        &expect![[r#"
            NotSupported kind: `Gadget` in `example.com/v1` is not a kind of this cluster; `skep api-resources` lists them, and a CustomResourceDefinition adds one
        "#]],
    );
}

#[test]
fn all_errors_are_reported_at_once() {
    let document = with(
        deployment(),
        &json!({ "spec": {
            "replicas": "three",
            "paused": "yes",
            "template": { "spec": {
                "restartPolicy": "Sometimes",
                "containers": [{
                    "image": 5,
                    "command": "run",
                    "resources": { "limits": { "cpu": "lots" } },
                    "ports": [{ "containerPort": 1.5 }, { "containerPort": 3_000_000_000_u64 }],
                    "livenessProbe": { "httpGet": [] },
                }],
            } },
        } }),
    );
    refused(
        document,
        &expect![[r#"
            WrongType spec.paused: is a string, should be true or false
            WrongType spec.replicas: is a string, should be a number
            WrongType spec.template.spec.containers[0].command: is a string, should be a list
            WrongType spec.template.spec.containers[0].image: is a number, should be a string: put it in quotes
            WrongType spec.template.spec.containers[0].livenessProbe.httpGet: is a list, should be a mapping
            WrongType spec.template.spec.containers[0].ports[0].containerPort: 1.5 is not a whole number
            WrongType spec.template.spec.containers[0].ports[1].containerPort: 3000000000 is not between -2147483648 and 2147483647
            WrongType spec.template.spec.containers[0].resources.limits[cpu]: `lots` is not a quantity: write a number with an optional suffix, such as 250m, 0.5, 1Gi or 1e3
            NotSupported spec.template.spec.restartPolicy: `Sometimes` is not supported: write one of `Always`, `OnFailure`, `Never`
        "#]],
    );
}

#[test]
fn port_out_of_range_is_named_by_its_path() {
    let ports = json!([{ "containerPort": 8080 }, { "containerPort": 70000 }]);
    let document = with(
        deployment(),
        &json!({ "spec": { "template": { "spec": { "containers": [{ "ports": ports }] } } } }),
    );
    refused(
        document,
        &expect![[r#"
        Invalid spec.template.spec.containers[0].ports[1].containerPort: 70000 is not between 1 and 65535
    "#]],
    );
}

#[test]
fn unknown_fields_are_all_named_with_suggestions() {
    let document = with(
        deployment(),
        &json!({ "metdata": {}, "spec": { "replcias": 2, "containers": [], "nonsense": 1,
            "template": { "spec": { "containers": [{ "imagePullpolicy": "Always" }] } } } }),
    );
    refused(
        document.clone(),
        &expect![[r#"
        Unknown metdata: is not a known field; did you mean `metadata`?
        Unknown spec.containers: is not a known field; did you mean `template.spec.containers`?
        Unknown spec.nonsense: is not a known field
        Unknown spec.replcias: is not a known field; did you mean `replicas`?
        Unknown spec.template.spec.containers[0].imagePullpolicy: is not a known field; did you mean `imagePullPolicy`?
    "#]],
    );
    expect![[r#"
        warning unknown field "metdata" is dropped; did you mean `metadata`?
        warning unknown field "spec.containers" is dropped; did you mean `template.spec.containers`?
        warning unknown field "spec.nonsense" is dropped
        warning unknown field "spec.replcias" is dropped; did you mean `replicas`?
        warning unknown field "spec.template.spec.containers[0].imagePullpolicy" is dropped; did you mean `imagePullPolicy`?
    "#]].assert_eq(&lines(document.clone(), Validation::Warn));
    expect![[""]].assert_eq(&lines(document, Validation::Ignore));
}

#[test]
fn fields_behind_feature_gates_are_dropped() {
    let gated = with(
        pod(),
        &json!({ "spec": { "schedulingGroup": { "podGroupName": "a" } } }),
    );
    expect![[r#"
        warning spec.schedulingGroup: is dropped, as in Kubernetes without its feature gate
    "#]]
    .assert_eq(&lines(gated, Validation::Strict));
}

#[test]
fn fields_of_other_versions_are_not_implemented() {
    let later = with(pod(), &json!({ "spec": { "workloadRef": [{}] } }));
    refused(
        later.clone(),
        &expect![[r#"
            NotImplemented spec.workloadRef: is not implemented by skep
        "#]],
    );
    expect![[r#"
        warning spec.workloadRef: is not implemented by skep and is dropped
    "#]]
    .assert_eq(&lines(later, Validation::Warn));
}

#[test]
fn a_restriction_that_no_node_can_honour_is_named_under_every_validation() {
    let document = with(pod(), &json!({ "spec": { "hostUsers": false } }));
    for validation in [Validation::Strict, Validation::Warn, Validation::Ignore] {
        expect![[r#"
            warning spec.hostUsers: only a node with --userns-remap has a user namespace; on others the pod waits, or runs without one if its namespace has the label skep.io/user-namespaces=optional
        "#]].assert_eq(&lines(document.clone(), validation));
    }
}

#[test]
fn exported_manifest_is_taken_as_it_is() {
    let exported = with(
        pod(),
        &json!({
            "metadata": { "managedFields": [{ "manager": "kubectl" }], "selfLink": "/api/v1/pods/web",
                "creationTimestamp": null, "uid": "4f3c", "resourceVersion": "17" },
            "spec": {
                "enableServiceLinks": true, "serviceAccountName": "default", "serviceAccount": "default",
                "automountServiceAccountToken": false, "priority": 0, "preemptionPolicy": "PreemptLowerPriority",
                "schedulerName": "default-scheduler", "dnsPolicy": "ClusterFirst", "securityContext": {},
                "affinity": {}, "restartPolicy": "Always", "terminationGracePeriodSeconds": 30,
                "containers": [{ "resources": {}, "terminationMessagePath": "/dev/termination-log",
                    "terminationMessagePolicy": "File" }],
            },
            "status": { "phase": "Running", "hostIPs": [{ "ip": "10.0.0.1" }], "qosClass": "BestEffort" },
        }),
    );
    let decoded = accepted(exported);
    assert!(decoded.warnings.is_empty(), "{:?}", decoded.warnings);
    assert_eq!(as_pod(&decoded.object).status.phase, skep_api::PodPhase::Running);
}

#[test]
fn an_unreadable_status_is_dropped() {
    let odd = with(pod(), &json!({ "status": { "phase": "Dreaming" } }));
    assert_eq!(
        as_pod(&accepted(odd).object).status,
        skep_api::PodStatus::default()
    );
}

#[test]
fn names_and_metadata_follow_the_rules() {
    let document = with(
        pod(),
        &json!({ "metadata": { "name": "Web_1", "namespace": "a.b", "labels": { "-x": "ok", "app": "a b" },
            "annotations": { "Example.com/Note": "fine", "x": "y".repeat(300 << 10) },
            "finalizers": ["orphan", "foregroundDeletion"],
            "ownerReferences": [{ "kind": "ReplicaSet", "controller": true }, { "controller": true }] } }),
    );
    refused(
        document,
        &expect![[r#"
            Invalid metadata.name: `Web_1` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
            Invalid metadata.namespace: `a.b` must consist of lower-case letters, digits and `-`, and start and end with a letter or digit
            Invalid metadata.labels: `-x` must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit
            Invalid metadata.labels[app]: `a b` must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit
            TooLong metadata.annotations: are 307221 bytes long together, 262144 are allowed
            Required metadata.ownerReferences[0].apiVersion: is missing
            Required metadata.ownerReferences[0].name: is missing
            Required metadata.ownerReferences[0].uid: is missing
            Required metadata.ownerReferences[1].apiVersion: is missing
            Required metadata.ownerReferences[1].kind: is missing
            Required metadata.ownerReferences[1].name: is missing
            Required metadata.ownerReferences[1].uid: is missing
            Invalid metadata.ownerReferences: only one owner may have `controller: true`
            Invalid metadata.finalizers: `orphan` and `foregroundDeletion` exclude each other
        "#]],
    );
}

#[test]
fn an_object_needs_a_name_or_a_generate_name() {
    refused(
        with(pod(), &json!({ "metadata": { "name": null } })),
        &expect![[r#"
        Required metadata.name: is missing; every object needs a name or a generateName
    "#]],
    );
    accepted(with(
        pod(),
        &json!({ "metadata": { "name": null, "generateName": "web-" } }),
    ));
}

#[test]
fn object_of_two_mebibytes_is_refused() {
    let document = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "c" },
        "data": { "a": "x".repeat(2 << 20) } });
    refused(
        document,
        &expect![[r#"
        TooLong is 2.00 MiB long, 1.50 MiB are allowed for one object
    "#]],
    );
}

#[test]
fn defaults_applied_again_change_nothing() {
    for document in [pod(), deployment()] {
        let once = accepted(document).object;
        let again = accepted(once.to_value());
        assert_eq!(again.object, once);
        assert!(again.warnings.is_empty());
    }
}
