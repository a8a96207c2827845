//! Several clients and both kinds of apply on one object.

use serde_json::json;
use skep_tests::{
    Cluster, SLEEPER,
    manifest::{deployment, pod},
};

use super::{WIDGETS, config_map, managers, ok, prints, refused, widget};

#[test]
fn clients_share_objects() {
    let cluster = Cluster::start_listening(&[]);
    client_side_applies_of_skep_and_kubectl_are_interchangeable(&cluster);
    for client in ["kubectl", "skep"] {
        server_side_apply_inherits_from_client_side(&cluster, client);
    }
    conflicts_name_the_manager(&cluster);
    applying_again_changes_nothing(&cluster);
    custom_lists_merge_by_their_keys(&cluster);
}

fn client_side_applies_of_skep_and_kubectl_are_interchangeable(cluster: &Cluster) {
    let both = config_map("turns", &json!({ "a": "<&>", "b": "2" }));
    let one = config_map("turns", &json!({ "a": "1" }));
    cluster.apply(&both);
    prints(cluster, "kubectl apply -f -", &both, "unchanged");
    ok(cluster, "kubectl annotate cm turns note=kept", "");
    ok(cluster, "kubectl apply -f -", &one);
    prints(cluster, "skep apply -f -", &one, "unchanged");
    let object = cluster.object("cm/turns");
    assert_eq!(object["data"], json!({ "a": "1" }));
    assert_eq!(object["metadata"]["annotations"]["note"], "kept");
    assert!(
        object["metadata"]["managedFields"].is_null(),
        "hidden unless requested"
    );
}

fn server_side_apply_inherits_from_client_side(cluster: &Cluster, client: &str) {
    let probed = deployment(
        client,
        0,
        "{name: web, image: 'web:1', livenessProbe: {tcpSocket: {port: 80}}}",
        "",
    );
    let plain = deployment(client, 0, "{name: web, image: 'web:2'}", "");
    ok(cluster, &format!("{client} apply -f -"), &probed);
    ok(cluster, &format!("{client} label deploy/{client} team=shop"), "");
    let output = ok(cluster, &format!("{client} apply --server-side -f -"), &plain);
    assert!(!output.contains("Warning"), "{output}");
    let object = cluster.object(&format!("deploy/{client}"));
    let container = &object["spec"]["template"]["spec"]["containers"][0];
    assert!(
        container["image"] == "web:2" && container["livenessProbe"].is_null(),
        "{container}"
    );
    assert_eq!(object["metadata"]["labels"]["team"], "shop");
    prints(cluster, &format!("{client} apply -f -"), &plain, "unchanged");
}

fn conflicts_name_the_manager(cluster: &Cluster) {
    let manifest = |value: &str| config_map("shared", &json!({ "a": value }));
    ok(
        cluster,
        "kubectl apply --server-side --field-manager deployer -f -",
        &manifest("1"),
    );
    for command in ["kubectl apply", "skep apply", "skep diff"] {
        refused(
            cluster,
            &format!("{command} --server-side -f -"),
            &manifest("2"),
            r#"conflict with "deployer": .data.a"#,
        );
    }
    ok(cluster, "skep apply --server-side -f -", &manifest("1"));
    assert_eq!(managers(cluster, "cm/shared"), "deployer skep");
    ok(
        cluster,
        "skep apply --server-side --force-conflicts -f -",
        &manifest("2"),
    );
    assert_eq!(managers(cluster, "cm/shared"), "skep");
    ok(
        cluster,
        r#"kubectl patch cm shared --type merge -p {"metadata":{"managedFields":[{}]}}"#,
        "",
    );
    assert_eq!(managers(cluster, "cm/shared"), "");
}

/// With fields that the server spells differently, leaves out, allocates or adds to.
fn applying_again_changes_nothing(cluster: &Cluster) {
    let container = format!(
        "{{name: a, image: '{SLEEPER}', tty: false, env: null, resources: {{limits: {{cpu: 0.5}}}}}}"
    );
    let manifests = [
        &deployment("again", 0, &container, "paused: false"),
        &pod(
            "again",
            &container,
            "nodeSelector: {any: where}\ntolerations: [{key: a, operator: Exists}]",
        ),
        "{apiVersion: v1, kind: Service, metadata: {name: again}, spec: {clusterIP: '', ports: [{port: 80}]}}",
        "{apiVersion: v1, kind: Secret, metadata: {name: again, annotations: {}}, stringData: {a: b}}",
        "{apiVersion: v1, kind: Namespace, metadata: {name: again, creationTimestamp: null}, spec: {}, status: {}}",
    ];
    let all = manifests.join("\n---\n");
    ok(
        cluster,
        "kubectl apply --server-side --field-manager helm -f -",
        &all,
    );
    let output = ok(
        cluster,
        "skep apply --server-side --field-manager helm -f -",
        &all,
    );
    assert_eq!(output.matches("unchanged").count(), manifests.len(), "{output}");
    // Equal values are no conflict.
    ok(cluster, "kubectl apply --server-side -f -", &all);
}

fn custom_lists_merge_by_their_keys(cluster: &Cluster) {
    cluster.apply(WIDGETS);
    for (manager, part) in [("first", "a"), ("second", "b"), ("first", "c")] {
        let manifest = widget(&format!("spec: {{size: 1, parts: [{{name: {part}}}]}}"));
        ok(
            cluster,
            &format!("kubectl apply --server-side --field-manager {manager} -f -"),
            &manifest,
        );
    }
    assert_eq!(
        cluster.object("widget/one")["spec"]["parts"],
        json!([{ "name": "b" }, { "name": "c" }])
    );
}
