//! Persistent volumes on real engines: the manual's examples on one machine, and a database on three.

mod backups;
mod block;
mod csi;
mod database;
mod moves;
mod operators;
mod rates;

use std::{fs, path::PathBuf, time::Duration};

use skep_sys::file::{self, Durability};
use skep_tests::{Cluster, Engine, Outcome, SLEEPER, eventually, manifest};

const SOON: Duration = Duration::from_secs(180);

/// The YAML block of the manual that contains this text.
fn example(with: &str) -> String {
    let pages = concat!(
        include_str!("../../../../docs/storage/volumes.md"),
        include_str!("../../../../docs/storage/classes.md")
    );
    let mut blocks = pages.split("```").filter_map(|block| block.strip_prefix("yaml"));
    unindented(blocks.find(|block| block.contains(with)).unwrap()).replace("busybox:1.36", SLEEPER)
}

/// A code block without the indentation of its closing fence.
fn unindented(block: &str) -> String {
    block.replace(&block[block.rfind('\n').unwrap()..], "\n")
}

fn claim(name: &str, class: &str, annotations: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}, annotations: {{{annotations}}}}},
          spec: {{storageClassName: {class}, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 16Mi}}}}}}}}"
    )
}

/// A pod that has each claim at `/CLAIM`.
fn user(name: &str, claims: &[&str]) -> String {
    let list = |item: fn(&&str) -> String| claims.iter().map(item).collect::<Vec<_>>().join(", ");
    let mounts = list(|claim| format!("{{name: {claim}, mountPath: /{claim}}}"));
    let volumes = list(|claim| format!("{{name: {claim}, persistentVolumeClaim: {{claimName: {claim}}}}}"));
    manifest::pod(
        name,
        &format!("{{name: main, image: '{SLEEPER}', volumeMounts: [{mounts}]}}"),
        &format!("volumes: [{volumes}]"),
    )
}

/// Runs a script in the pod, once that runs.
fn sh(cluster: &Cluster, pod: &str, script: &str) -> Outcome {
    eventually(&format!("pod {pod} runs"), SOON, || {
        (cluster.skep(&["exec", pod, "--", "true"]).code == 0).then_some(())
    });
    cluster.skep(&["exec", pod, "--", "sh", "-c", script])
}

fn volume_of(cluster: &Cluster, claim: &str) -> String {
    cluster.object(&format!("pvc/{claim}"))["spec"]["volumeName"]
        .as_str()
        .unwrap()
        .to_owned()
}

fn directory_of(cluster: &Cluster, claim: &str) -> PathBuf {
    cluster.path("data/agent/volumes").join(volume_of(cluster, claim))
}

fn shows(cluster: &Cluster, args: &[&str], text: &str) {
    eventually(&format!("{args:?} shows {text}"), SOON, || {
        cluster.skep(args).stdout.contains(text).then_some(())
    });
}

#[test]
fn data_outlives_pods_and_is_copied_by_snapshots_and_backups() {
    let cluster = Cluster::start();
    cluster.apply(&example("kind: StatefulSet"));
    assert_eq!(
        sh(
            &cluster,
            "db-0",
            "echo monday >/data/day; stat -c %u:%g /data/day"
        )
        .stdout,
        "1000:1000\n"
    );
    assert!(cluster.apply(&example("kind: StatefulSet")).contains("unchanged"));
    cluster.apply(&example("name: monday"));
    shows(&cluster, &["volume", "ls", "from-monday"], "Bound");
    sh(&cluster, "db-0", "echo tuesday >/data/day");
    let backup = cluster.path("db.tar.gz").display().to_string();
    cluster.ok(&["volume", "backup", "data-db-0", &backup]);
    shows(
        &cluster,
        &["describe", "pod", "db-0"],
        "paused while its volume is copied",
    );
    sh(&cluster, "db-0", "echo wednesday >/data/day");
    cluster.ok(&["delete", "pod", "db-0"]);
    assert_eq!(sh(&cluster, "db-0", "cat /data/day").stdout, "wednesday\n");

    let refused = cluster.skep(&["volume", "restore", &backup, "data-db-0"]);
    assert!(refused.stderr.contains("--replace"), "{refused:?}");
    cluster.ok(&["volume", "restore", &backup, "copy"]);
    cluster.apply(&user("reader", &["from-monday", "copy"]));
    assert_eq!(
        sh(&cluster, "reader", "cat /from-monday/day /copy/day").stdout,
        "monday\ntuesday\n"
    );

    let directory = directory_of(&cluster, "copy");
    cluster.ok(&["delete", "pvc", "copy", "--wait=false"]);
    shows(&cluster, &["describe", "pvc", "copy"], "once pod reader is gone");
    assert!(directory.exists());
    cluster.ok(&["delete", "pod/reader", "vs/monday", "pvc/from-monday", "sts/db"]);
    eventually("only the set's volume is left", SOON, || {
        (cluster.ok(&["get", "pv", "-o", "name"]).lines().count() == 1).then_some(())
    });
    assert_eq!(fs::read_dir(directory.parent().unwrap()).unwrap().count(), 1);
}

#[test]
fn the_role_edit_lists_backs_up_and_restores_the_volumes_of_its_namespace() {
    let cluster = Cluster::start();
    cluster.ok(&["create", "rolebinding", "dev", "--clusterrole=edit", "--user=dev"]);
    cluster.apply(&claim("data", "local", ""));
    cluster.apply(&user("writer", &["data"]));
    sh(&cluster, "writer", "echo monday >/data/day");
    let piped = cluster
        .command(&["--as=dev", "volume", "backup", "data", "-"])
        .output()
        .unwrap();
    assert!(piped.status.success(), "{piped:?}");
    let backup = cluster.path("data.tar.gz").display().to_string();
    fs::write(&backup, piped.stdout).unwrap();

    cluster.ok(&[
        "--as=dev",
        "volume",
        "restore",
        &backup,
        "copy",
        "--node",
        cluster.node(),
    ]);
    for action in ["ls", "usage"] {
        let table = cluster.ok(&["--as=dev", "volume", action, "copy"]);
        assert!(table.contains("16Mi"), "{table}");
    }
    cluster.apply(&user("reader", &["copy"]));
    assert_eq!(sh(&cluster, "reader", "cat /copy/day").stdout, "monday\n");
}

#[test]
fn loop_files_are_bounded_and_docker_volumes_come_and_go() {
    let cluster = Cluster::start_on(Engine::own("volumes", 37));
    cluster.apply(&example("kind: StorageClass"));
    let claims = [
        claim("small", "bounded", ""),
        claim("engine", "docker", ""),
        claim("www", "local", "skep.io/copy-from-image: 'true'"),
    ];
    cluster.apply(&claims.join("\n---\n"));
    let pod = user("writer", &["small", "engine", "www"]);
    cluster.apply(&pod);
    assert_eq!(
        sh(
            &cluster,
            "writer",
            "ls -A /small; cat /www/health; echo kept | busybox tee /engine/word /small/word >/www/health"
        )
        .stdout,
        "ok\n"
    );
    let fill = "dd if=/dev/zero of=/small/file bs=1M count=24";
    assert!(sh(&cluster, "writer", fill).stderr.contains("No space left"));
    assert!(cluster.ok(&["volume", "usage"]).contains("loop file"));

    cluster.apply(&claims[0].replace("16Mi", "64Mi"));
    cluster.ok(&["delete", "pod", "writer"]);
    shows(&cluster, &["volume", "ls", "small"], "64Mi   loop");
    cluster.apply(&pod);
    assert_eq!(
        sh(
            &cluster,
            "writer",
            &format!("{fill} && cat /small/word /engine/word /www/health")
        )
        .stdout,
        "kept\n".repeat(3)
    );

    let volumes = || cluster.engine.docker_lines(&["volume", "ls", "-q"]);
    assert_eq!(volumes(), [volume_of(&cluster, "engine")]);
    cluster.ok(&["delete", "pod/writer", "pvc/engine"]);
    eventually("the Docker volume is removed", SOON, || {
        volumes().is_empty().then_some(())
    });
}

#[test]
fn missing_data_stops_a_pod_and_neither_force_nor_reset_erases_any() {
    let mut cluster = Cluster::start_on(Engine::own("kept", 38));
    cluster.apply(&[claim("data", "local", ""), user("writer", &["data"])].join("\n---\n"));
    sh(&cluster, "writer", "echo kept >/data/word");
    cluster.ok(&["delete", "pod", "writer"]);
    let directory = directory_of(&cluster, "data");
    let aside = cluster.path("aside");
    file::rename(&directory, &aside, Durability::Cached).unwrap();
    cluster.apply(&user("writer", &["data"]));
    shows(&cluster, &["describe", "pod", "writer"], "the data is missing");
    file::rename(&aside, &directory, Durability::Cached).unwrap();
    assert_eq!(sh(&cluster, "writer", "cat /data/word").stdout, "kept\n");

    cluster.ok(&["delete", "pvc", "data", "--wait=false"]);
    cluster.ok(&[
        "patch",
        "pvc",
        "data",
        "-p",
        r#"{"metadata":{"finalizers":null}}"#,
    ]);
    shows(&cluster, &["volume", "ls"], "the data is kept");
    cluster.ok(&["delete", "pv", "--all"]);
    cluster.kill();
    let interrupted = directory.with_file_name(".pvc-1.backup");
    fs::create_dir_all(interrupted.join("copy")).unwrap();
    cluster.up();
    shows(
        &cluster,
        &["describe", "node", cluster.node()],
        "has data of PersistentVolumeClaim default/data",
    );
    eventually("the copy of a backup is removed", SOON, || {
        (!interrupted.exists()).then_some(())
    });
    cluster.kill();
    let reset = cluster.ok(&[
        "reset",
        "--yes",
        "--docker-host",
        &cluster.engine.host(),
        "--data-dir",
        cluster.path("data").to_str().unwrap(),
    ]);
    assert!(reset.contains("Stays: the data of persistent volumes"), "{reset}");
    assert_eq!(fs::read_to_string(directory.join("data/word")).unwrap(), "kept\n");
}
