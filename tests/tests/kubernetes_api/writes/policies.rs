//! Admission policies and the checks of CEL, where `tests/beside` cannot compare them with kube-apiserver.

use serde_json::json;
use skep_tests::{Cluster, eventually, manifest::sleepers};

use super::{SOON, WIDGETS, ok, prints, refused};

/// Labels each pod, and gives those of one workload the node's process namespace.
const MUTATING: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: pods}
spec:
  matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [pods]}]}
  reinvocationPolicy: Never
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration: {expression: "Object{metadata: Object.metadata{labels: {'team': 'shop'}}}"}
  - patchType: JSONPatch
    jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/spec/hostPID', value: object.metadata.labels.app == 'nosy'}]"}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: {name: pods}, spec: {policyName: pods}}
"#;

const VALIDATING: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: small}
spec:
  matchConstraints:
    resourceRules: [{operations: [CREATE], apiGroups: [apps, example.com], apiVersions: [v1], resources: [deployments, widgets]}]
  validations: [{expression: has(object.metadata.labels)}, {expression: object.spec.replicas < 5}]
";

#[test]
fn expressions_are_checked_and_mutate_the_pods_of_controllers() {
    let cluster = Cluster::start_listening(&[]);
    type_warnings_follow_the_definitions(&cluster);
    only_new_faults_are_refused(&cluster);
    mutations_do_not_get_around_pod_security(&cluster);
}

fn type_warnings_follow_the_definitions(cluster: &Cluster) {
    let checked = || cluster.object("validatingadmissionpolicy/small")["status"]["typeChecking"].take();
    cluster.apply(VALIDATING);
    eventually("it is checked", SOON, || (checked() == json!({})).then_some(()));
    cluster.apply(WIDGETS);
    let warnings = eventually("it is checked again", SOON, || {
        checked().get("expressionWarnings").cloned()
    });
    let warning = "example.com/v1, Kind=Widget: compilation failed: undefined field 'replicas'\n";
    assert_eq!(
        warnings,
        json!([{ "fieldRef": "spec.validations[1].expression", "warning": warning }])
    );
}

fn only_new_faults_are_refused(cluster: &Cluster) {
    let with_rules = |rules: &str| {
        WIDGETS.replace(
            "required: [size]",
            &format!("x-kubernetes-validations: [{rules}]"),
        )
    };
    let typo = with_rules("{rule: self.sizes > 0}");
    let hint = "undefined field 'sizes'; did you mean `size`?";
    refused(cluster, "skep apply -f -", &typo, hint);
    prints(cluster, "skep apply --validate=ignore -f -", &typo, hint);
    let moved = with_rules("{rule: self.size < 9}, {rule: self.sizes > 0}");
    prints(cluster, "kubectl apply -f -", &moved, hint);
    refused(
        cluster,
        "skep apply -f -",
        &with_rules("{rule: self.sizes > 1}"),
        hint,
    );
}

fn mutations_do_not_get_around_pod_security(cluster: &Cluster) {
    ok(
        cluster,
        "kubectl label --overwrite namespace default pod-security.kubernetes.io/enforce=baseline",
        "",
    );
    cluster.apply(MUTATING);
    cluster.apply(&sleepers("plain", 1));
    cluster.apply(&sleepers("nosy", 1));
    eventually("one pod is labelled, and the other refused", SOON, || {
        let is_labelled = ok(cluster, "skep get pods -l team=shop -o name", "").contains("plain-");
        let is_refused = cluster.object("deployment/nosy")["status"]
            .to_string()
            .contains("hostPID");
        (is_labelled && is_refused).then_some(())
    });
    refused(
        cluster,
        "kubectl run nosy --image=none --image-pull-policy=Never -l app=nosy",
        "",
        "hostPID",
    );
    assert!(!ok(cluster, "skep get pods -o name", "").contains("nosy"));
}
