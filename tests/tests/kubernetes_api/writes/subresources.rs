//! Writes of operators and schedulers: status, scale, binding, delete-collection.

use serde_json::json;
use skep_tests::{Cluster, SLEEPER, manifest::pod};

use super::{SOON, WIDGETS, config_map, managers, ok, prints, refused, widget};

const DEFAULT: &str = "/api/v1/namespaces/default";

#[test]
fn status_and_spec_are_written_apart() {
    let cluster = &Cluster::start_listening(&[]);
    cluster.apply(WIDGETS);
    let sized = |size: u32| widget(&format!("spec: {{size: {size}}}\nstatus: {{size: {size}}}"));
    let sizes = "skep get widget/one -o jsonpath={.spec.size},{.status.size},{.metadata.generation}";
    ok(
        cluster,
        "kubectl apply --server-side --field-manager deployer -f -",
        &sized(1),
    );
    prints(cluster, sizes, "", "1,,1");
    ok(
        cluster,
        "kubectl apply --server-side --field-manager operator --subresource status -f -",
        &sized(2),
    );
    prints(cluster, sizes, "", "1,2,1");
    assert_eq!(managers(cluster, "widget/one"), "deployer operator");
    ok(
        cluster,
        "kubectl scale widget/one --current-replicas 1 --replicas 0",
        "",
    );
    prints(cluster, sizes, "", "0,2,2");
    refused(
        cluster,
        "skep apply --server-side -f -",
        &sized(1),
        r#"with subresource "scale""#,
    );
}

#[test]
fn another_controller_finishes_a_job() {
    let cluster = &Cluster::start_listening(&[]);
    cluster.apply(
        "{apiVersion: batch/v1, kind: Job, metadata: {name: queued}, spec: {managedBy: example.com/queue,
          ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}",
    );
    let patch = |status| {
        format!(
            "kubectl patch job queued --subresource status -p {}",
            json!({ "status": status })
        )
    };
    refused(cluster, &patch(json!({ "active": "many" })), "", "status.active");
    ok(cluster, &patch(json!({ "active": 7 })), "");
    prints(cluster, "skep get pods", "", "No resources");
    assert_eq!(cluster.object("job/queued")["status"]["active"], 7);
    let complete =
        json!({ "type": "Complete", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z" });
    ok(cluster, &patch(json!({ "conditions": [complete] })), "");
    cluster.watch("job/queued", "the job expires", SOON, |job| {
        job.is_null().then_some(())
    });
}

#[test]
fn another_scheduler_binds_a_pod() {
    let cluster = &Cluster::start_listening(&[]);
    cluster.apply(&pod(
        "placed",
        &format!("{{name: a, image: '{SLEEPER}'}}"),
        "nodeSelector: {any: where}",
    ));
    let bind = format!("kubectl create --raw {DEFAULT}/pods/placed/binding -f -");
    let to = |node: &str| {
        json!({ "apiVersion": "v1", "kind": "Binding", "metadata": { "name": "placed" }, "target": { "name": node } }).to_string()
    };
    refused(cluster, &bind, &to("missing"), "is not a node");
    ok(cluster, &bind, &to(cluster.node()));
    assert_eq!(cluster.object("pod/placed")["spec"]["nodeName"], cluster.node());
    refused(cluster, &bind, &to(cluster.node()), "already");
}

#[test]
fn a_collection_is_deleted_by_selector() {
    let cluster = &Cluster::start_listening(&[]);
    let names = ["a", "b", "c"];
    for name in names {
        cluster.apply(&config_map(name, &json!({})));
    }
    ok(cluster, "skep label cm a b old=yes", "");
    ok(
        cluster,
        &format!("kubectl delete --raw {DEFAULT}/configmaps?labelSelector=old"),
        "",
    );
    assert_eq!(
        names.map(|name| cluster.object(&format!("cm/{name}")).is_null()),
        [true, true, false]
    );
}
