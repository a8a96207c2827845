//! Kustomizations that cannot be built. `tests/tests/kubernetes_api/custom` compares the others with `kubectl kustomize`.

#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;

use expect_test::expect;
use serde_json::{Value, json};

/// Builds a kustomization beside a few files, all saved with a byte order mark and CRLF.
fn build(kustomization: &str) -> Result<Vec<Value>, String> {
    let directory = tempfile::tempdir().unwrap();
    let app = directory.path().join("app");
    fs::create_dir(&app).unwrap();
    for (name, text) in [
        ("kustomization.yaml", kustomization),
        ("a.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"),
        ("a.env", "A=1\nB=2\n"),
        ("../outside.txt", "text"),
    ] {
        fs::write(app.join(name), format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
    }
    std::os::unix::fs::symlink("../outside.txt", app.join("link")).unwrap();
    skep_deploy_kustomize::build(&app).map_err(|error| error.problem)
}

#[test]
fn files_saved_on_windows_are_read() {
    let built =
        build("resources: [a.yaml]\nconfigMapGenerator: [{name: a, behavior: merge, envs: [a.env]}]\n");
    assert_eq!(built.unwrap()[0]["data"], json!({ "A": "1", "B": "2" }));
}

#[test]
fn each_problem_names_its_field() {
    let problems = [
        "",
        "helmCharts: [{name: db}]",
        "kind: Component",
        "images: [{name: web, tag: new}]",
        "resources: [.]",
        "resources: [..]",
        "resources: [b.yaml]",
        "resources: [a.yaml, a.yaml]",
        "resources: ['https://example.com/app.yaml']",
        "secretGenerator: [{name: s, files: [../outside.txt]}]",
        "secretGenerator: [{name: s, files: [link]}]",
        "secretGenerator: [{name: s, literals: [password]}]",
        "secretGenerator: [{name: s, literals: [A=0], envs: [a.env]}]",
        "configMapGenerator: [{name: a, behavior: merge}]",
        "patches: [{path: a.yaml}]",
        "patches: [{patch: '- {op: remove, path: /data}'}]",
        "resources: [a.yaml]\npatches: [{target: {}, patch: '- {op: remove, path: /data}'}]",
        "resources: [a.yaml]\npatches: [{target: {}, patch: '- {op: remove, path: /metadata}'}]",
        "replicas: [{name: web, count: 2}]",
        "resources: [a.yaml]\nreplacements: [{source: {name: a, fieldPath: data.x}}]",
    ];
    expect![[r#"
        should be one mapping, such as `resources: [app.yaml]`
        helmCharts: needs the program kustomize
        kind: is Component, should be Kustomization: `resources` lists Kustomizations, `components` Components
        images: unknown field `tag`, expected one of `name`, `newName`, `newTag`, `digest`
        includes itself, directly or through other kustomizations
        has no kustomization.yaml; -f reads a directory of plain manifests
        resources: `b.yaml` cannot be read: No such file or directory (os error 2)
        resources: ConfigMap a appears more than once; `patches` changes an included object
        resources: `https://example.com/app.yaml` is remote, and needs the program kustomize
        secretGenerator[0]: `../outside.txt` lies outside the kustomization's directory: move it in, or name a directory with a kustomization of its own
        secretGenerator[0]: `link` lies outside the kustomization's directory: move it in, or name a directory with a kustomization of its own
        secretGenerator[0]: literals[0]: should be KEY=VALUE
        secretGenerator[0]: the key `A` appears more than once
        configMapGenerator[0]: `behavior: merge` needs one ConfigMap a among the resources, not 0
        patches[0]: ConfigMap a is not among the resources: check apiVersion, name and namespace
        patches[0]: a JSON patch needs a `target`
        patches[0]: ConfigMap a: remove /data: path is invalid
        patches[0]: ConfigMap a: a ConfigMap lacks `metadata.name`
        replicas[0]: no Deployment, ReplicaSet or StatefulSet is called `web`
        replacements[0]: source: data.x does not exist
    "#]].assert_eq(&problems.map(|text| build(text).unwrap_err() + "\n").concat());
}

#[test]
fn a_word_for_a_boolean_is_one_only_where_the_field_takes_nothing_else() {
    let directory = tempfile::tempdir().unwrap();
    let pod = "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {hostNetwork: yes, hostname: no, containers: [{name: a, tty: off}]}}";
    std::fs::write(directory.path().join("pod.yaml"), pod).unwrap();
    std::fs::write(
        directory.path().join("kustomization.yaml"),
        "resources: [pod.yaml]",
    )
    .unwrap();
    let spec = &skep_deploy_kustomize::build(directory.path()).unwrap()[0]["spec"];
    let expected = r#"{"containers":[{"name":"a","tty":false}],"hostNetwork":true,"hostname":"no"}"#;
    assert_eq!(
        *spec,
        serde_json::from_str::<serde_json::Value>(expected).unwrap()
    );
}
