//! Benchmark: time to ready pods, and memory, of one machine with skep, Kubernetes and Nomad. One runs at a time.

use std::{
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
};

use skep_tests::{Cluster, Engine, SLEEPER, kubernetes::in_repository, manifest};

use crate::{
    deploy::wait_for_containers,
    footprint::Footprint,
    report::{Report, Row},
    rounds::{median, timed},
};

/// Takes the numbers of rounds and of pods.
type Contender = fn(usize, usize) -> Figures;

struct Figures {
    seconds: f64,
    idle: Footprint,
    loaded: Footprint,
}

pub(crate) fn run(report: &mut Report, rounds: usize, pods: usize) {
    eprintln!("peers: {pods} pods with skep");
    let ours = skep(rounds, pods);
    let peers: [(_, Contender); 2] = [("Kubernetes", kubernetes), ("Nomad", nomad)];
    for (name, measure) in peers {
        eprintln!("peers: with {name}");
        let peer = measure(rounds, pods);
        let mut add = |what: &str, figure: fn(&Figures) -> f64, unit, aim| {
            let row = format!("{what}, against {name}");
            report.add(Row::new("peers", row, [figure(&ours), figure(&peer)], unit, aim));
        };
        add(&format!("{pods} pods ready"), |all| all.seconds, "s", 1.0);
        add("idle memory", |all| all.idle.own, "MiB", 1.0);
        add("the same with the engine", |all| all.idle.total(), "MiB", 1.0);
        add(
            &format!("memory with {pods} pods"),
            |all| all.loaded.own,
            "MiB",
            0.1,
        );
        add("the same with the engine", |all| all.loaded.total(), "MiB", 0.2);
    }
}

/// The median time of `deploy`, and the memory before it and with the last round's pods.
fn measure(engine: &Engine, rounds: usize, deploy: impl Fn(), delete: impl Fn()) -> Figures {
    let idle = Footprint::memory(engine);
    let mut loaded = Footprint::default();
    let mut seconds = Vec::new();
    for left in (0..rounds).rev() {
        seconds.push(timed(&deploy));
        if left == 0 {
            loaded = Footprint::memory(engine);
        }
        delete();
    }
    Figures {
        seconds: median(&mut seconds),
        idle,
        loaded,
    }
}

fn skep(rounds: usize, pods: usize) -> Figures {
    let cluster = Cluster::start_on(Engine::own("peers", 31));
    let deploy = || {
        cluster.apply(&manifest::sleepers("bench", pods as u32));
        cluster.ok(&["rollout", "status", "deployment/bench", "--timeout=600s"]);
    };
    let delete = || {
        cluster.ok(&["delete", "deployment", "bench"]);
        wait_for_containers(&cluster.engine, "--all", 0);
    };
    measure(&cluster.engine, rounds, deploy, delete)
}

fn kubernetes(rounds: usize, pods: usize) -> Figures {
    let mut engine = Engine::own("peers", 31);
    let work = tempfile::tempdir().expect("a directory");
    let file = |name: &str| work.path().join(name).display().to_string();
    engine.docker_lines(&["save", "--output", &file("image.tar"), SLEEPER]);
    // The kubelet has a containerd of its own.
    engine.stop();
    fs::write(file("pods.yaml"), manifest::sleepers("bench", pods as u32))
        .expect("the directory takes files");
    let _peer = Peer::start(&engine, "kubernetes", work.path());
    let kubectl = |line: &str| run_client(engine.command("kubectl").env("KUBECONFIG", file("config")), line);
    let deploy = || {
        kubectl(&format!("apply -f {}", file("pods.yaml")));
        kubectl("rollout status deployment/bench --timeout=600s");
    };
    measure(&engine, rounds, deploy, || {
        kubectl("delete deployment bench --cascade=foreground");
    })
}

/// Nomad is timed until its containers run: its deployment then watches them for ten seconds.
fn nomad(rounds: usize, pods: usize) -> Figures {
    let engine = Engine::own("peers", 31);
    let work = tempfile::tempdir().expect("a directory");
    let job = work.path().join("job.hcl");
    let text = format!(
        "job \"bench\" {{
           group \"bench\" {{
             count = {pods}
             task \"main\" {{
               driver = \"docker\"
               config {{ image = \"{SLEEPER}\" }}
               resources {{
                 cpu = 10
                 memory = 16
               }}
             }}
           }}
         }}"
    );
    fs::write(&job, text).expect("the directory takes files");
    let _peer = Peer::start(&engine, "nomad", work.path());
    let nomad = |line: &str| run_client(&mut engine.command(in_repository("target/nomad/bin/nomad")), line);
    let deploy = || {
        nomad(&format!("job run -detach {}", job.display()));
        wait_for_containers(&engine, "--filter status=running", pods);
    };
    let delete = || {
        nomad("job stop -purge -detach bench");
        wait_for_containers(&engine, "--all", 0);
    };
    measure(&engine, rounds, deploy, delete)
}

fn run_client(command: &mut Command, line: &str) {
    let output = command.args(line.split(' ')).output().expect("the client starts");
    assert!(output.status.success(), "{line}: {output:?}");
}

/// A script of `bench/peers`, which ends with its standard input.
struct Peer(Child);

impl Peer {
    fn start(engine: &Engine, name: &str, work: &Path) -> Self {
        let mut command = engine.command(in_repository("bench/peers").join(name));
        command
            .arg(in_repository("target").join(name))
            .arg(work)
            .arg(SLEEPER);
        command
            .env("DOCKER_HOST", engine.host())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut peer = Self(command.spawn().expect("the script starts"));
        let first_line = BufReader::new(peer.0.stdout.as_mut().expect("a pipe"))
            .lines()
            .next();
        assert_eq!(
            first_line.and_then(Result::ok).as_deref(),
            Some("ready"),
            "{name} has not started"
        );
        peer
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        // Waiting closes the standard input first.
        drop(self.0.wait());
    }
}
