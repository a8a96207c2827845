//! Runs several servers and agents as processes, which tests can start, kill and disconnect.

mod commands;
mod daemon;
mod members;

use std::{
    ffi::OsString,
    fs,
    net::TcpListener,
    os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixListener},
    },
    path::{Path, PathBuf},
    process::Command,
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use serde_json::Value;
use tempfile::TempDir;

pub use self::{
    commands::{Commands, WriteResults},
    daemon::{Daemon, Host, Loopback},
};
use crate::{
    Lan, Outcome,
    cluster::{end_proxies, reset, unmount_below},
    engine::remove_node,
    eventually,
    observer::Observer,
    pod_cidr, skep_binary,
};

/// Timeout for all waits: long enough for a slow machine.
const SOON: Duration = Duration::from_secs(60);

/// Several servers and agents. Dropping it stops the processes.
pub struct ControlPlane {
    dir: TempDir,
    skep: PathBuf,
    /// The program of servers and agents.
    program: PathBuf,
    /// A prefix for client commands, such as `nsenter` into the network of the servers.
    client: Vec<String>,
    /// The network namespace that the prefix enters.
    network: Option<String>,
    pod_cidr: String,
    eviction_seconds: &'static str,
    tag: String,
    /// The servers, in the order in which they were added.
    pub servers: Vec<Daemon>,
    /// Their addresses, `host:port`.
    pub addresses: Vec<String>,
    /// The agents, in the order in which they were added.
    pub agents: Vec<Daemon>,
    /// The engine of each agent.
    engines: Vec<String>,
}

static NUMBER: AtomicU32 = AtomicU32::new(0);

impl ControlPlane {
    /// Without servers and agents.
    pub fn new() -> Self {
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let process = std::process::id();
        let dir = tempfile::Builder::new()
            .prefix("skep-ha-")
            .tempdir()
            .expect("a directory");
        Self {
            dir,
            skep: skep_binary(),
            program: skep_binary(),
            client: Vec::new(),
            network: None,
            pod_cidr: pod_cidr::reserve(),
            eviction_seconds: "2",
            tag: format!("h{number}-{process}"),
            servers: Vec::new(),
            addresses: Vec::new(),
            agents: Vec::new(),
            engines: Vec::new(),
        }
    }

    /// Without servers and agents, with clients in this network.
    pub fn in_lan(lan: &Lan) -> Self {
        let mut cluster = Self::new();
        cluster.client = lan.enter();
        cluster.network = Some(lan.namespace());
        cluster
    }

    /// Sets the program of servers and agents for later starts; `None` for the one under test.
    pub fn set_program(&mut self, program: Option<&Path>) {
        self.program = program.unwrap_or(&self.skep).to_owned();
    }

    /// The address range of pods, which a joining server has to state.
    pub fn pod_cidr(&self) -> &str {
        &self.pod_cidr
    }

    /// Sets the address range of pods for servers started later.
    pub fn set_pod_cidr(&mut self, block: &str) {
        block.clone_into(&mut self.pod_cidr);
    }

    /// This many servers on this machine, all of them voters.
    pub fn on_loopback(servers: usize) -> Self {
        let mut cluster = Self::new();
        for _ in 0..servers {
            cluster.add_server(&Loopback, &[]);
        }
        cluster.wait_for_voters(servers);
        cluster
    }

    /// Servers that are added from now on leave pods on a silent node, however slowly a busy machine restarts its agent.
    pub fn never_evict(&mut self) {
        self.eviction_seconds = "never";
    }

    /// Starts another server and waits until it is a member; the first one creates the cluster.
    pub fn add_server(&mut self, host: &dyn Host, flags: &[&str]) -> usize {
        let address = format!("{}:{}", host.address(), free_port());
        let index = self.servers.len();
        let name = format!("s{index}");
        let mut args = vec!["server".to_owned(), "--name".to_owned(), name.clone()];
        args.extend(["--advertise", &address, "--listen", &address].map(str::to_owned));
        args.extend(
            [
                "--pod-cidr",
                &self.pod_cidr,
                "--eviction-seconds",
                self.eviction_seconds,
            ]
            .map(str::to_owned),
        );
        args.extend(flags.iter().map(|flag| (*flag).to_owned()));
        let begin = if index == 0 {
            vec!["--init".to_owned()]
        } else {
            let token = self.token("server");
            vec![
                "--join".to_owned(),
                self.addresses.join(","),
                "--token".to_owned(),
                token,
            ]
        };
        self.servers
            .push(Daemon::new(name.clone(), self.path(&name), args));
        self.addresses.push(address);
        let config = self.config();
        self.servers[index].start(host, &self.program, &begin, &config);
        // A benchmark times this wait and `wait_for_voters`.
        self.wait_for_members("the server is one of the cluster", |members| {
            members.iter().any(|member| member.name == name).then_some(())
        });
        index
    }

    /// Starts another agent with an engine, and waits until its node is ready.
    pub fn add_agent(&mut self, host: &dyn Host, engine: &str, flags: &[&str]) -> usize {
        let index = self.agents.len();
        let name = self.agent_name(index);
        let mut args = ["agent", "--node-name", &name, "--docker-host", engine]
            .map(str::to_owned)
            .to_vec();
        args.extend(["--join".to_owned(), self.addresses.join(",")]);
        args.extend(flags.iter().map(|flag| (*flag).to_owned()));
        let token = self.token("agent");
        self.engines.push(engine.to_owned());
        self.agents
            .push(Daemon::new(name.clone(), self.path(&name), args));
        let config = self.config();
        self.agents[index].start(host, &self.program, &["--token".to_owned(), token], &config);
        self.wait_for_node(index, "True");
        index
    }

    /// Starts `skep up` with a line of `skep invite`, and lists it among the agents. Only the first writes the client's config.
    pub fn add_up(&mut self, host: &dyn Host, engine: &str, line: &str) -> usize {
        let index = self.agents.len();
        let name = self.agent_name(index);
        let own_config = self.path(&format!("{name}.config")).display().to_string();
        let mut args = Vec::from_iter(line.split_whitespace().skip(1));
        args.extend(["--node-name", &name, "--docker-host", engine]);
        args.extend(["--config", &own_config].into_iter().filter(|_| index > 0));
        let args = args.into_iter().map(str::to_owned).collect();
        self.engines.push(engine.to_owned());
        self.agents
            .push(Daemon::new(name.clone(), self.path(&name), args));
        self.start_agent(index, host);
        index
    }

    /// Restarts a server with the command line that it would have as a service.
    pub fn start_server(&mut self, index: usize, host: &dyn Host) {
        let config = self.config();
        self.servers[index].start(host, &self.program, &[], &config);
    }

    /// Starts a server with additional flags.
    pub fn start_server_with(&mut self, index: usize, host: &dyn Host, flags: &[&str]) {
        let config = self.config();
        let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).collect();
        self.servers[index].start(host, &self.program, &flags, &config);
    }

    /// Gives a stopped server another address of its host for its next start.
    pub fn relocate_server(&mut self, index: usize, host: &dyn Host) {
        let old = &self.addresses[index];
        let new = format!("{}:{}", host.address(), free_port());
        for arg in &mut self.servers[index].args {
            if arg == old {
                arg.clone_from(&new);
            }
        }
        self.addresses[index] = new;
    }

    /// Restarts an agent with the command line that it would have as a service.
    pub fn start_agent(&mut self, index: usize, host: &dyn Host) {
        let config = self.config();
        self.agents[index].start(host, &self.program, &[], &config);
    }

    /// Creates a join token.
    pub fn token(&self, role: &str) -> String {
        if self.servers.is_empty() {
            return String::new();
        }
        self.ok(&["token", "create", "--role", role, "--uses", "0"])
            .trim()
            .to_owned()
    }

    /// The administrator's config.
    pub fn config(&self) -> PathBuf {
        self.path("config")
    }

    /// The data directory of the next added agent.
    pub fn data_dir_of_next_agent(&self) -> PathBuf {
        self.path(&self.agent_name(self.agents.len())).join("data")
    }

    /// The node name of the agent with this index, also before it is added.
    pub fn agent_name(&self, index: usize) -> String {
        format!("{}-n{index}", self.tag)
    }

    /// A path in the cluster's directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Client commands for this cluster, for use in another thread.
    pub fn commands(&self) -> Commands {
        let mut words: Vec<OsString> = self.client.iter().map(OsString::from).collect();
        words.push(self.skep.clone().into());
        Commands {
            words,
            config: self.config(),
        }
    }

    /// A `skep` client command for this cluster.
    pub fn command(&self, args: &[&str]) -> Command {
        self.commands().command(args)
    }

    /// Runs a client command.
    pub fn skep(&self, args: &[&str]) -> Outcome {
        Outcome::from(self.command(args).output().expect("skep is built"))
    }

    /// Runs a client command and returns its output.
    ///
    /// # Panics
    /// If it fails.
    pub fn ok(&self, args: &[&str]) -> String {
        let outcome = self.skep(args);
        assert_eq!(
            outcome.code, 0,
            "skep {args:?}: {}{}",
            outcome.stdout, outcome.stderr
        );
        outcome.stdout
    }

    /// Applies a manifest, with retries while no server can accept it.
    pub fn apply(&self, manifest: &str) {
        let file = self.path("manifest.yaml");
        fs::write(&file, manifest).expect("the directory takes files");
        let file = file.display().to_string();
        eventually("the manifest is applied", SOON, || {
            (self.skep(&["apply", "-f", &file]).code == 0).then_some(())
        });
    }

    /// An object, or `null` if it does not exist.
    pub fn object(&self, resource: &str) -> Value {
        self.observer().object(resource)
    }

    /// Passes [`Self::object`] to `check`, now and after each change, until that returns a value.
    ///
    /// # Panics
    /// If it does not within `limit`; `what` names the condition.
    pub fn watch<T>(
        &self,
        resource: &str,
        what: &str,
        limit: Duration,
        check: impl FnMut(Value) -> Option<T>,
    ) -> T {
        self.observer().watch(resource, what, limit, check)
    }

    fn observer(&self) -> Observer {
        Observer {
            config: self.config(),
            network: self.network.clone(),
        }
    }

    /// The selected pods, except for those that are being deleted.
    pub fn pods(&self, selector: &str) -> Vec<Value> {
        self.observer().pods(selector)
    }

    /// As [`Self::watch`], for [`Self::pods`].
    pub fn watch_pods<T>(
        &self,
        selector: &str,
        what: &str,
        limit: Duration,
        check: impl FnMut(Vec<Value>) -> Option<T>,
    ) -> T {
        self.observer().watch_pods(selector, what, limit, check)
    }

    /// The container ids in the statuses of the selected pods, sorted.
    pub fn containers_of(&self, selector: &str) -> Vec<String> {
        let pods = self.pods(selector);
        let statuses = pods
            .iter()
            .filter_map(|pod| pod["status"]["containerStatuses"].as_array());
        let ids = statuses
            .flatten()
            .filter_map(|status| status["containerID"].as_str());
        let mut ids: Vec<_> = ids.map(str::to_owned).collect();
        ids.sort();
        ids
    }

    /// The logs of all processes, for a failing test.
    pub fn logs(&self) -> String {
        let daemons = self.servers.iter().chain(&self.agents);
        daemons
            .map(|daemon| format!("--- {}\n{}", daemon.name, daemon.log()))
            .collect()
    }
}

impl Default for ControlPlane {
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for ControlPlane {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.logs());
        }
        for daemon in self.servers.iter_mut().chain(&mut self.agents) {
            daemon.resume();
            daemon.kill();
        }
        end_proxies(self.dir.path());
        for (agent, engine) in self.agents.iter().zip(&self.engines) {
            // A witness has no engine.
            if !engine.is_empty() {
                remove_node(engine, &agent.name);
            }
            reset(&agent.data_dir());
        }
        unmount_below(self.dir.path());
        crate::cluster::assert_no_defect(&self.logs());
    }
}

/// A TCP port for this test alone, also while its server restarts: the kernel gives none of these to others, and the tests respect
/// each other's abstract socket, which lasts as long as its process.
pub fn free_port() -> u16 {
    let reserve = |port: &u16| {
        let name = SocketAddr::from_abstract_name(format!("skep-test-port-{port}")).expect("it is short");
        let lock = UnixListener::bind_addr(&name).map(std::mem::forget);
        lock.is_ok() && TcpListener::bind(("0.0.0.0", *port)).is_ok()
    };
    let skipped = std::process::id() as usize % 4000;
    (21_000..29_000).skip(skipped).find(reserve).expect("a free port")
}
