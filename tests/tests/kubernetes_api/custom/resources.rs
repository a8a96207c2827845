//! The lifecycle of a CustomResourceDefinition and its objects.

use std::{fs, time::Duration};

use serde_json::{Value, json};
use skep_tests::{ControlPlane, Loopback, eventually, kubernetes::Tool, words};

const DEFINITION: &str = include_str!("../../../../crates/api/tests/it/custom/widgets.yaml");
const SOON: Duration = Duration::from_secs(60);

fn widget(metadata: &str, spec: &str) -> String {
    format!("apiVersion: example.com/v1\nkind: Widget\nmetadata: {{{metadata}}}\nspec: {{{spec}}}\n---\n")
}

fn file(cluster: &ControlPlane, manifest: &str) -> String {
    let path = cluster.path("custom.yaml");
    fs::write(&path, manifest).unwrap();
    path.display().to_string()
}

fn wait_until_gone(cluster: &ControlPlane, resource: &str) {
    eventually(&format!("{resource} is gone"), SOON, || {
        cluster
            .skep(&["get", resource])
            .stderr
            .contains("not found")
            .then_some(())
    });
}

#[test]
fn a_definition_and_its_objects_are_applied_together_and_work_with_every_command() {
    let cluster = ControlPlane::on_loopback(1);
    let skep = |line: &str| cluster.ok(&words(line));
    let manifest =
        widget("name: a", "size: 2, ports: [{name: web}]") + &widget("name: b", "size: 1, color: red");
    let file = file(&cluster, &(manifest + DEFINITION));
    assert!(skep(&format!("plan -f {file}")).contains("widget.example.com/a"));
    assert_eq!(skep(&format!("apply -f {file}")).matches(" created\n").count(), 3);
    assert_eq!(
        skep(&format!("apply -f {file}")).matches(" unchanged\n").count(),
        3
    );

    assert_eq!(
        words(&skep("get wd a -o wide")),
        words("NAME SIZE COLOR WEB a 2 blue 80")
    );
    assert_eq!(
        skep("get parts --field-selector spec.color=red -o name"),
        "widget.example.com/b\n"
    );
    assert!(skep("explain wd.spec.size").contains("The number of copies."));
    skep("label widget a tier=front");
    skep("scale widgets -l tier=front --current-replicas=2 --replicas=5");
    skep(r#"patch wd a --subresource status --type merge -p {"status":{"size":4}}"#);
    let described = words(&skep("describe widget/a")).join(" ");
    assert!(
        described.contains("port: 80 size: 5 status: size: 4"),
        "{described}"
    );
    let refused = cluster.skep(&words("scale wd/a --replicas=11")).stderr;
    assert!(
        refused.contains("spec.size: 11 should be at most 10"),
        "{refused}"
    );

    let kubectl = Tool::new("kubectl", &cluster.config());
    kubectl.ok(&words("wait --for=condition=Established crd/widgets.example.com"));
    assert_eq!(kubectl.ok(&words("get wd")), skep("get wd"));
    assert_eq!(
        kubectl.ok(&words("get widgets.v1beta1.example.com a -o jsonpath={.spec}")),
        r#"{"size":5}"#
    );

    skep(&format!("delete -f {file}"));
    assert_eq!(skep(&format!("delete -f {file} --ignore-not-found")), "");
    assert!(!skep("api-resources").contains("widgets"));
}

#[test]
fn objects_are_deleted_with_their_namespace_and_definition_and_take_their_dependents_along() {
    let cluster = ControlPlane::on_loopback(1);
    let skep = |line: &str| cluster.ok(&words(line));
    skep("create namespace shop");
    let metadata = [
        "name: owner",
        "name: held, finalizers: [example.com/hold]",
        "name: inside, namespace: shop",
    ];
    cluster.apply(&(metadata.map(|metadata| widget(metadata, "size: 1")).concat() + DEFINITION));
    let uid = &cluster.object("widget/owner")["metadata"]["uid"];
    let owner = json!({ "apiVersion": "example.com/v1", "kind": "Widget", "name": "owner", "uid": uid });
    cluster.apply(&format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: owned, ownerReferences: [{owner}]}}"
    ));
    assert!(skep("tree widget/owner").contains("configmap/owned"));

    skep("delete namespace shop");
    assert_eq!(
        skep("get widgets -A -o name"),
        "widget.example.com/held\nwidget.example.com/owner\n"
    );

    skep("delete crd widgets.example.com --wait=false");
    wait_until_gone(&cluster, "configmap/owned");
    assert!(skep("describe crd widgets.example.com").contains("default/held (finalizers: example.com/hold)"));
    skep(r#"patch widget held --type merge -p {"metadata":{"finalizers":null}}"#);
    wait_until_gone(&cluster, "crd/widgets.example.com");
}

#[test]
fn deleting_the_definition_of_a_built_in_kind_leaves_its_objects() {
    let cluster = ControlPlane::on_loopback(1);
    let definition = DEFINITION
        .replace("example.com", "cert-manager.io")
        .replace("Widget", "Issuer")
        .replace("widgets", "issuers");
    let issuer =
        "---\napiVersion: cert-manager.io/v1\nkind: Issuer\nmetadata: {name: own}\nspec: {selfSigned: {}}";
    let applied = cluster.skep(&["apply", "-f", &file(&cluster, &(definition + issuer))]);
    assert!(
        applied.stderr.contains("skep has Issuer built in"),
        "{}",
        applied.stderr
    );
    cluster.ok(&words("delete crd issuers.cert-manager.io"));
    assert_eq!(
        cluster.ok(&words("get issuers -o name")),
        "issuer.cert-manager.io/own\n"
    );
}

#[test]
fn objects_count_towards_quotas_and_survive_a_restart_with_exact_numbers() {
    let mut cluster = ControlPlane::on_loopback(1);
    cluster.apply(
        &(widget(
            "name: a",
            "size: 1, serial: 9007199254740993, ratio: 0.3, note: null",
        ) + DEFINITION),
    );
    cluster.apply("apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: few}\nspec: {hard: {count/widgets.example.com: 1}}");
    let before = cluster.object("widget/a");
    assert_eq!(before["spec"]["serial"], 9_007_199_254_740_993_i64);
    cluster.servers[0].kill();
    cluster.start_server(0, &Loopback);
    let after = cluster.watch("widget/a", "the server answers", SOON, |widget| {
        Some(widget).filter(Value::is_object)
    });
    assert_eq!(after, before);
    let refused = cluster.skep(&["apply", "-f", &file(&cluster, &widget("name: b", "size: 1"))]);
    assert!(refused.stderr.contains("exceeded quota"), "{}", refused.stderr);
}
