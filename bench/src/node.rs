//! Benchmarks of what pods cost a whole node: beside Swarm, with many pods, and after many have come and gone.

use std::time::Duration;

use skep_tests::{Cluster, Engine, SLEEPER, eventually, manifest, words};

use crate::{
    deploy::{LIMIT, timed_until, wait_for_containers},
    footprint::Footprint,
    report::{Report, Row},
    rounds::wait,
};

/// The pods of a usual node.
const PODS: usize = 50;
const NAMESPACES: usize = 10;
const LOGGER: &str = "trap exit TERM; while :; do echo another line of the log; sleep 1; done";

/// Long enough for each periodic task of an agent.
const IDLE: Duration = Duration::from_secs(60);

/// A server keeps its recent changes for watches, for at most this long.
const HISTORY_AGE: Duration = Duration::from_secs(150);

/// Each contender has a fresh engine, since dockerd gives memory back slowly.
pub(crate) fn beside_swarm(report: &mut Report) {
    let cluster = Cluster::start_on(Engine::own("node", 31));
    let our_idle = Footprint::memory(&cluster.engine).total();
    let ours = skep_memory(cluster, &manifest::sleepers("bench", PODS as u32));
    let engine = swarm();
    let idle = [our_idle, Footprint::memory(&engine).total()];
    let replicas = [ours, swarm_memory(engine, 1, &[])];

    let container = format!("{{name: main, image: '{SLEEPER}', command: [sh, -c, '{LOGGER}']}}");
    let workloads = (0..PODS).map(|number| workload(number, number % NAMESPACES, &container));
    let documents = String::from_iter((0..NAMESPACES).map(namespace).chain(workloads));
    let ours = skep_memory(Cluster::start_on(Engine::own("node", 31)), &documents);
    let logging = [ours, swarm_memory(swarm(), PODS, &["sh", "-c", LOGGER])];

    let mut add = |what: &str, figures, aim| {
        report.add(Row::new(
            "node",
            format!("{what}, against Swarm"),
            figures,
            "MiB",
            aim,
        ));
    };
    add("idle", idle, 1.05);
    add(&format!("{PODS} replicas"), replicas, 0.5);
    add(
        &format!("{PODS} workloads in {NAMESPACES} namespaces that each log a line a second"),
        logging,
        0.7,
    );
}

/// Scales one Deployment to a tenth of the pods, and then to all.
pub(crate) fn density(report: &mut Report, pods: usize) {
    let few = pods.div_ceil(10);
    let further = pods - few;
    let cluster = Cluster::start_on_with(Engine::own("node", 31), &["--max-pods", &pods.to_string()]);
    let scale = |replicas: usize, added: usize| {
        let seconds = timed_until(&cluster.engine, "start", added, || {
            cluster.apply(&manifest::sleepers("bench", replicas as u32));
            cluster.ok(&words("rollout status deployment/bench --timeout=600s"));
        });
        let memory = Footprint::memory(&cluster.engine);
        eprintln!("density: {replicas} pods after {seconds:.1} s, MiB: {memory:.0?}");
        (1000.0 * seconds / added as f64, memory.total())
    };
    let (millis_few, memory_few) = scale(few, few);
    let (millis, memory) = scale(pods, further);
    let load = Footprint::load(&cluster.engine, IDLE);
    eprintln!("density: idle, percent of a core: {load:.1?}");
    let mut add = |row, figures, unit, aim| report.add(Row::new("density", row, figures, unit, aim));
    let row = format!("memory for each pod from {few} to {pods}, engine included");
    add(row, [(memory - memory_few) / further as f64, 1.0], "MiB", 1.0);
    let row = format!("time to ready for each of these, against the first {few}");
    add(row, [millis, millis_few], "ms", 1.2);
    let row = format!("skep's processor time with {pods} idle pods");
    add(row, [load.own, 2.0], "%", 1.0);
    cluster.ok(&words("delete deployment bench"));
    wait_for_containers(&cluster.engine, "--all", 0);
}

/// Compares the heap after a tenth of the namespaces, when all caches and tables exist, with that after all.
pub(crate) fn churn(report: &mut Report, count: usize) {
    let cluster = Cluster::start_on(Engine::own("node", 31));
    let few = count.div_ceil(10);
    let [early, late] = [0..few, few..count].map(|numbers| {
        for batch in Vec::from_iter(numbers).chunks(NAMESPACES) {
            create_and_delete(&cluster, batch);
            if batch[0] % 100 == 0 {
                eprintln!("churn: {} of {count} namespaces", batch[0]);
            }
        }
        wait(HISTORY_AGE);
        Footprint::anonymous(&cluster.engine).own
    });
    let row = format!("anonymous memory after {count} namespaces, above the {early:.0} MiB after {few}");
    report.add_limited("churn", &row, [late - early, 15.0], "MiB");
}

/// Creates namespaces with a running workload each, and deletes them.
fn create_and_delete(cluster: &Cluster, numbers: &[usize]) {
    let container = format!("{{name: main, image: '{SLEEPER}'}}");
    let documents = numbers
        .iter()
        .map(|number| namespace(*number) + &workload(*number, *number, &container));
    cluster.apply(&String::from_iter(documents));
    wait_for_containers(&cluster.engine, "--filter status=running", numbers.len());
    cluster.ok(&words("delete namespace --selector bench"));
    eventually("the namespaces are gone", LIMIT, || {
        cluster
            .ok(&words("get namespace --selector bench -o name"))
            .is_empty()
            .then_some(())
    });
}

fn namespace(number: usize) -> String {
    format!(
        "{{apiVersion: v1, kind: Namespace, metadata: {{name: n{number}, labels: {{bench: node}}}}}}\n---\n"
    )
}

fn workload(number: usize, namespace: usize, container: &str) -> String {
    let deployment = manifest::deployment(&format!("w{number}"), 1, container, "");
    deployment.replacen(
        "metadata: {",
        &format!("metadata: {{namespace: n{namespace}, "),
        1,
    ) + "---\n"
}

fn skep_memory(cluster: Cluster, documents: &str) -> f64 {
    cluster.apply(documents);
    let memory = memory_with_pods("skep", &cluster.engine);
    drop(cluster);
    memory
}

fn swarm() -> Engine {
    let engine = Engine::own("node", 31);
    engine.docker_lines(&words("swarm init --advertise-addr 127.0.0.1"));
    engine
}

/// The services share [`PODS`] replicas.
fn swarm_memory(engine: Engine, services: usize, command: &[&str]) -> f64 {
    let create = format!(
        "service create --detach --no-resolve-image --replicas {} {SLEEPER}",
        PODS / services
    );
    for _ in 0..services {
        engine.docker_lines(&[&words(&create), command].concat());
    }
    let memory = memory_with_pods("Swarm", &engine);
    drop(engine);
    memory
}

fn memory_with_pods(name: &str, engine: &Engine) -> f64 {
    wait_for_containers(engine, "--filter status=running", PODS);
    let memory = Footprint::memory(engine);
    eprintln!("node: {name}, MiB: {memory:.0?}");
    memory.total()
}
