//! Shared shims and crun, on a machine whose engine is replaced by Docker 28 while skep runs; and an engine that hangs.

use std::{collections::BTreeSet, process::Command};

use skep_tests::{Site, assert_contains, kubernetes::in_repository};

use super::founded;

/// crun refuses cgroups of both versions, and this machine's mounts are its own.
const REPLACE_ENGINE: &str = r#"kill "$(cat /run/docker.pid)"; while [ -e /run/docker.pid ]; do sleep 0.1; done
! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified
printf '#!/bin/sh\ncase "$*" in *" create "*) [ ! -e /srv/broken ] || exit 1\nfor word; do ! grep -qs ONLY_RUNC "$word/config.json" || exit 1; done; esac\nLD_LIBRARY_PATH=/mnt/crun/lib exec /mnt/crun/bin/crun "$@"\n' >crun; chmod +x crun
PATH=/mnt/bin:$PATH DOCKER_MIN_API_VERSION=1.44 setsid dockerd --add-runtime crun=/srv/crun >>dockerd.log 2>&1 &"#;

fn on_docker_28() -> Site {
    let site = founded();
    let programs = ["target/engine-28/bin", "target/crun"].map(in_repository);
    let copied = Command::new("cp")
        .arg("-r")
        .args(programs)
        .arg(site.shared(""))
        .status();
    assert!(copied.expect("cp is installed").success());
    site.ok(1, REPLACE_ENGINE);
    site.until(1, "skep status | grep ', crun, shared shims'");
    site
}

/// Applies a Deployment whose container has these further fields, and waits for it.
fn deploy(site: &Site, namespace: &str, name: &str, replicas: u32, fields: &str) {
    site.ok(
        1,
        &format!(
            "skep apply -n {namespace} -f - <<END
{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{replicas: {replicas}, selector: {{matchLabels: {{app: {name}}}}},
  template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: {name}, image: '$IMAGE', {fields}}}]}}}}}}}}
END
skep rollout status -n {namespace} deployment/{name} --timeout 90s"
        ),
    );
}

/// A command that prints this field of the running containers with this name.
fn inspect(name: &str, field: &str) -> String {
    format!(
        "export DOCKER_API_VERSION=1.44; docker ps -qf label=skep.io/container-name={name} | xargs -r docker inspect -f '{{{{{field}}}}}'"
    )
}

/// The pids of the containers' parents.
fn shims(site: &Site, name: &str) -> BTreeSet<String> {
    let pids = site.ok(1, &(inspect(name, ".State.Pid") + " | xargs -n 1 ps -o ppid= -p"));
    pids.split_whitespace().map(str::to_owned).collect()
}

fn restart_skep(site: &Site, line: &str) {
    site.ok(1, "pkill -f '^[^ ]*skep up'");
    site.until(1, "[ -e /run/ended ]");
    assert!(site.up(1, line));
}

#[test]
fn a_killed_shim_takes_one_replica_and_no_other_namespace() {
    let site = on_docker_28();
    deploy(&site, "default", "web", 2, "");
    deploy(&site, "default", "cache", 1, "");
    assert!(shims(&site, "cache").is_subset(&shims(&site, "web")));
    let before = shims(&site, "web");
    restart_skep(&site, "skep up");
    deploy(&site, "default", "web", 3, "");
    let web = shims(&site, "web");
    assert!(web.len() == 3 && web.is_superset(&before));

    for (namespace, name, fields) in [
        ("kube-system", "foreign", ""),
        (
            "default",
            "probed",
            "livenessProbe: {exec: {command: [id]}, timeoutSeconds: 9}",
        ),
        ("default", "slow", "resources: {limits: {cpu: 50m}}"),
    ] {
        deploy(&site, namespace, name, 1, fields);
        assert!(shims(&site, name).is_disjoint(&web), "{name}");
    }

    site.ok(
        1,
        &format!("kill -9 {}", String::from_iter(shims(&site, "cache"))),
    );
    site.until(1, "[ $(skep get pods -A | grep -Ec '1/1 +Running +1') = 2 ]");
    site.ok(1, "[ $(skep get pods -A | grep -Ec '1/1 +Running +0') = 5 ]");
    assert_eq!(shims(&site, "web").len(), 3);

    restart_skep(&site, "skep up --no-shared-shims --no-crun");
    deploy(&site, "default", "alone", 1, "");
    assert!(shims(&site, "alone").is_disjoint(&shims(&site, "web")));
    assert_eq!(site.ok(1, &inspect("alone", ".HostConfig.Runtime")), "runc\n");
    assert_contains(&site.ok(1, "skep status"), "runc, a shim for each container");
}

#[test]
fn runc_takes_over_when_crun_refuses_a_pod_or_breaks() {
    let site = on_docker_28();
    deploy(&site, "default", "odd", 1, "env: [{name: ONLY_RUNC, value: x}]");
    assert_eq!(site.ok(1, &inspect("odd", ".HostConfig.Runtime")), "runc\n");
    site.until(
        1,
        "skep status | grep -A 1 ', crun or runc,' | grep 'crun has refused'",
    );
    site.ok(1, "skep delete deployment odd");
    site.until(1, "skep status | grep ', crun, shared shims'");

    deploy(&site, "default", "first", 1, "");
    assert_eq!(site.ok(1, &inspect("first", ".HostConfig.Runtime")), "crun\n");
    site.ok(1, "skep exec deployment/first -- id; touch broken");
    deploy(&site, "default", "second", 1, "");
    assert_eq!(site.ok(1, &inspect("second", ".HostConfig.Runtime")), "runc\n");
    site.ok(1, "[ $(skep get pods | grep -Ec '1/1 +Running +0') = 2 ]");
    site.until(1, "skep status | grep 'crun fails its probe'");
}

#[test]
fn a_container_whose_end_docker_has_missed_is_restarted() {
    let site = on_docker_28();
    deploy(&site, "default", "first", 1, "");
    // As containerd does when a shim is slow to accept a connection.
    site.ok(1, "rm /run/containerd/s/*");
    deploy(&site, "default", "second", 1, "");
    site.ok(1, "pkill -9 -x containerd");
    site.until(1, "skep get pods | grep -E '^first.* 1/1 +Running +1'");
    assert_contains(&site.ok(1, "skep get pods -l app=first -o yaml"), "exitCode: 137");
    site.ok(
        1,
        "skep exec deployment/first -- id; skep get pods | grep -E '^second.* 1/1 +Running +0'",
    );
}

#[test]
fn a_container_that_dies_while_containerd_or_its_shim_hangs_is_unready_and_comes_back() {
    let site = founded();
    let pid = |name| {
        format!(
            "$(docker inspect -f '{{{{.State.Pid}}}}' $(docker ps -qf label=skep.io/container-name={name}))"
        )
    };
    let hangs = [
        (
            "first",
            "$(cat /run/docker/containerd/containerd.pid)".to_owned(),
            "PART_ENGINE",
        ),
        (
            "second",
            format!("$(ps -o ppid= -p {})", pid("second")),
            "PART_SHIM",
        ),
    ];
    for (name, hung, part) in hangs {
        deploy(&site, "default", name, 1, "");
        site.ok(
            1,
            &format!(
                "pid={}; echo {hung} >hung; kill -STOP $(cat hung); kill -9 $pid",
                pid(name)
            ),
        );
        site.until(1, &format!("skep get pods | grep -E '^{name}.* 0/1 +Running +0'"));
        site.until(1, &format!("grep fails skep.log | grep {part}"));
        site.ok(1, "kill -CONT $(cat hung)");
        site.until(1, &format!("skep get pods | grep -E '^{name}.* 1/1 +Running +1'"));
    }
}

#[test]
fn a_container_that_outlives_its_shim_is_gone_before_its_successor_starts() {
    let site = on_docker_28();
    // As on a starved machine, containerd gives up its clean-up after the shim.
    site.ok(
        1,
        r#"kill "$(cat /run/docker.pid)"; while [ -e /run/docker.pid ]; do sleep 0.1; done
printf '%s\n' 'version = 2' 'disabled_plugins = ["io.containerd.grpc.v1.cri"]' '[timeouts]' '"io.containerd.timeout.shim.cleanup" = "1ms"' >containerd.toml
export PATH=/mnt/bin:$PATH
setsid containerd -c containerd.toml >containerd.log 2>&1 &
setsid dockerd --containerd /run/containerd/containerd.sock >>dockerd.log 2>&1 &"#,
    );
    site.until(1, "DOCKER_API_VERSION=1.44 docker info");
    let copies = "pgrep -cf '^sleep 31415'";
    deploy(&site, "default", "db", 1, "command: [sleep, '31415']");
    let first = site.ok(1, "pgrep -f '^sleep 31415'");
    site.ok(1, &format!("kill -9 $(ps -o ppid= -p {})", first.trim()));
    site.until(1, &format!("pgrep -f '^sleep 31415' | grep -vx {}", first.trim()));
    assert_eq!(site.ok(1, copies).trim(), "1");
}
