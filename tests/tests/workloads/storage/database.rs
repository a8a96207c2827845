//! PostgreSQL as a stateful set on three machines, under a client that inserts rows: no committed row is lost.

use std::{collections::BTreeSet, fs};

use nix::mount::{MntFlags, umount2};
use skep_tests::{ControlPlane, Lan, Machine, eventually, stand_in};

use super::SOON;

const IMAGE: &str = "postgres:15-alpine";

/// The client runs on the first machine, and prints each number whose commit was confirmed.
const MANIFEST: &str = r#"
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 5432}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
      - name: db
        image: IMAGE
        env: [{name: POSTGRES_PASSWORD, value: secret}]
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
  - metadata: {name: data, annotations: {skep.io/copy-from-image: "true", volume.kubernetes.io/selected-node: SECOND}}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  nodeName: FIRST
  terminationGracePeriodSeconds: 1
  containers:
  - name: client
    image: IMAGE
    env:
    - {name: PGHOST, value: db}
    - {name: PGUSER, value: postgres}
    - {name: PGPASSWORD, value: secret}
    - {name: PGCONNECT_TIMEOUT, value: "5"}
    command:
    - sh
    - -c
    - |
      exec 2>/dev/null
      until psql -qc 'create table if not exists rows (n int)'; do sleep 0.2; done
      while let n+=1; do timeout 10 psql -qc "insert into rows values ($n)" && echo $n; sleep 0.05; done
"#;

fn numbers(text: &str) -> BTreeSet<u64> {
    text.lines().filter_map(|line| line.parse().ok()).collect()
}

fn committed(cluster: &ControlPlane) -> BTreeSet<u64> {
    numbers(&cluster.skep(&["logs", "client"]).stdout)
}

/// Waits until the database takes rows again, and checks that it has these.
fn has_rows(cluster: &ControlPlane, expected: &BTreeSet<u64>, after: &str) {
    let before = committed(cluster).len();
    eventually(&format!("rows are committed after {after}"), SOON, || {
        (committed(cluster).len() > before + 10).then_some(())
    });
    let stored = eventually("the rows are read", SOON, || {
        let answer = cluster.skep(&["exec", "client", "--", "psql", "-Atc", "select n from rows"]);
        (answer.code == 0).then(|| numbers(&answer.stdout))
    });
    assert_eq!(expected - &stored, BTreeSet::new(), "lost after {after}");
    eprintln!("after {after}: all {} committed rows", expected.len());
}

fn kill_containers(machine: &Machine) {
    for id in machine.engine.docker_lines(&["ps", "-q"]) {
        machine.engine.docker(&["kill", &id]);
    }
}

/// Processes and mounts go; the disk stays.
fn restart(cluster: &mut ControlPlane, index: usize, machine: &mut Machine) {
    cluster.agents[index].kill();
    kill_containers(machine);
    machine.engine.stop();
    for pod in fs::read_dir(cluster.agents[index].data_dir().join("pods")).unwrap() {
        umount2(&pod.unwrap().path().join("volumes/data"), MntFlags::MNT_DETACH).unwrap();
    }
    machine.engine.start();
    cluster.start_agent(index, machine);
}

#[test]
fn no_committed_row_is_lost() {
    let lan = Lan::new();
    let mut machines: Vec<Machine> = (0..3).map(|index| lan.machine(70 + index)).collect();
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&machines[0], &[]);
    for machine in &machines {
        stand_in::make_postgres(&machine.engine);
        machine.engine.docker(&["tag", IMAGE, "postgres:next"]);
        cluster.add_agent(machine, &machine.engine.host(), &[]);
    }
    let [first, second, third] = [0, 1, 2].map(|index| cluster.agents[index].name.clone());
    cluster.apply(
        &MANIFEST
            .replace("IMAGE", IMAGE)
            .replace("FIRST", &first)
            .replace("SECOND", &second),
    );
    let survived = |cluster: &ControlPlane, what| has_rows(cluster, &committed(cluster), what);
    survived(&cluster, "the start");

    kill_containers(&machines[1]);
    survived(&cluster, "a kill");

    cluster.ok(&["drain", &second, "--timeout=120s"]);
    let reason = format!("the data of claim data-db-0 is on node {second}");
    eventually("the pod waits for its node", SOON, || {
        cluster
            .skep(&["describe", "pod", "db-0"])
            .stdout
            .contains(&reason)
            .then_some(())
    });
    cluster.ok(&["uncordon", &second]);
    survived(&cluster, "a drain");

    restart(&mut cluster, 1, &mut machines[1]);
    survived(&cluster, "a restart of the node");

    cluster.ok(&["set", "image", "statefulset/db", "db=postgres:next"]);
    cluster.ok(&["rollout", "status", "statefulset/db", "--timeout=120s"]);
    survived(&cluster, "a new image");

    for node in [&third, &second] {
        let moved = cluster.skep(&["volume", "move", "data-db-0", "--node", node]);
        assert!(
            moved.code == 0 && moved.stderr.contains("while the pods run"),
            "{moved:?}"
        );
        survived(&cluster, "a move");
        assert_eq!(cluster.object("pod/db-0")["spec"]["nodeName"], **node);
    }

    let saved = committed(&cluster);
    let backup = cluster.path("db.tar.gz").display().to_string();
    cluster.ok(&["volume", "backup", "data-db-0", &backup]);
    machines[1].cut();
    cluster.ok(&["node", "remove", &second, "--yes"]);
    eventually("the claim names the way out", SOON, || {
        cluster
            .ok(&["volume", "ls"])
            .contains("skep volume lost data-db-0")
            .then_some(())
    });
    cluster.ok(&[
        "volume",
        "restore",
        &backup,
        "data-db-0",
        "--replace",
        "--node",
        &third,
    ]);
    has_rows(&cluster, &saved, "a restore on another node");
    assert_eq!(cluster.object("pod/db-0")["spec"]["nodeName"], *third);
}
