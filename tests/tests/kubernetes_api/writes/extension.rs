//! Requests that the API passes on to the running pod of the Service `hook`: through `proxy`, and for an APIService.

use serde_json::{Value, json};
use skep_tests::Cluster;

use super::{SOON, ok, prints, refused};

const TOYS: &str = "/apis/toys.example.com/v1/namespaces/default/toys";

const AUTOSCALER: &str = "
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  maxReplicas: 3
  metrics: [{type: External, external: {metric: {name: queue}, target: {type: AverageValue, averageValue: 1}}}]
";

/// The CA with which extension servers verify the front proxy.
pub(super) fn front_proxy_ca(cluster: &Cluster) -> String {
    let path = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
    raw(cluster, path)["data"]["requestheader-client-ca-file"]
        .as_str()
        .unwrap()
        .to_owned()
}

fn raw(cluster: &Cluster, arguments: &str) -> Value {
    serde_json::from_str(&ok(cluster, &format!("kubectl get --raw {arguments}"), "")).unwrap()
}

/// Creates an APIService, and waits for the reason of its condition.
fn register(cluster: &Cluster, name: &str, service: &str, reason: &str) {
    let (version, group) = name.split_once('.').unwrap();
    let document = json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": { "name": name },
        "spec": {
            "group": group, "version": version, "groupPriorityMinimum": 100, "versionPriority": 100,
            "service": { "namespace": "default", "name": service },
            "caBundle": cluster.object("secret/hook")["data"]["tls.crt"],
        },
    });
    cluster.apply(&document.to_string());
    cluster.watch(
        &format!("apiservice/{name}"),
        &format!("{name} is {reason}"),
        SOON,
        |service| (service["status"]["conditions"][0]["reason"] == reason).then_some(()),
    );
}

/// Of the server's two groups, only that of toys has schemas.
fn check_schemas(cluster: &Cluster) {
    let index = raw(cluster, "/openapi/v3")["paths"].take();
    assert!(
        index["api/v1"].is_object() && index["apis/external.metrics.k8s.io/v1beta1"].is_null(),
        "{index}"
    );
    let url = index["apis/toys.example.com/v1"]["serverRelativeURL"]
        .as_str()
        .unwrap();
    let seen = raw(cluster, &format!("{url} --as ann"));
    assert_eq!(seen["request"][0], format!("GET {url} HTTP/1.1"));
    refused(cluster, &format!("kubectl get --raw {url}/more"), "", "NotFound");
}

fn a_namespace_goes_after_its_objects_in_the_server(cluster: &Cluster) {
    let stored = || {
        ["toys", "games"].map(|plural| {
            let list = raw(
                cluster,
                &format!("/apis/toys.example.com/v1/namespaces/attic/{plural}"),
            );
            list["items"].as_array().unwrap().len()
        })
    };
    ok(cluster, "kubectl create namespace attic", "");
    assert_eq!(stored(), [1, 1]);
    ok(cluster, "kubectl delete namespace attic --timeout 60s", "");
    assert_eq!(stored(), [0, 0]);
}

pub(super) fn check(cluster: &Cluster) {
    let proxied = raw(
        cluster,
        "/api/v1/namespaces/default/services/https:hook:443/proxy/a/b?c=d",
    );
    assert_eq!(
        [&proxied["request"][0], &proxied["certified"]],
        [&json!("GET /a/b?c=d HTTP/1.1"), &json!(false)]
    );

    register(cluster, "v1.toys.example.com", "hook", "Passed");
    prints(
        cluster,
        "kubectl api-resources --api-group toys.example.com",
        "",
        "Toy",
    );
    refused(
        cluster,
        &format!("kubectl get --raw {TOYS} --as ann"),
        "",
        r#"cannot list resource "toys""#,
    );
    let seen = raw(cluster, &format!("{TOYS} --as ann --as-group system:masters"));
    let head = seen["request"].to_string();
    assert!(
        seen["certified"] == true && head.contains("x-remote-user: ann") && !head.contains("impersonate"),
        "{seen}"
    );

    a_namespace_goes_after_its_objects_in_the_server(cluster);

    register(cluster, "v1beta1.external.metrics.k8s.io", "hook", "Passed");
    check_schemas(cluster);
    cluster.apply(AUTOSCALER);
    cluster.watch("hpa/web", "the autoscaler has the metric", SOON, |hpa| {
        let status = &hpa["status"];
        (status["currentMetrics"][0]["external"]["current"]["averageValue"] == "1").then_some(())
    });
    ok(cluster, "kubectl delete hpa/web", "");

    // A server that is gone takes only its own group along, and none that skep has too.
    register(cluster, "v1.toys.example.com", "gone", "ServiceNotFound");
    refused(
        cluster,
        &format!("kubectl get --raw {TOYS}"),
        "",
        "ServiceUnavailable",
    );
    ok(
        cluster,
        "kubectl delete apiservice v1beta1.external.metrics.k8s.io",
        "",
    );
    ok(cluster, "kubectl create namespace attic", "");
    ok(cluster, "kubectl delete namespace attic --timeout 60s", "");
    register(cluster, "v1beta1.metrics.k8s.io", "gone", "ServiceNotFound");
    assert_eq!(
        raw(cluster, "/apis/metrics.k8s.io/v1beta1/nodes")["kind"],
        "NodeMetricsList"
    );
    register(cluster, "v1.apps", "hook", "BuiltIn");
    ok(cluster, "kubectl get deployments", "");
    ok(cluster, "kubectl delete apiservices --all", "");
}
