//! One server of skep, or kube-apiserver with one etcd. Both sync their logs.

use std::process::Command;

use skep_pki::Connector;
use skep_tests::{
    Background, ControlPlane, Loopback, free_port, kubernetes::in_repository, log_file, rest::Rest, words,
};
use tempfile::TempDir;

use crate::certificates;

pub(super) trait Servers {
    /// A new connection. To be called within a runtime.
    fn client(&self) -> Rest;

    fn pids(&self) -> Vec<u32>;

    /// Sends SIGKILL and starts them again. They need not answer yet.
    fn restart(&mut self);
}

impl Servers for ControlPlane {
    fn client(&self) -> Rest {
        Rest::new(&self.config(), &self.addresses[0])
    }

    fn pids(&self) -> Vec<u32> {
        vec![self.servers[0].pid()]
    }

    fn restart(&mut self) {
        self.servers[0].kill();
        self.start_server(0, &Loopback);
    }
}

pub(super) struct Kubernetes {
    processes: Vec<Background>,
    directory: TempDir,
    /// Of the API, and of etcd for clients and for peers.
    ports: [u16; 3],
}

impl Kubernetes {
    pub(super) fn start() -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        certificates::write(directory.path());
        let mut this = Self {
            processes: Vec::new(),
            directory,
            ports: [(); 3].map(|()| free_port()),
        };
        this.restart();
        this
    }

    fn spawn(&self, program: &str, flags: &str) -> Background {
        let log = || log_file(self.directory.path().join(format!("{program}.log")));
        let mut command = Command::new(in_repository("target/kubernetes/bin").join(program));
        command.args(words(flags)).current_dir(&self.directory);
        let child = command.stdout(log()).stderr(log()).spawn();
        Background(child.expect("it is installed: scripts/install kube-apiserver"))
    }
}

impl Servers for Kubernetes {
    fn client(&self) -> Rest {
        let connector = Connector::new(certificates::client_config(self.directory.path()));
        Rest::over(connector, &format!("127.0.0.1:{}", self.ports[0]))
    }

    fn pids(&self) -> Vec<u32> {
        self.processes.iter().map(|process| process.0.id()).collect()
    }

    fn restart(&mut self) {
        self.processes.clear();
        let [api, client, peer] = self.ports;
        let etcd = format!(
            "--data-dir etcd --listen-peer-urls http://127.0.0.1:{peer}
             --listen-client-urls http://127.0.0.1:{client} --advertise-client-urls http://127.0.0.1:{client}"
        );
        let apiserver = format!(
            "--etcd-servers http://127.0.0.1:{client} --bind-address 127.0.0.1 --secure-port {api}
             --advertise-address 192.0.2.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.96.0.0/16
             --tls-cert-file member.pem --tls-private-key-file member.key --client-ca-file ca.pem --authorization-mode RBAC
             --service-account-key-file member.pem --service-account-signing-key-file member.key --service-account-issuer bench"
        );
        self.processes = vec![
            self.spawn("etcd", &etcd),
            self.spawn("kube-apiserver", &apiserver),
        ];
    }
}
