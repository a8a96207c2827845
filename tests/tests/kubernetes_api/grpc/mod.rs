//! The public gRPC API with stock clients: the programs of `examples/grpc`, the scripts of `tests/grpc`, and grpcurl.

mod examples;
mod limits;
mod streams;

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use skep_tests::{Background, ControlPlane, Lan, LanCluster, Outcome, eventually, log_file, words};

const SOON: Duration = Duration::from_secs(150);

/// The flags of `skep user add` for the two users.
const EDITOR: &str = "--role edit -n shop";
const ADMINISTRATOR: &str = "--role cluster-admin --all-namespaces";

/// Three machines with a server each, a fourth with the only agent, and the namespace `shop`.
fn start_site() -> LanCluster {
    let lan = Lan::new();
    let mut machines = Vec::from_iter((0..3).map(|index| lan.empty_machine(index)));
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.never_evict();
    for machine in &machines {
        cluster.add_server(machine, &[]);
    }
    cluster.wait_for_voters(3);
    let node = lan.machine(3);
    cluster.add_agent(&node, &node.engine.host(), &[]);
    machines.push(node);
    cluster.ok(&["create", "namespace", "shop"]);
    LanCluster {
        cluster,
        machines,
        lan,
    }
}

/// Adds a user who is named as the directory `login`, and exports the user's files there.
fn add_user(skep: impl Fn(&[&str]) -> String, login: &Path, flags: &str) {
    let name = login.file_name().expect("a name").to_string_lossy();
    let login = login.display();
    skep(&words(&format!(
        "user add {name} {flags} --file {login}.kubeconfig"
    )));
    skep(&words(&format!(
        "--config {login}.kubeconfig config export {login}"
    )));
}

/// Runs a command that has to succeed, and returns its output.
fn output_of(command: &mut Command) -> String {
    let Outcome { code, stdout, stderr } = command.output().expect("it is installed").into();
    assert_eq!(code, 0, "{command:?}: {stdout}{stderr}");
    stdout
}

/// A client in the background, whose output goes to a file.
struct Running {
    process: Background,
    log: PathBuf,
}

impl Running {
    fn start(command: &mut Command, log: PathBuf) -> Self {
        command
            .stdin(Stdio::null())
            .stdout(log_file(&log))
            .stderr(log_file(&log));
        let process = Background(command.spawn().expect("it is installed"));
        Self { process, log }
    }

    fn output(&self) -> String {
        fs::read_to_string(&self.log).expect("its log")
    }

    /// Waits for a line that begins with `start`, and returns it.
    fn line(&mut self, start: &str) -> String {
        eventually(&format!("{start} in {}", self.log.display()), SOON, || {
            let has_ended = self.process.0.try_wait().expect("it is ours").is_some();
            let output = self.output();
            let mut lines = output.split_inclusive('\n');
            let line = lines.find(|line| line.starts_with(start) && line.ends_with('\n'));
            assert!(line.is_some() || !has_ended, "it has ended without {start:?}");
            line.map(|line| line.trim_end().to_owned())
        })
    }

    fn exit_code(&mut self) -> Option<i32> {
        let ended = eventually(&format!("the end of {}", self.log.display()), SOON, || {
            self.process.0.try_wait().expect("it is ours")
        });
        ended.code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let output = fs::read_to_string(&self.log).unwrap_or_default();
        eprintln!("--- {}\n{output}", self.log.display());
    }
}
