//! `skep volume move` on one machine, as a user with the role `edit`: moves that fail, wait, and are undone.

use std::{fs, thread};

use skep_tests::{Cluster, assert_contains, assert_fails, words};

use super::{example, sh, shows, volume_of};

/// The manual's stateful set with a file, and the user `dev`.
fn with_database() -> Cluster {
    let cluster = Cluster::start();
    cluster.ok(&words("create rolebinding dev --clusterrole=edit --user=dev"));
    cluster.apply(&example("kind: StatefulSet"));
    sh(&cluster, "db-0", "echo monday >/data/day");
    cluster
}

fn class(name: &str, fields: &str) -> String {
    format!(
        "{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: {name}}}, provisioner: skep.io/local, {fields}}}"
    )
}

#[test]
fn a_claim_moves_to_another_class_and_a_move_that_fails_is_undone() {
    let cluster = with_database();
    let disk = cluster.path("disk");
    cluster.apply(&class(
        "disk",
        &format!("parameters: {{path: {}}}", disk.display()),
    ));
    let old = volume_of(&cluster, "data-db-0");
    let moving = ["--as=dev", "volume", "move", "data-db-0"];
    let fails = |args: &[&str], why: &str| assert_fails(&cluster.skep(args), why);
    fails(
        &["volume", "move", "data-db-0", "--class=replicated"],
        "needs two nodes with DRBD",
    );
    fails(
        &[&moving[..], &["--class=disk", "--size=1"]].concat(),
        "pass a larger --size",
    );

    let pod = cluster.object("pod/db-0")["metadata"]["uid"].take();
    let backup = cluster.path("db.tar.gz").display().to_string();
    cluster.ok(&["volume", "backup", "data-db-0", &backup]);
    fails(
        &[&moving[..], &["--class=disk", "--size=2Gi"]].concat(),
        "repeat the command, or pass --undo",
    );
    fails(
        &["volume", "restore", &backup, "data-db-0"],
        "is being moved: repeat",
    );
    fails(
        &[&moving[..], &["--class=local"]].concat(),
        "is being moved to class disk with 2Gi",
    );
    shows(&cluster, &["volume", "ls"], "the only data is here");
    cluster.ok(&[&moving[..], &["--undo"]].concat());
    assert_eq!(volume_of(&cluster, "data-db-0"), old);
    assert_eq!(
        cluster.object("pvc/data-db-0")["spec"]["resources"]["requests"]["storage"],
        "1Gi"
    );
    assert_eq!(
        cluster.object("pod/db-0")["metadata"]["uid"],
        pod,
        "it has never stopped"
    );

    fails(
        &[&moving[..], &["--class=disk"]].concat(),
        "its old volume is whole",
    );
    assert_eq!(sh(&cluster, "db-0", "echo tuesday >>/data/day").code, 0);
    fs::create_dir(&disk).unwrap();
    cluster.ok(&[&moving[..], &["--class=disk"]].concat());
    assert_eq!(sh(&cluster, "db-0", "cat /data/day").stdout, "monday\ntuesday\n");
    shows(
        &cluster,
        &["volume", "ls"],
        &format!("pv/{old}: its claim gave it up or"),
    );
    assert!(
        cluster
            .ok(&[&moving[..], &["--class=disk"]].concat())
            .contains("there already")
    );
    assert!(
        disk.join(volume_of(&cluster, "data-db-0"))
            .join("data/day")
            .exists()
    );
    assert!(
        cluster
            .path("data/agent/volumes")
            .join(old)
            .join("data/day")
            .exists()
    );
}

#[test]
fn a_move_that_is_undone_meanwhile_reports_that_and_stops_no_pod() {
    let cluster = with_database();
    let nowhere = "allowedTopologies: [{matchLabelExpressions: [{key: disk, values: [fast]}]}]";
    cluster.apply(&class("fast", nowhere));
    let uid = || cluster.object("pod/db-0")["metadata"]["uid"].take();
    let pod = uid();
    let volume = volume_of(&cluster, "data-db-0");
    thread::scope(|scope| {
        let waiting = scope.spawn(|| cluster.skep(&words("--as=dev volume move data-db-0 --class=fast")));
        shows(
            &cluster,
            &["status"],
            "unfinished `skep volume move`: default/data-db-0",
        );
        shows(&cluster, &["volume", "ls"], "allowedTopologies");
        cluster.ok(&words("--as=dev volume move data-db-0 --undo"));
        assert_fails(
            &waiting.join().unwrap(),
            "the move of claim data-db-0 was undone meanwhile",
        );
    });
    assert_eq!((uid(), volume_of(&cluster, "data-db-0")), (pod, volume));

    cluster.ok(&["cordon", cluster.node()]);
    let moved = cluster.skep(&[
        "volume",
        "move",
        "data-db-0",
        "--size=2Gi",
        "--node",
        cluster.node(),
    ]);
    assert_contains(&moved.stderr, "is cordoned: no pod starts there");
    cluster.ok(&["uncordon", cluster.node()]);
    assert_eq!(sh(&cluster, "db-0", "cat /data/day").stdout, "monday\n");
}
