//! Network namespaces for tests: one for the test itself, and one for each pod or further node. They go with their processes.

use std::{
    future::Future,
    io::{BufRead, BufReader, Read},
    path::Path,
    process::{Child, Command, Stdio},
};

use nix::sched::{CloneFlags, unshare};
use skep_net_kernel::{Interface, Namespace, NodeNetwork, gate};
use skep_net_plan::Cidr;

/// Runs a test in a network namespace of its own.
pub(crate) fn isolated<T>(test: impl Future<Output = T>) -> T {
    unshare(CloneFlags::CLONE_NEWNET).unwrap();
    run("ip link set lo up");
    block_on(test)
}

/// Runs in the caller's network namespace, as do all threads that this starts.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(future)
}

/// A command of the shell in the caller's namespace: what it prints.
pub(crate) fn run(command: &str) -> String {
    let output = Command::new("sh").args(["-c", command]).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command}: {errors}");
    String::from_utf8(output.stdout).unwrap()
}

/// A block of addresses.
pub(crate) fn block(address: [u8; 4], prefix: u8) -> Cidr {
    let address = address.into();
    Cidr { address, prefix }
}

/// Node number N: its pods have 10.64.N.0/24.
pub(crate) fn node(number: u8, address: [u8; 4]) -> NodeNetwork {
    NodeNetwork {
        owner: format!("test/node-{number}"),
        cluster: block([10, 64, 0, 0], 16),
        pods: block([10, 64, number, 0], 24),
        additional: Vec::new(),
        services: block([10, 96, 0, 0], 12),
        address: address.into(),
        vxlan: true,
        mtu_max: None,
        resolver: None,
        ipv6: None,
        primary: Default::default(),
    }
}

/// A process in a network namespace of its own, as the engine starts it.
pub(crate) struct Container {
    child: Child,
}

impl Container {
    /// Starts a command of the shell behind the gate.
    pub(crate) fn start(command: &str) -> Self {
        Self::start_from(&std::env::temp_dir().join("skep-dataplane-tests"), command)
    }

    /// The same, with the gate in this directory.
    pub(crate) fn start_from(directory: &Path, command: &str) -> Self {
        let gate = gate::install(directory).unwrap();
        // The empty line signals that the namespace exists.
        let script = r#"echo; exec "$0" "" sh -c "$1""#;
        let mut child = Command::new("unshare")
            .args(["--net", "sh", "-c", script])
            .arg(gate)
            .arg(command)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut byte = [0];
        child.stdout.as_mut().unwrap().read_exact(&mut byte).unwrap();
        Self { child }
    }

    pub(crate) fn idle() -> Self {
        Self::start("exec sleep 600")
    }

    pub(crate) fn interface(&self, name: &str, address: [u8; 4]) -> Interface {
        Interface {
            name: name.to_owned(),
            pid: self.child.id(),
            address: address.into(),
            ipv6: true,
            beside_engine: false,
            resolver: Some([10, 96, 0, 10].into()),
        }
    }

    /// The process in the namespace.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Runs a function in its network namespace.
    pub(crate) fn inside<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        Namespace::of_process(self.child.id()).unwrap().run(work).unwrap()
    }

    /// The output of the command until it ends.
    pub(crate) fn output(&mut self) -> String {
        let lines = BufReader::new(self.child.stdout.take().unwrap()).lines();
        lines
            .map(|line| line.unwrap().trim_end().to_owned() + "\n")
            .collect()
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
