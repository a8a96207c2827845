//! Benchmarks on one engine: a rolling update against Swarm, a stack against Swarm and Compose, and a Job against a loop of `docker run`.

use std::{array, fs};

use serde_json::{Map, Value, json};
use skep_tests::{Cluster, SLEEPER, WEB_V1, WEB_V2, as_soon_as, manifest};

use crate::{
    deploy::{
        LIMIT, PARALLEL, Runtime, beside_swarm, docker, shell, timed_until, wait_for_containers,
        wait_until_empty,
    },
    report::{Report, Row},
    rounds::{interleaved, timed},
};

/// Replicas that are replaced at a time.
const SURGE: usize = 10;

/// Runs a workload of a size and removes it; returns the seconds of the measured part.
type Contender = fn(&Cluster, usize) -> f64;

pub(crate) fn rollout(report: &mut Report, rounds: usize, replicas: usize) {
    for (runtime, name, aim) in [(Runtime::Runc, "runc", 0.73), (Runtime::Crun, "crun", 0.5)] {
        let row = format!(
            "{replicas} replicas replaced with {name}, {SURGE} at a time, start-first, against Swarm"
        );
        let times = compare(&row, runtime, rounds, replicas, [skep_rollout, swarm_rollout]);
        report.add(Row::new("rollout", row, times, "s", aim));
    }
}

pub(crate) fn stack(report: &mut Report, rounds: usize, services: usize) {
    let row = format!("{services} services from deploy to healthy");
    let [ours, swarm, compose] = compare(
        &row,
        Runtime::Runc,
        rounds,
        services,
        [skep_stack, swarm_stack, compose_stack],
    );
    for (name, peer, aim) in [("Swarm", swarm, 0.6), ("docker compose up --wait", compose, 1.0)] {
        report.add(Row::new(
            "stack",
            format!("{row}, against {name}"),
            [ours, peer],
            "s",
            aim,
        ));
    }
}

pub(crate) fn job(report: &mut Report, rounds: usize, pods: usize) {
    let row = format!("{pods} pods run and removed, {PARALLEL} at a time, against docker run --rm");
    let times = compare(&row, Runtime::Runc, rounds, pods, [skep_job, run_loop]);
    report.add(Row::new("job", row, times, "s", 1.1));
}

/// The first contender is skep.
fn compare<const N: usize>(
    row: &str,
    runtime: Runtime,
    rounds: usize,
    size: usize,
    contenders: [Contender; N],
) -> [f64; N] {
    eprintln!("{row}");
    let cluster = beside_swarm(runtime);
    let times = interleaved(rounds, &array::from_fn(|index| index), |&index| {
        let seconds = contenders[index](&cluster, size);
        let name = if index == 0 {
            "skep".to_owned()
        } else {
            format!("peer {index}")
        };
        eprintln!("  {name}: {seconds:.1} s");
        wait_until_empty(&cluster);
        [seconds]
    });
    times.map(|[seconds]| seconds)
}

/// The seconds until all old containers have ended. Each successor has started before.
fn timed_replacement(cluster: &Cluster, replicas: usize, update: impl FnOnce()) -> f64 {
    let seconds = timed_until(&cluster.engine, "die", replicas, update);
    let successors = docker(cluster, &format!("ps -q --filter ancestor={WEB_V2}"));
    assert_eq!(successors.len(), replicas);
    seconds
}

fn skep_rollout(cluster: &Cluster, replicas: usize) -> f64 {
    let strategy = format!("strategy: {{rollingUpdate: {{maxSurge: {SURGE}, maxUnavailable: 0}}}}");
    let apply = |image: &str| {
        let container = format!("{{name: main, image: '{image}'}}");
        cluster.apply(&manifest::deployment(
            "bench",
            replicas as u32,
            &container,
            &strategy,
        ));
    };
    apply(WEB_V1);
    cluster.ok(&["rollout", "status", "deployment/bench", "--timeout=600s"]);
    let seconds = timed_replacement(cluster, replicas, || apply(WEB_V2));
    cluster.ok(&["delete", "deployment", "bench"]);
    seconds
}

fn swarm_rollout(cluster: &Cluster, replicas: usize) -> f64 {
    let options = format!(
        "--detach --no-resolve-image --update-parallelism {SURGE} --update-order start-first --update-monitor 0s"
    );
    docker(
        cluster,
        &format!("service create {options} --name bench --replicas {replicas} {WEB_V1}"),
    );
    wait_for_containers(&cluster.engine, "--filter status=running", replicas);
    let seconds = timed_replacement(cluster, replicas, || {
        docker(
            cluster,
            &format!("service update {options} --image {WEB_V2} bench"),
        );
    });
    docker(cluster, "service rm bench");
    seconds
}

/// Writes a Compose file of web servers with health checks; returns its path.
fn compose_file(cluster: &Cluster, services: usize) -> String {
    let service = json!({
        "image": WEB_V1,
        "healthcheck": {"test": ["CMD", "wget", "-qO-", "http://127.0.0.1:8080/health"], "interval": "1s"},
        "deploy": {"endpoint_mode": "dnsrr"},
    });
    let services: Map<String, Value> = (0..services)
        .map(|number| (format!("web{number}"), service.clone()))
        .collect();
    let path = cluster.path("compose.yaml");
    fs::write(
        &path,
        format!("{:#}", json!({"version": "3.8", "services": services})),
    )
    .expect("the directory takes files");
    path.display().to_string()
}

fn skep_stack(cluster: &Cluster, services: usize) -> f64 {
    let file = compose_file(cluster, services);
    let seconds = timed(|| cluster.ok(&["stack", "deploy", "--detach=false", "-c", &file, "bench"]));
    cluster.ok(&["stack", "rm", "bench"]);
    seconds
}

fn swarm_stack(cluster: &Cluster, services: usize) -> f64 {
    let file = compose_file(cluster, services);
    let seconds = timed(|| {
        cluster
            .engine
            .docker_lines(&["stack", "deploy", "--resolve-image=never", "-c", &file, "bench"]);
        wait_for_containers(&cluster.engine, "--filter health=healthy", services);
    });
    // Docker 28 refuses to remove the network while tasks still end.
    as_soon_as("the stack is removed", LIMIT, || {
        let removal = cluster.engine.docker(&["stack", "rm", "bench"]);
        removal.status.success().then_some(())
    });
    as_soon_as("the stack's network is gone", LIMIT, || {
        docker(cluster, "network ls -q --filter name=bench_")
            .is_empty()
            .then_some(())
    });
    seconds
}

fn compose_stack(cluster: &Cluster, services: usize) -> f64 {
    let compose = format!(
        "docker-compose --progress quiet -p bench -f '{}'",
        compose_file(cluster, services)
    );
    let seconds = timed(|| shell(cluster, &format!("{compose} up --wait")));
    shell(cluster, &format!("{compose} down"));
    seconds
}

/// Includes the removal of the containers, as `--rm` does.
fn skep_job(cluster: &Cluster, pods: usize) -> f64 {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "main", "image": SLEEPER, "command": ["/bin/true"]}]});
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "bench"},
        "spec": {"completions": pods, "parallelism": PARALLEL, "template": {"spec": pod}},
    });
    timed(|| {
        cluster.apply(&job.to_string());
        cluster.ok(&["wait", "--for=condition=Complete", "job/bench", "--timeout=3600s"]);
        cluster.ok(&["delete", "job", "bench"]);
        wait_until_empty(cluster);
    })
}

fn run_loop(cluster: &Cluster, pods: usize) -> f64 {
    let script = format!("seq {pods} | xargs -P {PARALLEL} -I@ docker run --rm {SLEEPER} /bin/true");
    timed(|| shell(cluster, &script))
}
