//! Authorize, then spend: what a request costs the server, and how namespaces share it. Servers and clients are the test's own.

mod bodies;
mod client;
mod editors;
mod routes;
mod shares;
mod strangers;

use std::{fs, path::Path, process::Command, time::Duration};

use skep_pki::Token;
use skep_tests::{ControlPlane, Host, Loopback, eventually, words};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use self::client::Client;

const SOON: Duration = Duration::from_secs(60);

/// A server without nodes, with the namespaces `team` and `bank`.
struct Site {
    /// Dropped first, with the requests that it holds open.
    runtime: Runtime,
    plane: ControlPlane,
    join_token: Token,
    host: Machine,
}

/// This machine, without a dependence on its cores and its disk.
struct Machine {
    /// In memory: a server refuses uploads to a disk that is nine tenths full.
    scratch: TempDir,
}

impl Host for Machine {
    fn command(&self, program: &Path) -> Command {
        let mut command = Loopback.command(program);
        // glibc keeps freed memory in an arena for each thread.
        command.env("MALLOC_ARENA_MAX", "2");
        command.env("TMPDIR", self.scratch.path());
        command
    }

    fn address(&self) -> String {
        Loopback.address()
    }
}

impl Site {
    fn start() -> Self {
        skep_pki::install_crypto();
        let mut plane = ControlPlane::new();
        let scratch = tempfile::tempdir_in("/dev/shm").unwrap();
        let host = Machine { scratch };
        plane.add_server(&host, &[]);
        for namespace in ["team", "bank"] {
            plane.ok(&["create", "namespace", namespace]);
        }
        Self {
            join_token: plane.token("agent").parse().unwrap(),
            runtime: Runtime::new().unwrap(),
            plane,
            host,
        }
    }

    fn ok(&self, line: &str) -> String {
        self.plane.ok(&words(line))
    }

    fn client(&self, token: Option<String>) -> Client {
        let _context = self.runtime.enter();
        Client::new(&self.plane.addresses[0], self.join_token.ca(), token)
    }

    /// A new ServiceAccount. The role holds in its namespace, except for `cluster-admin`.
    fn account(&self, namespace: &str, name: &str, role: Option<&str>) -> Client {
        self.ok(&format!("create serviceaccount {name} -n {namespace}"));
        if let Some(role) = role {
            let scope = if role == "cluster-admin" { "cluster" } else { "" };
            self.ok(&format!(
                "create {scope}rolebinding {name} --clusterrole {role} --serviceaccount {namespace}:{name} -n {namespace}"
            ));
            let question = format!(
                "auth can-i create configmaps -n {namespace} --as system:serviceaccount:{namespace}:{name}"
            );
            eventually("the role is aggregated", SOON, || {
                (self.plane.skep(&words(&question)).code == 0).then_some(())
            });
        }
        let token = self.ok(&format!("create token {name} -n {namespace}"));
        self.client(Some(token.trim().to_owned()))
    }

    fn assert_serves(&mut self) {
        assert!(self.plane.servers[0].is_running());
        self.ok("create configmap afterwards -n bank");
    }
}

/// From now on, the process ends if it takes this much more memory.
fn cap_memory(pid: u32, spare_mib: u64) {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find(|line| line.starts_with("VmData:")).unwrap();
    let used_kib: u64 = words(line)[1].parse().unwrap();
    let limit = format!("--data={}", (used_kib << 10) + (spare_mib << 20));
    let capped = Command::new("prlimit")
        .args(["--pid", &pid.to_string(), &limit])
        .status();
    assert!(capped.unwrap().success());
}
