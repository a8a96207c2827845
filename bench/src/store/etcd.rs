//! Three members of etcd with TLS.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::Arc,
};

use rustls::ClientConfig;
use skep_tests::free_port;
use tempfile::TempDir;

use super::cluster::SERVERS;
use crate::certificates;

/// Three members; stopped when dropped.
pub(crate) struct Etcd {
    dir: TempDir,
    pub(crate) addresses: Vec<String>,
    peers: Vec<String>,
    members: Vec<Option<Child>>,
}

impl Etcd {
    pub(crate) fn start() -> Self {
        let dir = tempfile::Builder::new()
            .prefix("skep-etcd-")
            .tempdir()
            .expect("a directory");
        certificates::write(dir.path());
        let addresses = || {
            (0..SERVERS)
                .map(|_| format!("127.0.0.1:{}", free_port()))
                .collect()
        };
        let mut etcd = Self {
            dir,
            addresses: addresses(),
            peers: addresses(),
            members: (0..SERVERS).map(|_| None).collect(),
        };
        for member in 0..SERVERS {
            etcd.start_member(member);
        }
        etcd
    }

    pub(crate) fn start_member(&mut self, member: usize) {
        let name = |member: usize| format!("m{member}");
        let url = |address: &str| format!("https://{address}");
        let all: Vec<String> = (0..SERVERS)
            .map(|other| format!("{}={}", name(other), url(&self.peers[other])))
            .collect();
        let client = url(&self.addresses[member]);
        let peer = url(&self.peers[member]);
        let ca = self.file("ca.pem");
        let certificate = self.file("member.pem");
        let key = self.file("member.key");
        let log = fs::File::create(self.file(&format!("{}.log", name(member)))).expect("a log");
        let child = Command::new("etcd")
            .args(["--name", &name(member), "--initial-cluster", &all.join(",")])
            .args([
                "--listen-client-urls",
                &client,
                "--advertise-client-urls",
                &client,
            ])
            .args([
                "--listen-peer-urls",
                &peer,
                "--initial-advertise-peer-urls",
                &peer,
            ])
            .args([
                "--client-cert-auth",
                "--peer-client-cert-auth",
                "--logger",
                "zap",
                "--log-level",
                "error",
            ])
            .arg("--data-dir")
            .arg(self.file(&name(member)))
            .args(
                ["--trusted-ca-file", "--peer-trusted-ca-file"]
                    .iter()
                    .flat_map(|flag| [Path::new(flag), &ca]),
            )
            .args(
                ["--cert-file", "--peer-cert-file"]
                    .iter()
                    .flat_map(|flag| [Path::new(flag), &certificate]),
            )
            .args(
                ["--key-file", "--peer-key-file"]
                    .iter()
                    .flat_map(|flag| [Path::new(flag), &key]),
            )
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("etcd is installed: apt-get install etcd-server");
        self.members[member] = Some(child);
    }

    pub(crate) fn pid(&self, member: usize) -> u32 {
        self.members[member].as_ref().expect("it runs").id()
    }

    /// Kills a member.
    pub(crate) fn kill(&mut self, member: usize) {
        if let Some(mut child) = self.members[member].take() {
            child.kill().expect("the process runs");
            child.wait().expect("its end");
        }
    }

    pub(crate) fn client_config(&self) -> Arc<ClientConfig> {
        certificates::client_config(self.dir())
    }

    /// The directory with their data.
    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for member in 0..SERVERS {
            self.kill(member);
        }
    }
}
