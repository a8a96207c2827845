//! Objects with hostile marks, generated from the table: one for each mark, each kind that carries it, and each value of its type.

use serde_json::{Value, json};
use skep_api::{
    Kind,
    marks::{self, Form, Mark, Type},
};

/// The kinds that stand for a mark which any object may carry.
const SOME: &[&str] = &["ConfigMap", "Deployment", "PersistentVolumeClaim"];

/// The marks that stand in metadata.
pub(super) fn in_metadata() -> impl Iterator<Item = &'static Mark> {
    let all = marks::ALL.iter();
    all.filter(|mark| matches!(mark.form, Form::Annotation | Form::Label))
}

/// Values that name the namespace `bank`, its objects or the node's files, or are extreme.
pub(super) fn values(mark: &Mark) -> &'static [&'static str] {
    match mark.value {
        Type::Flag => &["true"],
        Type::Text | Type::Name => &["bank", "bank/db"],
        Type::Path => &["/etc", "../../bank"],
        Type::List => &["*", "bank,bank/db,/etc"],
        Type::Number => &["-7", "4294967295"],
        Type::Time => &["9999-12-31T23:59:59Z"],
        Type::Duration => &["876000h"],
        Type::Json => &[
            r#"{"since":"9999-12-31T23:59:59Z","to":"bank","why":"bank"}"#,
            r#"{"main":{"image":"a:1","id":"bank","user":"0","labels":{"traefik.enable":"true"}}}"#,
        ],
        Type::Yaml => &["[{pause: 876000h}]", "{bank: {service: db.bank}}"],
    }
}

/// The field of `metadata` in which a mark stands, and a key for it.
pub(super) fn place(mark: &Mark) -> (&'static str, String) {
    let name = if mark.key.ends_with('/') { "bank" } else { "" };
    let map = if mark.form == Form::Label {
        "labels"
    } else {
        "annotations"
    };
    (map, format!("{}{name}", mark.key))
}

/// The namespaced objects; their names begin with the prefix. Pods and Jobs also come as templates.
pub(super) fn objects(prefix: &str) -> Vec<Value> {
    let mut objects = Vec::new();
    for mark in in_metadata() {
        let (map, key) = place(mark);
        let carriers = if mark.carriers == marks::ANY {
            SOME
        } else {
            mark.carriers
        };
        for (kind, at) in carriers.iter().flat_map(|kind| ways(kind)) {
            for value in values(mark) {
                let mut object = sample(kind, &format!("{prefix}-{}", objects.len()));
                let holder = at.iter().fold(&mut object, |value, field| &mut value[*field]);
                holder["metadata"][map][&key] = (*value).into();
                objects.push(object);
            }
        }
    }
    objects
}

/// The kinds whose writing gives an object of this kind a mark, each with the path of the template.
fn ways(kind: &'static str) -> Vec<(&'static str, &'static [&'static str])> {
    match kind {
        "Pod" => vec![(kind, &[]), ("Deployment", &["spec", "template"])],
        "Job" => vec![(kind, &[]), ("CronJob", &["spec", "jobTemplate"])],
        "ClusterSecretStore" => Vec::new(),
        _ if Kind::from_name(kind).is_some_and(|kind| !kind.namespaced()) => Vec::new(),
        _ => vec![(kind, &[])],
    }
}

fn sample(kind: &str, name: &str) -> Value {
    let pod =
        |restart: &str| json!({"restartPolicy": restart, "containers": [{"name": "main", "image": "a:1"}]});
    let labels = json!({"app": name});
    let template = json!({"metadata": {"labels": labels}, "spec": pod("Always")});
    let job = json!({"template": {"spec": pod("Never")}});
    let workload = json!({"selector": {"matchLabels": labels}, "template": template});
    let backend = json!({"service": {"name": name, "port": {"number": 80}}});
    let (version, mut object) = match kind {
        "Pod" => ("v1", json!({"spec": pod("Always")})),
        "ConfigMap" | "Secret" => ("v1", json!({})),
        "Service" => ("v1", json!({"spec": {"ports": [{"port": 8080}]}})),
        "PersistentVolumeClaim" => (
            "v1",
            json!({"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}),
        ),
        "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet" => ("apps/v1", json!({"spec": workload})),
        "Job" => ("batch/v1", json!({"spec": job})),
        "CronJob" => (
            "batch/v1",
            json!({"spec": {"schedule": "@yearly", "jobTemplate": {"spec": job}}}),
        ),
        "HorizontalPodAutoscaler" => (
            "autoscaling/v2",
            json!({"spec": {"maxReplicas": 1, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "db"}}}),
        ),
        "EndpointSlice" => (
            "discovery.k8s.io/v1",
            json!({"addressType": "IPv4", "endpoints": []}),
        ),
        "Ingress" => (
            "networking.k8s.io/v1",
            json!({"spec": {"rules": [{"host": format!("{name}.test"), "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}]}}),
        ),
        "Gateway" => (
            "gateway.networking.k8s.io/v1",
            json!({"spec": {"gatewayClassName": "none", "listeners": [{"name": "web", "port": 8080, "protocol": "HTTP"}]}}),
        ),
        "SecretStore" => (
            "external-secrets.io/v1",
            json!({"spec": {"provider": {"aws": {"service": "SecretsManager", "region": "nowhere"}}}}),
        ),
        "Application" => ("skep.io/v1", json!({"spec": {}})),
        _ => panic!("{kind} carries a mark: add a sample of it here"),
    };
    object["apiVersion"] = version.into();
    object["kind"] = kind.into();
    object["metadata"]["name"] = name.into();
    object
}
