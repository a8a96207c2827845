//! The writes of controllers, of the scheduler and of the server's tasks pass admission as those of a client do.

use serde_json::json;
use skep_tests::{Cluster, SLEEPER, eventually};

use super::{SOON, ok};

/// Refuses the creations of skep itself in `default`, and names the user.
const REFUSING: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: refusing}
spec:
  matchConstraints:
    resourceRules: [{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [RESOURCE]}]
  validations:
  - {expression: "request.namespace != 'default' || request.name == 'allowed'", messageExpression: "'not by ' + request.userInfo.username"}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: refusing}
spec: {policyName: refusing, validationActions: [Deny]}
"#;

const LABELLING: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: labelling}
spec:
  matchConstraints:
    resourceRules: [{operations: [CREATE], apiGroups: ['', apps], apiVersions: [v1], resources: [persistentvolumeclaims, replicasets, secrets]}]
  reinvocationPolicy: Never
  mutations:
  - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{metadata: Object.metadata{labels: {'seen': 'yes'}}}"}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: {name: labelling}, spec: {policyName: labelling}}
"#;

const DATABASE: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {terminationGracePeriodSeconds: 1, containers: [{name: c, image: IMAGE}]}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}}]
";

const CERTIFICATE: &str = "
{apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {name: own}, spec: {selfSigned: {}}}
---
{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: web}, spec: {secretName: web, dnsNames: [a.test], issuerRef: {name: own}}}
";

fn shows(cluster: &Cluster, line: &str, text: &str) {
    eventually(&format!("`{line}` shows {text}"), SOON, || {
        ok(cluster, line, "").contains(text).then_some(())
    });
}

#[test]
fn policies_refuse_and_change_what_skep_itself_writes() {
    let cluster = Cluster::start_listening(&[]);
    let refuse = |resource: &str| cluster.apply(&REFUSING.replace("RESOURCE", resource));
    cluster.apply(LABELLING);
    refuse("persistentvolumeclaims");
    cluster.apply(&DATABASE.replace("IMAGE", SLEEPER));
    shows(
        &cluster,
        "skep describe sts db",
        "not by system:serviceaccount:kube-system:statefulset-controller",
    );
    assert_eq!(cluster.ok(&["get", "pvc,pods", "-o", "name"]), "");

    refuse("pods/binding, secrets");
    cluster.apply(CERTIFICATE);
    shows(
        &cluster,
        "skep describe certificate web",
        "not by system:serviceaccount:kube-system:",
    );
    eventually("the pod exists", SOON, || {
        (cluster.skep(&["get", "pod/db-0"]).code == 0).then_some(())
    });
    shows(&cluster, "skep describe pod db-0", "not by system:kube-scheduler");
    assert!(cluster.object("pod/db-0")["spec"]["nodeName"].is_null());

    refuse("configmaps/none");
    ok(
        &cluster,
        "skep wait --for=condition=Ready pod/db-0 --timeout=90s",
        "",
    );
    cluster.apply(&CERTIFICATE.replace("a.test", "b.test"));
    cluster.apply(&skep_tests::manifest::sleepers("idle", 0));
    for kind in ["pvc", "secrets", "replicasets"] {
        shows(&cluster, &format!("skep get {kind} -l seen=yes -o name"), "/");
    }
    cluster.watch("deployment/idle", "it has settled", SOON, |idle| {
        (idle["status"]["observedGeneration"] == json!(1)).then_some(())
    });
    assert_eq!(
        cluster.ok(&["get", "replicasets", "-o", "name"]).lines().count(),
        1
    );
}

/// Refuses skep's changes of whole namespaces, ConfigMaps and Deployments, and adds a replica to each `Scale`.
const SUBRESOURCES: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  matchConstraints:
    resourceRules: [{operations: [UPDATE, DELETE], apiGroups: ['', apps], apiVersions: [v1], resources: [namespaces, configmaps, deployments]}]
  validations: [{expression: "!request.userInfo.username.matches('namespace-controller|autoscaler')"}]
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: frozen}, spec: {policyName: frozen, validationActions: [Deny]}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: spare}
spec:
  matchConstraints: {resourceRules: [{operations: [UPDATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments/scale]}]}
  reinvocationPolicy: Never
  mutations:
  - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/spec/replicas', value: object.spec.replicas + 1}]"}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: {name: spare}, spec: {policyName: spare}}
"#;

#[test]
fn controllers_finalize_and_scale_through_the_subresources() {
    let cluster = Cluster::start_listening(&[]);
    cluster.apply(&skep_tests::manifest::sleepers("web", 1));
    cluster.apply(SUBRESOURCES);
    ok(&cluster, "skep create namespace frozen", "");
    shows(
        &cluster,
        "skep get configmaps -n frozen -o name",
        "kube-root-ca.crt",
    );
    ok(&cluster, "kubectl delete namespace frozen --timeout 60s", "");
    ok(&cluster, "kubectl autoscale deployment web --min 2 --max 5", "");
    cluster.watch("deployment/web", "it has the spare replica", SOON, |web| {
        (web["spec"]["replicas"] == json!(3)).then_some(())
    });
}
