//! `skep support-bundle`.

use std::{collections::BTreeMap, fs::File, io::Read};

use skep_tests::{Cluster, SLEEPER, assert_contains, eventually, words};

/// Each secret begins with `hush`.
const OBJECTS: &str = r#"
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: hush-of-a-secret}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, annotations: {note: hush-annotated}}, data: {app.ini: password=hush-configured}}
---
apiVersion: v1
kind: Pod
metadata: {name: talker}
spec:
  containers:
  - name: main
    image: IMAGE
    command: [sh, -c, 'echo "visible $DB $API_TOKEN"; sleep 3600 # hush-argument']
    env: [{name: DB, valueFrom: {secretKeyRef: {name: db, key: password}}}, {name: API_TOKEN, value: hush-variable}, {name: PLAIN, value: hush-plain}]
    readinessProbe: {exec: {command: [echo, hush-probe]}, periodSeconds: 1}
---
apiVersion: v1
kind: Pod
metadata: {name: broken}
spec:
  restartPolicy: Never
  containers:
  - {name: word, image: IMAGE, command: [server --pin hush-command], livenessProbe: {httpGet: {port: 80, path: '/health?token=hush-query'}}}
---
{apiVersion: skep.io/v1, kind: AlertPolicy, metadata: {name: chat}, spec: {namespaces: [none], webhook: {url: 'https://chat.example/hooks/hush-path'}}}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: pumps.example.com}, spec: {group: example.com, scope: Namespaced,
  names: {kind: Pump, plural: pumps}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}
---
{apiVersion: example.com/v1, kind: Pump, metadata: {name: main}, spec: {pin: hush-custom}}
"#;

fn written(cluster: &Cluster, flags: &str) -> BTreeMap<String, String> {
    let path = cluster.path("support.tar.gz");
    cluster.ok(&words(&format!("support-bundle {flags} -o {}", path.display())));
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(File::open(path).expect("the file")));
    let file = |mut entry: tar::Entry<'_, _>| {
        let mut text = String::new();
        entry.read_to_string(&mut text).expect("text");
        (
            String::from_utf8_lossy(&entry.path_bytes()).replace("skep-support/", ""),
            text,
        )
    };
    archive
        .entries()
        .expect("an archive")
        .map(|entry| file(entry.expect("an entry")))
        .collect()
}

#[test]
fn a_support_bundle_has_the_state_and_no_secret_and_is_written_without_rights_or_a_server() {
    let mut cluster = Cluster::start();
    cluster.apply(&OBJECTS.replace("IMAGE", SLEEPER));
    cluster.ok(&words("wait pod/talker --for=condition=Ready --timeout=120s"));
    eventually("the pod has printed", std::time::Duration::from_secs(60), || {
        cluster
            .ok(&words("logs talker"))
            .contains("visible")
            .then_some(())
    });
    cluster.ok(&words(
        "wait pod/broken --for=jsonpath={.status.phase}=Failed --timeout=120s",
    ));
    let files = written(&cluster, "--logs");
    for (name, text) in files.iter().filter(|(name, _)| !name.starts_with("machine/")) {
        // The second is `hush` in base64.
        assert!(
            !text.contains("hush") && !text.contains("aHVza") && !text.contains("PRIVATE KEY"),
            "{name}:\n{text}"
        );
    }
    for (name, part) in [
        ("logs/default/talker/main.log", "visible [removed] [removed]"),
        ("objects/pods.yaml", "name: API_TOKEN"),
        ("objects/pods.yaml", SLEEPER),
        ("objects/secrets.yaml", "password:"),
        ("objects/events.yaml", "Started"),
        ("objects/pumps.example.com.yaml", "name: main"),
        ("objects/nodes.yaml", cluster.node()),
        ("pods.txt", "broken"),
        ("status.yaml", "nodeHealth"),
        ("machine/kernel.txt", "Linux"),
    ] {
        assert_contains(
            files
                .get(name)
                .unwrap_or_else(|| panic!("{name}: {}", files["missing.txt"])),
            part,
        );
    }

    cluster.ok(&words(
        "create rolebinding reader --clusterrole view --user reader",
    ));
    let files = written(&cluster, "--logs --as reader -n default");
    assert_contains(&files["missing.txt"], "the logs are left out");
    assert!(files.contains_key("objects/pods.yaml") && !files.keys().any(|name| name.starts_with("logs/")));

    cluster.kill();
    let files = written(&cluster, "");
    assert_contains(&files["missing.txt"], "the cluster: ");
    assert!(files.contains_key("machine/kernel.txt"));
}
