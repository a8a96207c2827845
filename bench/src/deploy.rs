//! Benchmark: time to deploy and delete replicas with skep, Swarm, and the engine alone.

use std::{process::Command, time::Duration};

use skep_tests::{Cluster, Engine, SLEEPER, as_soon_as, manifest};

use crate::{
    report::{Report, Row},
    rounds::{interleaved, timed, wait},
};

/// Concurrent `docker` commands.
pub(crate) const PARALLEL: usize = 8;
pub(crate) const LIMIT: Duration = Duration::from_secs(600);
/// Each `docker ps` takes processor time from the work that is measured.
const POLL: Duration = Duration::from_millis(200);

pub(crate) fn run(report: &mut Report, rounds: usize, replicas: usize) {
    let cluster = beside_swarm();
    eprintln!("deploy: {replicas} replicas with the engine alone, Swarm and skep");
    let [raw, swarm, ours] = interleaved(rounds, &[raw_engine, swarm, skep], |run| run(&cluster, replicas));
    for (figure, (what, aim)) in [("ready", 0.45), ("deleted", 0.4)].into_iter().enumerate() {
        for (name, peer, aim) in [("Swarm", swarm, aim), ("the raw engine", raw, 1.0)] {
            let row = format!("{replicas} replicas {what}, against {name}");
            report.add(Row::new("deploy", row, [ours[figure], peer[figure]], "s", aim));
        }
    }
}

/// A cluster on a private engine that is a Swarm manager as well.
pub(crate) fn beside_swarm() -> Cluster {
    let cluster = Cluster::start_on(Engine::own("bench", 31));
    docker(&cluster, "swarm init --advertise-addr 127.0.0.1");
    // The first container of an engine fills caches for the others.
    docker(&cluster, &format!("run --rm {SLEEPER} /bin/true"));
    cluster
}

/// Runs `docker` on the cluster's engine with arguments that contain no spaces; returns the lines of its output.
pub(crate) fn docker(cluster: &Cluster, arguments: &str) -> Vec<String> {
    cluster
        .engine
        .docker_lines(&arguments.split(' ').collect::<Vec<_>>())
}

/// Runs a script in which `docker` uses the cluster's engine.
pub(crate) fn shell(cluster: &Cluster, script: &str) {
    let status = Command::new("sh")
        .args(["-c", script])
        .env("DOCKER_HOST", cluster.engine.host())
        .status();
    assert!(status.expect("a shell").success(), "{script}");
}

/// Waits until `docker ps` lists this many containers with these options.
pub(crate) fn wait_for_containers(cluster: &Cluster, options: &str, count: usize) {
    let list = format!("ps -q {options}");
    as_soon_as(
        &format!("`docker {list}` lists {count} containers"),
        LIMIT,
        || {
            let is_reached = docker(cluster, &list).len() == count;
            if !is_reached {
                wait(POLL);
            }
            is_reached.then_some(())
        },
    );
}

pub(crate) fn wait_until_empty(cluster: &Cluster) {
    wait_for_containers(cluster, "--all", 0);
}

/// `docker run` on the engine's default bridge.
fn raw_engine(cluster: &Cluster, replicas: usize) -> [f64; 2] {
    [
        format!("seq {replicas} | xargs -P {PARALLEL} -I@ docker run -d {SLEEPER} >/dev/null"),
        format!("docker ps -q | xargs -P {PARALLEL} -I@ sh -c 'docker stop @ && docker rm @' >/dev/null"),
    ]
    .map(|script| timed(|| shell(cluster, &script)))
}

/// Detached, because the client otherwise watches the running tasks for five more seconds.
fn swarm(cluster: &Cluster, replicas: usize) -> [f64; 2] {
    let deploy = timed(|| {
        docker(
            cluster,
            &format!(
                "service create --detach --no-resolve-image --name bench --replicas {replicas} {SLEEPER}"
            ),
        );
        wait_for_containers(cluster, "--filter status=running", replicas);
    });
    let delete = timed(|| {
        docker(cluster, "service rm bench");
        wait_until_empty(cluster);
    });
    [deploy, delete]
}

fn skep(cluster: &Cluster, replicas: usize) -> [f64; 2] {
    let deploy = timed(|| {
        cluster.apply(&manifest::sleepers("bench", replicas as u32));
        wait_for_containers(cluster, "--filter status=running", replicas);
        cluster.ok(&["rollout", "status", "deployment/bench", "--timeout=600s"]);
    });
    let delete = timed(|| {
        cluster.ok(&["delete", "deployment", "bench"]);
        wait_until_empty(cluster);
    });
    [deploy, delete]
}
