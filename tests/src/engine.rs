//! Docker engines for tests: the machine's own, or private ones in network namespaces, which can be stopped and started.

use std::{
    fs,
    io::{self, Write},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    sync::atomic::{AtomicU32, Ordering},
    time::{Duration, Instant},
};

use nix::{sys::signal, unistd::Pid};
use serde_json::Value;
use tempfile::TempDir;

use crate::{as_soon_as, eventually, image, kubernetes::in_repository, log_file};

/// A Docker engine for tests. Dropping a private engine stops it and removes all of its data.
pub struct Engine {
    socket: PathBuf,
    own: Option<PrivateDaemon>,
}

struct PrivateDaemon {
    dir: TempDir,
    namespace: String,
    bridge: String,
    store: ImageStore,
    /// Further arguments of `dockerd`.
    args: Vec<String>,
    daemon: Option<Child>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ImageStore {
    Default,
    Containerd,
}

/// Timeout for the engine to remove everything of a node.
const GONE_WITHIN: Duration = Duration::from_secs(30);

/// Number of private engines so far: tests of one process run concurrently.
static ENGINES: AtomicU32 = AtomicU32::new(0);

impl Engine {
    /// The machine's engine.
    ///
    /// # Panics
    /// If it does not answer: `./dev test` starts one.
    pub fn shared() -> Self {
        let engine = Self {
            socket: PathBuf::from("/var/run/docker.sock"),
            own: None,
        };
        assert!(
            engine.answers(),
            "no Docker engine answers at /var/run/docker.sock: run ./dev setup"
        );
        image::make_all(&engine);
        engine
    }

    /// A private engine in a network namespace of its own, with bridge addresses `172.{net}.0.0/16`.
    pub fn own(name: &str, net: u8) -> Self {
        let engine = Self::empty(name, net);
        image::make_all(&engine);
        engine
    }

    /// As [`Engine::own`], without the test images.
    pub fn empty(name: &str, net: u8) -> Self {
        Self::with_store(name, net, ImageStore::Default)
    }

    /// An empty private Docker 28 with the containerd image store.
    pub fn with_containerd_store(name: &str, net: u8) -> Self {
        Self::with_store(name, net, ImageStore::Containerd)
    }

    /// As [`Engine::with_containerd_store`], with the tests' images.
    pub fn newest(name: &str, net: u8) -> Self {
        let engine = Self::with_containerd_store(name, net);
        image::make_all(&engine);
        engine
    }

    fn with_store(name: &str, net: u8, store: ImageStore) -> Self {
        let dir = tempfile::Builder::new()
            .prefix("skep-engine-")
            .tempdir()
            .expect("a directory for the engine");
        let number = ENGINES.fetch_add(1, Ordering::Relaxed);
        let namespace = format!("skep-{name}-{}-{number}", std::process::id());
        run(Command::new("ip").args(["netns", "add", &namespace]));
        run(Command::new("ip").args(["-n", &namespace, "link", "set", "lo", "up"]));
        let socket = dir.path().join("docker.sock");
        let own = PrivateDaemon {
            dir,
            namespace,
            bridge: format!("172.{net}.0.1/16"),
            store,
            args: Vec::new(),
            daemon: None,
        };
        let mut engine = Self {
            socket,
            own: Some(own),
        };
        engine.start();
        engine
    }

    /// The engine's address, for `--docker-host`.
    pub fn host(&self) -> String {
        format!("unix://{}", self.socket.display())
    }

    /// The network namespace of a private engine.
    pub fn namespace(&self) -> Option<&str> {
        self.own.as_ref().map(|own| own.namespace.as_str())
    }

    /// The data directory of a private engine.
    pub fn root(&self) -> Option<&Path> {
        self.own.as_ref().map(|own| own.dir.path())
    }

    /// A command in the engine's network namespace.
    pub fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        match &self.own {
            None => Command::new(program),
            Some(own) => {
                let mut command = Command::new("nsenter");
                command
                    .arg(format!("--net=/run/netns/{}", own.namespace))
                    .arg(program);
                command
            }
        }
    }

    /// Runs `docker` on this engine.
    pub fn docker(&self, args: &[&str]) -> Output {
        let mut command = Command::new("docker");
        command.arg("-H").arg(self.host()).args(args).stdin(Stdio::null());
        command.output().expect("docker is installed")
    }

    /// The output of `docker`, one item per line.
    ///
    /// # Panics
    /// If it fails.
    pub fn docker_lines(&self, args: &[&str]) -> Vec<String> {
        let output = self.docker(args);
        assert!(
            output.status.success(),
            "docker {args:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8_lossy(&output.stdout)
            .lines()
            .map(str::to_owned)
            .collect()
    }

    /// Removes the containers and networks of a node.
    pub fn remove_node(&self, node: &str) {
        remove_node(&self.host(), node);
    }

    /// True if it answers.
    pub fn answers(&self) -> bool {
        get(&self.socket, "/_ping").is_some()
    }

    /// The running containers of a node, as the engine's API lists them.
    pub(crate) fn running_containers(&self, node: &str) -> Vec<Value> {
        of_node(&self.socket, "/containers/json?", node).expect("the engine answers")
    }

    pub(crate) fn has_image(&self, name: &str) -> bool {
        get(&self.socket, &format!("/images/{name}/json")).is_some()
    }

    /// Starts a private engine.
    ///
    /// # Panics
    /// For the machine's engine, or if it does not answer within a minute.
    pub fn start(&mut self) {
        let own = self.own.as_mut().expect("only an engine of our own is started");
        let path = |name: &str| own.dir.path().join(name).display().to_string();
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net=/run/netns/{}", own.namespace))
            .args([
                "dockerd",
                "--data-root",
                &path("data"),
                "--exec-root",
                &path("exec"),
            ])
            .args([
                "-H",
                &format!("unix://{}", path("docker.sock")),
                "--pidfile",
                &path("pid"),
            ])
            .args(["--bip", &own.bridge])
            .args(&own.args)
            .stdin(Stdio::null())
            .stderr(log_file(path("log")));
        if own.store == ImageStore::Containerd {
            let programs = in_repository("target/engine-28/bin");
            command.env(
                "PATH",
                format!(
                    "{}:{}",
                    programs.display(),
                    std::env::var("PATH").unwrap_or_default()
                ),
            );
            command.args(["--feature", "containerd-snapshotter=true"]);
            command.args(["--containerd-namespace", &own.namespace]);
        }
        own.daemon = Some(command.spawn().expect("dockerd is installed"));
        as_soon_as("the engine answers", Duration::from_secs(60), || {
            self.answers().then_some(())
        });
    }

    /// Restarts a private engine with these further arguments of `dockerd`.
    pub fn restart_with(&mut self, args: &[&str]) {
        self.stop();
        self.own.as_mut().expect("it is private").args = args.iter().map(ToString::to_string).collect();
        self.start();
    }

    /// Stops a private engine and all of its containers.
    ///
    /// # Panics
    /// For the machine's engine.
    pub fn stop(&mut self) {
        let own = self.own.as_mut().expect("only an engine of our own is stopped");
        let Some(mut daemon) = own.daemon.take() else {
            return;
        };
        let pid = Pid::from_raw(i32::try_from(daemon.id()).expect("a pid"));
        signal::kill(pid, signal::Signal::SIGTERM).expect("the engine was running");
        daemon.wait().expect("the engine's end");
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        if self.own.is_none() {
            return;
        }
        self.stop();
        let Some(own) = &self.own else { return };
        for mount in mounts_below(own.dir.path()) {
            let _ = nix::mount::umount2(&mount, nix::mount::MntFlags::MNT_DETACH);
        }
        run(Command::new("ip").args(["netns", "delete", &own.namespace]));
    }
}

/// Removes the containers and networks of a node from the engine at this address.
pub(crate) fn remove_node(host: &str, node: &str) {
    let socket = Path::new(host.trim_start_matches("unix://"));
    let remove_all = |kind: &str, listing: &str| {
        let found = of_node(socket, listing, node).unwrap_or_default();
        for id in found.iter().filter_map(|one| one["Id"].as_str()) {
            request(socket, "DELETE", &format!("/{kind}/{id}?force=1&v=1"));
        }
        found.len()
    };
    // Requests of the ended agent may still be in progress and create a container that blocks its network's removal.
    let begin = Instant::now();
    eventually("the engine has nothing more of the node", 2 * GONE_WITHIN, || {
        let containers = remove_all("containers", "/containers/json?all=1&");
        let gone = containers + remove_all("networks", "/networks?") == 0;
        // A test that has failed already shows why; another failure here would hide that.
        (gone || begin.elapsed() > GONE_WITHIN).then_some(())
    });
}

/// The entries of a list that have the node's label. `listing` ends in `?` or `&`.
fn of_node(socket: &Path, listing: &str, node: &str) -> Option<Vec<Value>> {
    let filter = format!("%7B%22label%22:%5B%22skep.io/node={node}%22%5D%7D");
    serde_json::from_str(&get(socket, &format!("{listing}filters={filter}"))?).ok()
}

fn get(socket: &Path, path: &str) -> Option<String> {
    request(socket, "GET", path)
}

/// The body of a successful response of the engine. Starting `docker` takes far longer, and polls would do that each time.
fn request(socket: &Path, method: &str, path: &str) -> Option<String> {
    let mut stream = UnixStream::connect(socket).ok()?;
    // In HTTP/1.0, the body is not chunked and ends with the connection.
    write!(stream, "{method} {path} HTTP/1.0\r\n\r\n").ok()?;
    let response = io::read_to_string(stream).ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    head.split(' ').nth(1)?.starts_with('2').then(|| body.to_owned())
}

/// Mount points below a directory, deepest first.
fn mounts_below(dir: &Path) -> Vec<PathBuf> {
    let table = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    let mut found: Vec<PathBuf> = table
        .lines()
        .filter_map(|line| line.split(' ').nth(1))
        .map(PathBuf::from)
        .filter(|path| path.starts_with(dir))
        .collect();
    found.sort_by_key(|path| std::cmp::Reverse(path.components().count()));
    found
}

pub(crate) fn run(command: &mut Command) {
    let status = command.status().expect("iproute2 is installed");
    assert!(status.success(), "{command:?} failed");
}
