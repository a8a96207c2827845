//! `skep cp`.

use std::{fs, os::unix::fs::symlink};

use skep_tests::{Cluster, assert_refused, words};

use super::{apply, shell, wait_for};

fn local(cluster: &Cluster, name: &str) -> String {
    cluster.path(name).display().to_string()
}

#[test]
fn a_directory_goes_into_a_volume_as_the_containers_user_and_comes_back_the_same() {
    let cluster = Cluster::start();
    let fields = "workingDir: /data, securityContext: {runAsUser: 1000, readOnlyRootFilesystem: true}, volumeMounts: [{name: data, mountPath: /data}]";
    apply(
        &cluster,
        "box",
        fields,
        "volumes: [{name: data, emptyDir: {medium: Memory}}]",
    );
    // Larger than all buffers and flow-control windows on the way.
    let large = Vec::from_iter(0..=250).repeat(100_000);
    fs::create_dir_all(cluster.path("site/empty")).unwrap();
    fs::write(cluster.path("site/a $(large) file"), &large).unwrap();
    symlink("a $(large) file", cluster.path("site/link")).unwrap();
    wait_for(&cluster, "box", "Ready");

    cluster.ok(&["cp", &local(&cluster, "site"), "box:/data"]);
    assert_eq!(
        shell(
            &cluster,
            "box",
            "busybox mkfifo site/pipe; stat -Lc '%u %s' site/link"
        ),
        "1000 25100000\n"
    );
    let back = cluster.skep(&["cp", "default/box:site", &local(&cluster, "back")]);
    assert!(
        back.code == 0 && back.stderr.contains("\"site/pipe\" is a device, socket or pipe"),
        "{back:?}"
    );
    assert!(cluster.path("back/empty").is_dir() && cluster.path("back/link").is_symlink());
    assert!(fs::read(cluster.path("back/link")).unwrap() == large);

    assert_refused(
        &cluster.skep(&["cp", &local(&cluster, "site"), "box:/www"]),
        "Read-only file system",
    );
    assert_refused(
        &cluster.skep(&["cp", &local(&cluster, "site"), "box:/dev"]),
        "Permission denied",
    );
    assert_refused(
        &cluster.skep(&["cp", &local(&cluster, "none"), "box:/data"]),
        "No such file",
    );
    assert_refused(
        &cluster.skep(&["cp", "box:/none", &local(&cluster, "none")]),
        "\"/none\": No such file",
    );
}

#[test]
fn symlinks_in_a_path_are_resolved_within_the_container() {
    let cluster = Cluster::start();
    cluster.ok(&words("create secret generic db --from-literal=word=honey"));
    apply(
        &cluster,
        "box",
        "volumeMounts: [{name: db, mountPath: /db}]",
        "volumes: [{name: db, secret: {secretName: db}}]",
    );
    wait_for(&cluster, "box", "Ready");
    let word = local(&cluster, "word");
    let twin = local(&cluster, "twin");
    cluster.ok(&["cp", "box:/db/word", &word]);
    assert_eq!(fs::read_to_string(&word).unwrap(), "honey");

    // The node and the container each have a directory of this path.
    fs::create_dir(&twin).unwrap();
    shell(
        &cluster,
        "box",
        &format!("busybox mkdir -p {twin}; busybox ln -s {twin} /link"),
    );
    cluster.ok(&["cp", &word, "box:/link/"]);
    assert_eq!(shell(&cluster, "box", "cat /link/word"), "honey");
    assert_eq!(fs::read_dir(&twin).unwrap().count(), 0);
}
