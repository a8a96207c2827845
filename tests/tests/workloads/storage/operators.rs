//! What database operators and backup programs rely on: the kubelet's directory, and a restore that keeps their records.

use std::fs;

use skep_tests::{Cluster, Engine, SLEEPER, assert_contains, eventually, manifest, words};

use super::{SOON, backups::schedule, claim, sh, user};

const DATABASES: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: databases.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Database, plural: databases}
  versions:
  - {name: v1, served: true, storage: true, subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
";

#[test]
fn a_restored_object_has_its_status_and_comes_after_its_dependents() {
    let cluster = Cluster::start();
    let directory = cluster.path("repository");
    fs::create_dir(&directory).unwrap();
    schedule(&cluster, directory.to_str().unwrap());
    cluster.apply(DATABASES);
    for size in [1, 2] {
        cluster.apply(&format!(
            "{{apiVersion: example.com/v1, kind: Database, metadata: {{name: pg}}, spec: {{size: {size}}}}}"
        ));
    }
    cluster.ok(&words(
        r#"patch database pg --subresource=status --type=merge -p {"status":{"primary":"pg-2"}}"#,
    ));
    let saved = cluster.object("database/pg");
    let uid = &saved["metadata"]["uid"];
    let owned = format!(
        "metadata: {{ownerReferences: [{{apiVersion: example.com/v1, kind: Database, name: pg, controller: true, uid: {uid}}}], "
    );
    for name in ["pg-1", "pg-2"] {
        cluster.apply(&claim(name, "local", "").replace("metadata: {", &owned));
        cluster.apply(&user(name, &[name]).replace("metadata: {", &owned));
        assert_eq!(sh(&cluster, name, &format!("echo rows >/{name}/rows")).code, 0);
    }
    let backup = cluster.skep(&words("backup now nightly"));
    assert_contains(
        &backup.stderr,
        "the members of Database default/pg are saved at different moments",
    );
    cluster.ok(&words("delete database pg --cascade=foreground"));
    eventually("its claims are gone", SOON, || {
        cluster.ok(&words("get pvc -o name")).is_empty().then_some(())
    });

    let restore = cluster.skep(&words("backup restore nightly -n default"));
    assert!(
        restore.code == 0 && !restore.stderr.contains("ownerReferences"),
        "{restore:?}"
    );
    let restored = cluster.object("database/pg");
    assert_eq!(
        (&restored["status"], &restored["metadata"]["uid"]),
        (&saved["status"], uid)
    );
    assert_eq!(restored["metadata"]["generation"], 2);
    assert_eq!(
        &cluster.object("pvc/pg-2")["metadata"]["ownerReferences"][0]["uid"],
        uid
    );
    cluster.apply(&user("reader", &["pg-2"]));
    assert_eq!(sh(&cluster, "reader", "cat /pg-2/rows").stdout, "rows\n");

    let forged = "{apiVersion: example.com/v1, kind: Database, metadata: {name: forged, generation: 7}, status: {primary: a}}";
    cluster.ok(&words(
        "create role databases --verb=create,get,patch --resource=databases",
    ));
    cluster.ok(&words("create rolebinding databases --role=databases --user=dev"));
    let line = "apply --server-side -f - --as=dev --field-manager=skep-restore";
    let outcome = cluster.skep_with_input(&words(line), forged);
    assert_eq!(outcome.code, 0, "{outcome:?}");
    let forged = cluster.object("database/forged");
    assert!(forged["status"].is_null() && forged["metadata"]["generation"] == 1);
}

#[test]
fn volumes_are_below_the_kubelets_directory_once_a_pod_looks_there() {
    let mut cluster = Cluster::prepare(Engine::shared());
    let root = cluster.path("kubelet");
    cluster.set_args(&["--kubelet-dir", root.to_str().unwrap()]);
    cluster.up_and_wait();
    let start = |name: &str| {
        cluster.apply(&claim(name, "local", ""));
        cluster.apply(&user(name, &[name]));
        assert_eq!(sh(&cluster, name, &format!("echo {name} >/{name}/file")).code, 0);
        let uid = cluster.object(&format!("pod/{name}"))["metadata"]["uid"].take();
        let pod = root.join("pods").join(uid.as_str().unwrap());
        (
            pod.join(format!(
                "volumes/kubernetes.io~csi/{}/mount/file",
                super::volume_of(&cluster, name)
            )),
            pod,
        )
    };
    let (earlier, pod) = start("earlier");
    assert!(!pod.exists());
    cluster.apply(&manifest::pod(
        "saver",
        &format!("{{name: main, image: '{SLEEPER}', volumeMounts: [{{name: pods, mountPath: /pods}}]}}"),
        &format!(
            "volumes: [{{name: pods, hostPath: {{path: {}/pods}}}}]",
            root.display()
        ),
    ));
    assert_eq!(sh(&cluster, "saver", "true").code, 0);
    let mount = "{name: data, mountPath: /data, mountPropagation: HostToContainer}";
    cluster.apply(&manifest::pod(
        "mover",
        &format!("{{name: main, image: '{SLEEPER}', volumeMounts: [{mount}]}}"),
        &format!(
            "volumes: [{{name: data, hostPath: {{path: {}}}}}]",
            earlier.parent().unwrap().display()
        ),
    ));
    assert_eq!(sh(&cluster, "mover", "cat /data/file").stdout, "earlier\n");
    assert_eq!(fs::read_to_string(start("later").0).unwrap(), "later\n");
    cluster.ok(&words("delete pods --all"));
    eventually("nothing is left", SOON, || {
        fs::read_dir(root.join("pods"))
            .unwrap()
            .next()
            .is_none()
            .then_some(())
    });
    cluster.apply(&user("again", &["earlier"]));
    assert_eq!(sh(&cluster, "again", "cat /earlier/file").stdout, "earlier\n");
}
