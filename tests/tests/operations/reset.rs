//! `skep reset` removes skep from a machine, and nothing else. On an engine of its own.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use skep_tests::{Cluster, ControlPlane, Engine, Outcome, SLEEPER, eventually, released, words};

/// Two pods: one with every kind of mount on the node, one whose containers share a holder.
const PODS: &str = "
apiVersion: v1
kind: Secret
metadata: {name: key}
stringData: {key: s3cret, other: x}
---
apiVersion: v1
kind: Pod
metadata: {name: mounts}
spec:
  terminationGracePeriodSeconds: 5
  containers:
  - name: main
    image: skep-test/sleeper:1
    imagePullPolicy: Never
    volumeMounts:
    - {name: disk, mountPath: /disk}
    - {name: disk, mountPath: /part, subPath: part}
    - {name: memory, mountPath: /memory}
    - {name: key, mountPath: /key}
  volumes:
  - {name: disk, emptyDir: {}}
  - {name: memory, emptyDir: {medium: Memory}}
  - {name: key, secret: {secretName: key}}
---
apiVersion: v1
kind: Pod
metadata: {name: shared}
spec:
  terminationGracePeriodSeconds: 5
  containers:
  - {name: a, image: 'skep-test/sleeper:1', imagePullPolicy: Never}
  - {name: b, image: 'skep-test/sleeper:1', imagePullPolicy: Never}
";

fn started(engine: Engine) -> Cluster {
    let cluster = Cluster::start_on(engine);
    cluster.apply(PODS);
    cluster.ok(&words(
        "wait --for=condition=Ready pod/mounts pod/shared --timeout=60s",
    ));
    cluster
}

fn reset(cluster: &Cluster, more: &[&str]) -> Outcome {
    let mut command = cluster.engine.command(released::under_test());
    command
        .args(["reset", "--docker-host", &cluster.engine.host(), "--data-dir"])
        .arg(cluster.path("data"))
        .args(more)
        .env("SKEP_CONFIG", cluster.path("config"))
        .stdin(Stdio::null());
    command.output().expect("skep is built").into()
}

/// Interfaces, routes and rules in the engine's network that are not the kernel's or the engine's.
fn network_of_pods(cluster: &Cluster) -> String {
    let script = "ip -br link | grep ^sk; ip route show table all proto 73; ip addr show lo | grep -w 10; nft list ruleset | grep skep-";
    let output = cluster.engine.command("sh").args(["-c", script]).output();
    String::from_utf8(output.expect("a shell").stdout).expect("text")
}

fn mounts_below(dir: &Path) -> usize {
    let table = fs::read_to_string("/proc/self/mounts").expect("the kernel's table");
    table.matches(&format!(" {}/", dir.display())).count()
}

#[test]
fn all_of_a_data_directory_goes_and_nothing_else() {
    let mut cluster = started(Engine::own("reset", 41));
    let data = cluster.path("data");
    let elsewhere = cluster.path("elsewhere").display().to_string();
    let volume = format!("{elsewhere}/agent/pods/u/volumes/x:/x");
    let foreign = ["run", "-d", "--name", "foreign", SLEEPER];
    let other = [
        &[
            "run",
            "-d",
            "--name",
            "other",
            "-v",
            &volume,
            "--label",
            "skep.io/cluster=c",
        ][..],
        &[
            "--label",
            "skep.io/node=n",
            "--label",
            "skep.io/pod-uid=u",
            SLEEPER,
        ],
    ]
    .concat();
    cluster.engine.docker_lines(&foreign);
    cluster.engine.docker_lines(&other);
    // Ordered by age, which is equal for images of the same second.
    let images_of = |cluster: &Cluster| {
        let mut images = cluster.engine.docker_lines(&["images", "-q"]);
        images.sort();
        images
    };
    let images = images_of(&cluster);

    let refused = reset(&cluster, &["--yes"]);
    assert_eq!(refused.code, 1, "{refused:?}");
    assert!(
        refused.stderr.contains(&format!("process {}", cluster.pid())),
        "{refused:?}"
    );
    cluster.kill();
    assert!(
        mounts_below(&data) >= 3,
        "a secret, memory and a part of a volume"
    );
    fs::write(data.join("notes"), "mine").expect("a file of somebody else");

    let running = cluster.running_containers().len();
    let unconfirmed = reset(&cluster, &[]);
    assert_eq!(unconfirmed.code, 1, "{unconfirmed:?}");
    assert!(
        unconfirmed.stderr.contains("--yes") && unconfirmed.stdout.contains(&format!("{running} running")),
        "{unconfirmed:?}"
    );
    assert!(
        unconfirmed
            .stdout
            .contains(&format!("skep reset --data-dir {elsewhere}")),
        "{unconfirmed:?}"
    );
    assert_eq!(
        cluster.running_containers().len(),
        running,
        "nothing is removed without confirmation"
    );

    assert!(network_of_pods(&cluster).contains("table ip skep-"));
    let done = reset(&cluster, &["--yes"]);
    assert_eq!(done.code, 0, "{done:?}");
    assert_eq!(network_of_pods(&cluster), "");
    let left = cluster
        .engine
        .docker_lines(&["ps", "-a", "--format", "{{.Names}} {{.State}}"]);
    assert_eq!(left, ["other running", "foreign running"]);
    let networks = cluster
        .engine
        .docker_lines(&["network", "ls", "--format", "{{.Name}}"]);
    assert_eq!(networks, ["bridge", "host", "none"]);
    assert_eq!(images_of(&cluster), images);
    assert_eq!(mounts_below(&data), 0);
    let left: Vec<_> = fs::read_dir(&data)
        .expect("the directory stays")
        .flatten()
        .collect();
    assert_eq!(
        left.iter().map(fs::DirEntry::file_name).collect::<Vec<_>>(),
        ["notes"],
        "{done:?}"
    );
    assert!(!cluster.ok(&["config", "get-contexts"]).contains("skep"));

    let again = reset(&cluster, &["--yes"]);
    assert_eq!(again.code, 0, "{again:?}");
    assert!(again.stdout.starts_with("There is nothing"), "{again:?}");
}

#[test]
fn after_a_directory_was_deleted_by_hand_skep_starts_over() {
    let mut cluster = started(Engine::own("over", 42));
    let data = cluster.path("data");
    // `rm -rf` leaves mounts in place.
    drop(
        Command::new("rm")
            .arg("-rf")
            .arg(&data)
            .stderr(Stdio::null())
            .status(),
    );
    let refused = reset(&cluster, &["--yes"]);
    assert!(
        refused.stderr.contains("uses"),
        "skep runs on without its directory: {refused:?}"
    );
    cluster.kill();
    let done = reset(&cluster, &["--yes"]);
    assert_eq!(done.code, 0, "{done:?}");
    assert!(!data.exists(), "{done:?}");
    assert_eq!(cluster.engine.docker_lines(&["ps", "-aq"]), [""; 0]);
    assert_eq!(network_of_pods(&cluster), "");

    cluster.up_and_wait();
    eventually(
        "skep reports that its node is ready",
        Duration::from_secs(20),
        || {
            let ready = format!("node {} is ready", cluster.node());
            cluster.log().contains(&ready).then_some(())
        },
    );
}

#[test]
fn a_server_that_others_count_on_leaves_first() {
    let mut cluster = ControlPlane::on_loopback(2);
    let data = cluster.servers[1].data_dir();
    cluster.servers[1].kill();
    let directory = data.display().to_string();
    let args = ["reset", "--yes", "--without-engine", "--data-dir", &directory];
    let path = data.join("member.json");
    let mut record: serde_json::Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    // False if the server ended between its promotion and the record of it.
    for entered in [false, true] {
        record["entered"] = entered.into();
        fs::write(&path, record.to_string()).unwrap();
        let refused = cluster.skep(&args);
        assert_eq!(refused.code, 1, "{refused:?}");
        assert!(refused.stderr.contains("skep member remove"), "{refused:?}");
        assert!(data.join("server/log").exists());
    }
    let forced = cluster.skep(&[&args[..], &["--force"]].concat());
    assert_eq!(forced.code, 0, "{forced:?}");
    assert!(!data.exists(), "{forced:?}");
}
