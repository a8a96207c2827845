//! Webhooks at a URL and in a pod; the program is `src/bin/webhook.rs`.

use std::{
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use serde_json::{Value, json};
use skep_api::merge::merge_patch;
use skep_tests::{Background, Cluster, SLEEPER, eventually, manifest::sleepers};

use super::{SOON, WIDGETS, config_map, conversion, extension, ok, prints, refused, widget};

const PROGRAM: &str = env!("CARGO_BIN_EXE_webhook");

const SERVICE: &str = "
apiVersion: v1
kind: Service
metadata: {name: hook}
spec: {selector: {app: hook}, ports: [{port: 443, targetPort: 8443}]}
---
{apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {name: hook}, spec: {selfSigned: {}}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: hook}
spec: {secretName: hook, dnsNames: [hook.default.svc], issuerRef: {name: hook}, privateKey: {algorithm: ECDSA}}
";

/// The webhook as a process, with a certificate that is its own CA.
struct Local {
    _process: Background,
    address: String,
    ca: String,
}

impl Local {
    fn start(params: &CertificateParams) -> Self {
        let key = KeyPair::generate().unwrap();
        Self::serving(params.self_signed(&key).unwrap().pem(), &key)
    }

    /// Its bundle has its own certificate and not the issuer's, as that of CloudNativePG does.
    fn with_unknown_issuer(name: &str) -> Self {
        let key = KeyPair::generate().unwrap();
        let issuer = rcgen::Issuer::new(authority("issuer"), KeyPair::generate().unwrap());
        let params = CertificateParams::new([name.to_owned()]).unwrap();
        Self::serving(params.signed_by(&key, &issuer).unwrap().pem(), &key)
    }

    fn serving(ca: String, key: &KeyPair) -> Self {
        let variables = [
            ("ADDRESS", "127.0.0.1:0"),
            ("CERTIFICATE", &ca),
            ("KEY", &key.serialize_pem()),
        ];
        let mut process = Command::new(PROGRAM)
            .envs(variables)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let address = BufReader::new(process.stdout.take().unwrap())
            .lines()
            .next()
            .unwrap()
            .unwrap();
        Self {
            _process: Background(process),
            address,
            ca,
        }
    }

    fn hook(&self, path: &str, resources: &str) -> Value {
        let client = json!({ "url": format!("https://{}/{path}", self.address), "caBundle": STANDARD.encode(&self.ca) });
        hook(path, &client, "*", resources)
    }
}

fn authority(name: &str) -> CertificateParams {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

fn hook(name: &str, client: &Value, operation: &str, resources: &str) -> Value {
    json!({
        "name": format!("{name}.example.com"), "clientConfig": client,
        "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30,
        "rules": [{ "operations": [operation], "apiGroups": ["*"], "apiVersions": ["*"], "resources": [resources] }],
    })
}

fn configuration(sort: &str, hooks: &[Value]) -> String {
    let kind = format!("{sort}WebhookConfiguration");
    json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "webhooks": hooks,
        "metadata": { "name": "test", "annotations": { "cert-manager.io/inject-ca-from": "default/hook" } },
    })
    .to_string()
}

pub(super) fn configure(cluster: &Cluster, sort: &str, hooks: &[Value]) {
    cluster.apply(&configuration(sort, hooks));
}

#[test]
fn webhooks_at_a_url_review_the_writes_of_both_protocols() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("audit.log");
    let cluster = Cluster::start_listening(&["--audit-log-path", log.to_str().unwrap()]);
    let local = Local::start(&authority("127.0.0.1"));
    mutations_are_stored(&cluster, &local);
    a_rule_sees_the_version_that_it_names(&cluster, &local);
    annotations_reach_the_audit_log(&cluster, &local, &log);
    every_operation_is_reviewed(&cluster, &local);
    configure(&cluster, "Validating", &[]);
    conversion::check(&cluster, |path| local.hook(path, "gadgets"));
    a_certificate_of_the_bundle_is_trusted_for_its_names(&cluster);
    failures_follow_the_policy(&cluster, &local);
    a_silent_webhook_holds_up_only_its_pods(&cluster, &local);
}

fn mutations_are_stored(cluster: &Cluster, local: &Local) {
    let copy = merge_patch(
        &local.hook("copy", "configmaps"),
        &json!({ "reinvocationPolicy": "IfNeeded" }),
    );
    configure(
        cluster,
        "Mutating",
        &[
            copy,
            local.hook("stamp", "configmaps"),
            local.hook("size", "widgets"),
            local.hook("move", "secrets"),
        ],
    );
    let manifest = config_map("a", &json!({ "stamp": "none" }));
    ok(cluster, "skep apply --server-side -f -", &manifest);
    assert_eq!(
        cluster.object("cm/a")["data"],
        json!({ "stamp": "stamped", "copy": "stamped" })
    );
    cluster.apply(WIDGETS);
    prints(
        cluster,
        "kubectl create -f - -o jsonpath=size={.spec.size}",
        &widget("spec: {}"),
        "size=3",
    );
    prints(cluster, "skep apply --server-side -f -", &manifest, "unchanged");
    refused(
        cluster,
        "kubectl create secret generic a",
        "",
        "metadata.namespace: Invalid value: may not be changed",
    );
    configure(cluster, "Mutating", &[]);
}

fn a_rule_sees_the_version_that_it_names(cluster: &Cluster, local: &Local) {
    let of = |path: &str, group: &str, resources: &str| {
        let mut hook = local.hook(path, resources);
        hook["rules"][0]["apiGroups"] = json!([group]);
        hook["rules"][0]["apiVersions"] = json!(["v1"]);
        hook
    };
    configure(
        cluster,
        "Mutating",
        &[of("target", "autoscaling", "horizontalpodautoscalers")],
    );
    configure(cluster, "Validating", &[of("deny", "events.k8s.io", "events")]);
    let autoscaler = "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: a}, spec: {maxReplicas: 2, \
                      scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}, behavior: {scaleDown: {selectPolicy: Disabled}}}}";
    let shown =
        "{.spec.metrics[*].resource.target.averageUtilization},{.spec.behavior.scaleDown.selectPolicy}";
    prints(
        cluster,
        &format!("kubectl create -f - --dry-run=server -o jsonpath={shown}"),
        autoscaler,
        "40,Disabled",
    );
    let event = "{apiVersion: v1, kind: Event, metadata: {name: a}, involvedObject: {namespace: default}}";
    refused(cluster, "kubectl create -f -", event, "CREATE Event events/ a");
    configure(cluster, "Mutating", &[]);
}

fn annotations_reach_the_audit_log(cluster: &Cluster, local: &Local, log: &Path) {
    configure(cluster, "Validating", &[local.hook("audit", "configmaps")]);
    ok(cluster, "kubectl create configmap audited", "");
    let text = eventually("the annotation is in the audit log", SOON, || {
        let text = std::fs::read_to_string(log).ok()?;
        text.contains(r#""audit.example.com/verdict":"harmless""#)
            .then_some(text)
    });
    assert!(!text.contains("no key"));
}

fn every_operation_is_reviewed(cluster: &Cluster, local: &Local) {
    cluster.apply(&sleepers("idle", 0));
    configure(cluster, "Validating", &[local.hook("warn", "configmaps")]);
    prints(
        cluster,
        "kubectl label cm a x=y",
        "",
        "Warning: UPDATE ConfigMap configmaps/ a",
    );
    configure(cluster, "Validating", &[local.hook("deny", "*/*")]);
    for (command, seen) in [
        (
            "create configmap b --dry-run=server",
            "CREATE ConfigMap configmaps/ b old=false dry=true",
        ),
        (
            "scale deploy/idle --replicas 1",
            "UPDATE Scale deployments/scale idle old=true dry=false",
        ),
        ("delete cm a", "DELETE ConfigMap configmaps/ a old=true dry=false"),
    ] {
        for client in ["skep", "kubectl"] {
            refused(
                cluster,
                &format!("{client} {command}"),
                "",
                &format!("\"deny.example.com\" denied the request: {seen}"),
            );
        }
    }
    refused(cluster, "kubectl create configmap b", "", "Warning: ask first");
    let elsewhere =
        json!({ "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "kube-system" } } });
    configure(
        cluster,
        "Validating",
        &[merge_patch(&local.hook("deny", "*"), &elsewhere)],
    );
    ok(cluster, "skep create configmap b", "");
    refused(cluster, "skep create configmap b -n kube-system", "", "denied");
}

fn a_certificate_of_the_bundle_is_trusted_for_its_names(cluster: &Cluster) {
    for (name, answer) in [
        ("127.0.0.1", "denied the request"),
        ("other.example.com", "not valid for name"),
    ] {
        let local = Local::with_unknown_issuer(name);
        configure(cluster, "Validating", &[local.hook("deny", "configmaps")]);
        refused(cluster, "skep create configmap c --dry-run=server", "", answer);
    }
}

fn failures_follow_the_policy(cluster: &Cluster, local: &Local) {
    let mut old = authority("127.0.0.1");
    old.not_after = rcgen::date_time_ymd(2001, 1, 1);
    let expired = Local::start(&old);
    let misnamed = Local::start(&authority("other.example.com"));
    let other_ca = json!({ "clientConfig": { "caBundle": STANDARD.encode(&misnamed.ca) } });
    let create = "skep create configmap c --dry-run=server";
    for (hook, why) in [
        (
            merge_patch(&local.hook("hang", "*"), &json!({ "timeoutSeconds": 1 })),
            "no answer within 1s (context deadline exceeded)",
        ),
        (local.hook("no-uid", "*"), "must repeat `request.uid`"),
        (merge_patch(&local.hook("warn", "*"), &other_ca), "TLS failed"),
        (expired.hook("warn", "*"), "expired"),
        (misnamed.hook("warn", "*"), "not valid for name"),
    ] {
        configure(
            cluster,
            "Validating",
            &[merge_patch(&hook, &json!({ "failurePolicy": "Ignore" }))],
        );
        prints(cluster, create, "", why);
        configure(cluster, "Validating", &[hook]);
        refused(cluster, create, "", why);
    }
    ok(cluster, "kubectl delete validatingwebhookconfiguration/test", "");
    let plain = hook(
        "plain",
        &json!({ "url": format!("http://{}", local.address) }),
        "*",
        "*",
    );
    refused(
        cluster,
        "skep apply -f -",
        &configuration("Validating", &[plain]),
        "webhooks[0].clientConfig.url",
    );
}

fn a_silent_webhook_holds_up_only_its_pods(cluster: &Cluster, local: &Local) {
    let held = json!({ "objectSelector": { "matchLabels": { "app": "held" } } });
    configure(
        cluster,
        "Mutating",
        &[merge_patch(&local.hook("hang", "pods"), &held)],
    );
    cluster.apply(&sleepers("held", 1));
    cluster.apply(&sleepers("free", 1));
    eventually("the other pod exists", SOON, || {
        (containers(cluster, "free").len() == 1).then_some(())
    });
    assert!(containers(cluster, "held").is_empty());
    assert!(
        !cluster.ok(&["get", "events"]).contains("FailedCreate"),
        "the call is still under way"
    );
}

#[test]
fn a_webhook_in_a_pod_reviews_the_pods_of_controllers_and_survives_its_own_outage() {
    let cluster = Cluster::start_listening(&[]);
    deploy(&cluster);
    let client = |path| json!({ "service": { "namespace": "default", "name": "hook", "path": path } });
    configure(
        &cluster,
        "Mutating",
        &[hook("sidecar", &client("/sidecar"), "CREATE", "pods")],
    );
    cluster.apply(&sleepers("web", 2));
    eventually("the failure is an event", SOON, || {
        cluster
            .ok(&["get", "events"])
            .contains("service default/hook has no ready pod")
            .then_some(())
    });
    assert!(containers(&cluster, "web").is_empty());
    prints(
        &cluster,
        "skep describe mutatingwebhookconfiguration test",
        "",
        "default/hook:443/sidecar (0 ready)",
    );

    configure(
        &cluster,
        "Validating",
        &[hook("deny", &client("/deny"), "UPDATE", "*/*")],
    );
    refused(
        &cluster,
        "kubectl scale deploy/web --replicas 1",
        "",
        "failed calling webhook",
    );
    prints(
        &cluster,
        "kubectl scale deploy/hook --replicas 1",
        "",
        "it depends on this object",
    );
    eventually(
        "the webhook is back, although it reviews its own endpoints",
        SOON,
        || {
            let outcome = super::run(
                &cluster,
                "kubectl scale deploy/hook --replicas 2 --dry-run=server",
                "",
            );
            outcome.stderr.contains("denied").then_some(())
        },
    );
    configure(&cluster, "Validating", &[]);
    ok(&cluster, "skep rollout status deploy/web --timeout 120s", "");
    assert_eq!(containers(&cluster, "web"), [2, 2]);
    extension::check(&cluster);

    configure(
        &cluster,
        "Validating",
        &[hook("deny", &client("/deny"), "*", "pods/*")],
    );
    for client in ["skep", "kubectl"] {
        refused(
            &cluster,
            &format!("{client} exec deploy/hook -- true"),
            "",
            "CONNECT PodExecOptions pods/exec",
        );
    }
    let pod = ok(&cluster, "kubectl get pods -l app=hook -o name", "").replace("pod/", "");
    let proxied = format!(
        "kubectl get --raw /api/v1/namespaces/default/pods/{}/proxy/",
        pod.trim()
    );
    refused(&cluster, &proxied, "", "CONNECT PodProxyOptions pods/proxy");
    refused(
        &cluster,
        &format!("kubectl drain {}", cluster.node()),
        "",
        "CREATE Eviction pods/eviction",
    );
}

/// Creates the Service `hook`, its certificate, and its Deployment without replicas.
fn deploy(cluster: &Cluster) {
    cluster.apply(SERVICE);
    let secret =
        |name, key| json!({ "name": name, "valueFrom": { "secretKeyRef": { "name": "hook", "key": key } } });
    let env = [
        json!({ "name": "ADDRESS", "value": "0.0.0.0:8443" }),
        secret("CERTIFICATE", "tls.crt"),
        secret("KEY", "tls.key"),
        json!({ "name": "CLIENT_CA", "value": extension::front_proxy_ca(cluster) }),
    ];
    // The program runs with this machine's C library.
    let (mounts, volumes): (Vec<_>, Vec<_>) = [("webhook", PROGRAM), ("lib", "/lib"), ("lib64", "/lib64")]
        .into_iter()
        .filter(|(_, path)| Path::new(path).exists())
        .map(|(name, path)| {
            (
                json!({ "name": name, "mountPath": format!("/{name}"), "readOnly": true }),
                json!({ "name": name, "hostPath": { "path": path } }),
            )
        })
        .unzip();
    let container = json!({
        "name": "hook", "image": SLEEPER, "command": ["/webhook"], "env": env, "volumeMounts": mounts,
        "readinessProbe": { "tcpSocket": { "port": 8443 }, "periodSeconds": 1, "timeoutSeconds": 10 },
    });
    let deployment = skep_tests::manifest::deployment("hook", 0, &container.to_string(), "");
    cluster.apply(&format!("{deployment}      volumes: {}", json!(volumes)));
}

/// The number of containers in each pod of an application.
fn containers(cluster: &Cluster, app: &str) -> Vec<usize> {
    let pods = cluster.object("pods");
    let pods = pods["items"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|pod| pod["metadata"]["labels"]["app"] == app);
    pods.map(|pod| pod["spec"]["containers"].as_array().unwrap().len())
        .collect()
}
