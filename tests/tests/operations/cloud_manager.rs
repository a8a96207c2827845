//! A node waits for a cloud controller manager. kubectl makes the writes of Kubernetes' node and service controllers for clouds.

use serde_json::{Value, json};
use skep_tests::{Cluster, SLEEPER, eventually, words};
use std::time::Duration;

const SOON: Duration = Duration::from_secs(60);

fn patch(cluster: &Cluster, target: &str, patch: &Value) {
    let patch = patch.to_string();
    cluster
        .tool("kubectl")
        .ok(&[&["patch"], &words(target)[..], &["-p", &patch]].concat());
}

#[test]
fn pods_and_load_balancers_wait_for_the_manager_whose_writes_outlast_a_restart() {
    let mut cluster = Cluster::start_listening(&words("--cloud-provider external --provider-id cloud://7"));
    let node = format!("node/{}", cluster.node());
    cluster.ok(&words(&format!("run web --image={SLEEPER} --port=80")));
    cluster.apply("{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: LoadBalancer, ports: [{port: 18080}]}}");
    for (object, reason) in [
        ("pod/web", "uninitialized"),
        ("service/web", "cloud controller manager"),
    ] {
        eventually(reason, SOON, || {
            cluster.ok(&["describe", object]).contains(reason).then_some(())
        });
    }
    assert!(cluster.object("service/web")["status"]["loadBalancer"]["ingress"].is_null());
    let registered = cluster.object(&node);
    assert_eq!(registered["spec"]["providerID"], "cloud://7");

    let instance_type = "node.kubernetes.io/instance-type";
    let public = json!({"type": "ExternalIP", "address": "203.0.113.7"});
    patch(
        &cluster,
        &node,
        &json!({"metadata": {"labels": {instance_type: "large"}}, "spec": {"taints": null}}),
    );
    patch(
        &cluster,
        &format!("{node} --subresource=status"),
        &json!({"status": {"addresses": [public, {"$patch": "replace"}]}}),
    );
    let balancer = json!({"ingress": [{"hostname": "web.cloud.example"}]});
    patch(
        &cluster,
        "service/web --subresource=status",
        &json!({"status": {"loadBalancer": balancer}}),
    );
    let mut addresses = registered["status"]["addresses"].as_array().unwrap().clone();
    addresses.push(public);
    assert_eq!(cluster.object(&node)["status"]["addresses"], json!(addresses));

    cluster.kill();
    cluster.up_and_wait();
    cluster.ok(&words(&format!("run later --image={SLEEPER}")));
    cluster.ok(&words(
        "wait --for=condition=Ready pod/web pod/later --timeout=120s",
    ));
    let restarted = cluster.object(&node);
    assert_eq!(restarted["status"]["addresses"], json!(addresses));
    assert_eq!(restarted["metadata"]["labels"][instance_type], "large");
    assert_eq!(cluster.object("service/web")["status"]["loadBalancer"], balancer);
}
