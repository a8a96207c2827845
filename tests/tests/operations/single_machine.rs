//! `skep up` is a whole cluster.

use std::{fs, time::Duration};

use skep_tests::{Cluster, eventually, manifest, words};

const SOON: Duration = Duration::from_secs(60);

#[test]
fn a_lost_state_is_restored_from_a_snapshot_and_backups_are_kept() {
    let mut cluster = Cluster::start_with(&["--backup-interval", "1s"]);
    cluster.apply(&manifest::sleepers("web", 1));
    cluster.ok(&["rollout", "status", "deployment/web"]);
    let running = cluster.running_containers();
    let server = cluster.path("data/server");
    eventually("a backup can be read", SOON, || {
        let backup = fs::read_dir(server.join("backups")).ok()?.next()?.ok()?.path();
        (cluster
            .skep(&["snapshot", "inspect", &backup.display().to_string()])
            .code
            == 0)
            .then_some(())
    });
    let [file, data] = ["state.snapshot", "data"].map(|name| cluster.path(name).display().to_string());
    cluster.ok(&["snapshot", "save", &file]);

    cluster.kill();
    fs::remove_dir_all(server).expect("the server's directory");
    cluster.ok(&["snapshot", "restore", &file, "--data-dir", &data]);
    cluster.up_and_wait();
    cluster.ok(&["scale", "deployment/web", "--replicas=2"]);
    cluster.ok(&["rollout", "status", "deployment/web"]);
    assert!(cluster.running_containers().contains(&running[0]));
}

#[test]
fn commands_about_the_cluster_work_or_explain_why_not() {
    let cluster = Cluster::start_listening(&[]);
    let working = "member list, cluster-info, status, site status, cert status, token list, user list, sealing-key show, \
                   image ls, volume ls, top nodes, changes, audit, fleet status, version";
    for line in working.split(", ") {
        cluster.ok(&words(line));
    }
    let socket = format!("--data-dir={}", cluster.path("data").display());
    for (words, why) in [
        (vec!["member", "remove", "1"], "only one that votes"),
        (vec!["member", "transfer"], "no other voter"),
        (vec!["token", "create"], "skep up"),
        (vec!["upgrade", "status"], "no upgrade"),
        (vec!["server", "leave", &socket], "only one that votes"),
    ] {
        let refused = cluster.skep(&words);
        let (_, message) = refused.stderr.split_once(": ").unwrap_or_default();
        assert!(
            refused.code == 1 && message.contains(why),
            "{words:?}: {refused:?}"
        );
    }
}

#[test]
fn a_plain_start_keeps_the_ranges_of_the_last_one() {
    let mut cluster = Cluster::start_with(&["--node-port-range", "20000-20000"]);
    cluster.kill();
    cluster.set_args(&[]);
    cluster.up_and_wait();
    cluster.apply(
        "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, ports: [{port: 80}]}}",
    );
    assert_eq!(
        cluster.object("service/web")["spec"]["ports"][0]["nodePort"],
        20000
    );
}
