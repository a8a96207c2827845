//! Benchmark: time to deploy and delete replicas with skep, Swarm, and the engine alone.

use std::{
    io::{self, BufRead, BufReader, Write},
    os::unix::net::UnixStream,
    process::{Command, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
    thread,
    time::{Duration, SystemTime},
};

use skep_tests::{Cluster, Engine, SLEEPER, as_soon_as, kubernetes::in_repository, manifest, words};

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
    let cluster = beside_swarm(Runtime::Runc);
    eprintln!("deploy: {replicas} replicas with the engine alone, Swarm and skep");
    let contenders = [engine_api, raw_engine, swarm, skep];
    let [api, raw, swarm, ours] = interleaved(rounds, &contenders, |run| run(&cluster, replicas));
    for (figure, what) in ["ready", "deleted"].into_iter().enumerate() {
        for (name, peer, aims) in [
            ("Swarm", swarm, [0.8, 0.4]),
            ("`docker run`", raw, [1.0, 1.0]),
            ("the engine's API", api, [1.1, 1.1]),
        ] {
            let row = format!("{replicas} replicas {what}, against {name}");
            report.add(Row::new(
                "deploy",
                row,
                [ours[figure], peer[figure]],
                "s",
                aims[figure],
            ));
        }
    }
    drop(cluster);
    with_crun(report, rounds, replicas);
}

/// The first figure of [`run`].
pub(crate) fn ready_beside_swarm(report: &mut Report, rounds: usize, replicas: usize) {
    let cluster = beside_swarm(Runtime::Runc);
    let times = interleaved(rounds, &[skep, swarm], |run| run(&cluster, replicas));
    let row = format!("{replicas} replicas ready, against Swarm");
    report.add(Row::new("deploy", row, times.map(|[ready, _]| ready), "s", 0.8));
}

fn with_crun(report: &mut Report, rounds: usize, replicas: usize) {
    let cluster = beside_swarm(Runtime::Crun);
    let times = interleaved(rounds, &[skep, swarm], |run| run(&cluster, replicas));
    let row = format!("{replicas} replicas ready with crun, against Swarm");
    report.add(Row::new("deploy", row, times.map(|[ready, _]| ready), "s", 0.6));
}

/// The runtime of skep's pods. Swarm uses the engine's default, which stays runc.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Runtime {
    Runc,
    Crun,
}

/// A cluster on a private engine that is a Swarm manager as well.
pub(crate) fn beside_swarm(runtime: Runtime) -> Cluster {
    let mut engine = Engine::own("bench", 31);
    if runtime == Runtime::Crun {
        let program = in_repository("target/crun/bin/crun");
        engine.restart_with(&[&format!("--add-runtime=crun={}", program.display())]);
    }
    let cluster = Cluster::start_on(engine);
    if runtime == Runtime::Crun {
        as_soon_as("crun passes its probe", Duration::from_secs(60), || {
            cluster.ok(&["status"]).contains(", crun, ").then_some(())
        });
    }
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
pub(crate) fn wait_for_containers(engine: &Engine, options: &str, count: usize) {
    let list = format!("ps -q {options}");
    as_soon_as(
        &format!("`docker {list}` lists {count} containers"),
        LIMIT,
        || {
            let is_reached = engine.docker_lines(&words(&list)).len() == count;
            if !is_reached {
                wait(POLL);
            }
            is_reached.then_some(())
        },
    );
}

pub(crate) fn wait_until_empty(cluster: &Cluster) {
    wait_for_containers(&cluster.engine, "--all", 0);
}

/// The least that the engine has to do: containers without a network, created and started by bare requests.
fn engine_api(cluster: &Cluster, replicas: usize) -> [f64; 2] {
    let host = cluster.engine.host();
    let send = |line: String, body: &str| {
        let mut stream = UnixStream::connect(host.trim_start_matches("unix://")).expect("the engine listens");
        let head = format!(
            "{line} HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {}",
            body.len()
        );
        stream
            .write_all(format!("{head}\r\n\r\n{body}").as_bytes())
            .expect("the engine reads");
        let answer = io::read_to_string(stream).expect("the engine answers");
        assert!(answer.starts_with("HTTP/1.0 20"), "{line}: {answer}");
    };
    let each = |work: &(dyn Fn(usize) + Sync)| {
        let next = AtomicUsize::new(0);
        let numbers = || std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let worker = || numbers().take_while(|number| *number < replicas).for_each(work);
        timed(|| thread::scope(|scope| (0..PARALLEL).for_each(|_| drop(scope.spawn(worker)))))
    };
    let config = serde_json::json!({ "Image": SLEEPER, "NetworkDisabled": true, "HostConfig": { "NetworkMode": "none" } });
    let deploy = each(&|number| {
        send(
            format!("POST /containers/create?name=bare-{number}"),
            &config.to_string(),
        );
        send(format!("POST /containers/bare-{number}/start"), "");
    });
    let delete = each(&|number| {
        send(format!("POST /containers/bare-{number}/stop"), "");
        send(format!("DELETE /containers/bare-{number}"), "");
    });
    [deploy, delete]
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
    let create =
        format!("service create --detach --no-resolve-image --name bench --replicas {replicas} {SLEEPER}");
    up_and_down(
        cluster,
        replicas,
        || drop(docker(cluster, &create)),
        || drop(docker(cluster, "service rm bench")),
    )
}

fn skep(cluster: &Cluster, replicas: usize) -> [f64; 2] {
    let deploy = || {
        cluster.apply(&manifest::sleepers("bench", replicas as u32));
        cluster.ok(&["rollout", "status", "deployment/bench", "--timeout=600s"]);
    };
    up_and_down(cluster, replicas, deploy, || {
        cluster.ok(&["delete", "deployment", "bench"]);
    })
}

/// The seconds until the engine has started all containers, and until it has removed them.
fn up_and_down(cluster: &Cluster, replicas: usize, deploy: impl FnOnce(), delete: impl FnOnce()) -> [f64; 2] {
    let up = timed_until(&cluster.engine, "start", replicas, deploy);
    let running = docker(cluster, "ps -q --filter status=running");
    assert_eq!(running.len(), replicas);
    let down = timed_until(&cluster.engine, "destroy", replicas, delete);
    wait_until_empty(cluster);
    [up, down]
}

/// The seconds until the work has returned and the engine has reported `count` such events. Polling instead would take a tenth of
/// two cores, which the contenders without an orchestrator do not pay.
pub(crate) fn timed_until(engine: &Engine, event: &str, count: usize, work: impl FnOnce()) -> f64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("a clock after 1970");
    let since = now.as_secs_f64();
    let until = (now + LIMIT).as_secs();
    let events = format!("events --since {since:.6} --until {until} -f type=container -f event={event}");
    let mut watch = Command::new("docker")
        .args(words(&events))
        .env("DOCKER_HOST", engine.host())
        .stdout(Stdio::piped())
        .spawn()
        .expect("docker is installed");
    let lines = BufReader::new(watch.stdout.take().expect("it is piped")).lines();
    let seconds = timed(|| {
        work();
        assert_eq!(lines.take(count).count(), count, "events `{event}`");
    });
    watch.kill().and_then(|()| watch.wait()).expect("our own child");
    seconds
}
