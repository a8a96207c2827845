//! A machine with a server, an agent and two idle pods, in whose network namespaces benchmarks open their sockets.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    time::Duration,
};

use serde_json::{Value, json};
use skep_api::convert;
use skep_net_kernel::Namespace;
use skep_proto::UpdateRequest;
use skep_tests::{ControlPlane, Lan, Machine, SLEEPER, as_soon_as, manifest};
use tokio::runtime::Runtime;

use crate::{objects, scale, store};

pub(super) const SOON: Duration = Duration::from_secs(120);
pub(super) const RESOLVER: Ipv4Addr = Ipv4Addr::new(10, 96, 0, 10);
/// Endpoints of each numbered Service.
pub(super) const ENDPOINTS: usize = 5;

/// The machine is declared after the cluster, so that its engine ends after the agent.
pub(super) struct Site {
    api: scale::Cluster,
    runtime: Runtime,
    pub(super) cluster: ControlPlane,
    pub(super) machine: Machine,
    _lan: Lan,
}

/// The path from a client to a listener.
pub(super) struct Path {
    /// A process in the client's network namespace.
    pub(super) client: u32,
    pub(super) address: SocketAddr,
    pub(super) listener: TcpListener,
}

impl Site {
    /// Without pods.
    pub(super) fn start() -> Self {
        let lan = Lan::new();
        let machine = lan.machine(0);
        let mut cluster = ControlPlane::in_lan(&lan);
        cluster.set_pod_cidr("10.128.0.0/12");
        cluster.add_server(&machine, &[]);
        cluster.add_agent(&machine, &machine.engine.host(), &[]);
        let runtime = inside(cluster.servers[0].pid(), store::runtime);
        let api = runtime.block_on(async {
            scale::client(&cluster.addresses[0], &store::admin(&cluster).client_config())
        });
        Self {
            api,
            runtime,
            cluster,
            machine,
            _lan: lan,
        }
    }

    /// The resident memory of the agent and its netd.
    pub(super) fn memory_mib(&self) -> f64 {
        let agent = &self.cluster.agents[0];
        crate::process::agent_mib(agent.pid(), &agent.data_dir())
    }

    /// The process that answers DNS queries; it runs once there is a pod.
    pub(super) fn netd(&self) -> u32 {
        let all = skep_tests::companions(&self.cluster.agents[0].data_dir(), "netd");
        *all.first().expect("netd runs")
    }

    /// Starts an idle pod unless it runs; returns its process id and address.
    pub(super) fn pod(&self, name: &str) -> (u32, Ipv4Addr) {
        self.cluster.apply(&manifest::pod(
            name,
            &format!("{{name: main, image: '{SLEEPER}'}}"),
            // The variables for thousands of Services exceed the kernel's limit for an environment.
            "enableServiceLinks: false",
        ));
        let pod = format!("pod/{name}");
        self.cluster
            .ok(&["wait", "--for=condition=Ready", &pod, "--timeout=120s"]);
        let address = self.cluster.ok(&["get", &pod, "-o", "jsonpath={.status.podIP}"]);
        let label = format!("label=skep.io/pod-name={name}");
        let containers = self
            .machine
            .engine
            .docker_lines(&["ps", "-q", "--filter", &label]);
        (
            self.pid_of(&containers[0]),
            address.trim().parse().expect("an address"),
        )
    }

    pub(super) fn pid_of(&self, container: &str) -> u32 {
        let lines = self
            .machine
            .engine
            .docker_lines(&["inspect", "--format", "{{.State.Pid}}", container]);
        lines[0].parse().expect("a process id")
    }

    /// Creates Services with the numbers below `count`, whose endpoints do not exist.
    pub(super) fn add_services(&self, count: usize) {
        self.create((0..count).map(service));
        let slices =
            (0..count).map(|number| slice(number, (number * ENDPOINTS..).take(ENDPOINTS).map(endpoint)));
        self.create(slices);
    }

    pub(super) fn create(&self, documents: impl Iterator<Item = Value>) {
        objects::create(&self.runtime, &self.api, documents);
    }

    /// Replaces the endpoints of a Service.
    pub(super) fn set_endpoints(&self, number: usize, addresses: impl IntoIterator<Item = Ipv4Addr>) {
        self.update(slice(number, addresses));
    }

    pub(super) fn update(&self, document: Value) {
        let request = UpdateRequest {
            object: convert::struct_from_value(document),
            options: None,
            ..UpdateRequest::default()
        };
        self.runtime
            .block_on(self.api.clone().update(request))
            .expect("the object exists");
    }

    /// Points Service 0 at a pod, and waits until another pod reaches it: the kernel then has all earlier changes.
    pub(super) fn through_service(&self) -> Path {
        let (client, _) = self.pod("client");
        let (server, address) = self.pod("server");
        self.set_endpoints(0, [address]);
        Path::open(client, (cluster_ip(0), 80).into(), server, 8080)
    }
}

impl Path {
    /// Listens at a port of the server, and waits until the client reaches it at `address`.
    pub(super) fn open(client: u32, address: SocketAddr, server: u32, port: u16) -> Self {
        let listener =
            inside(server, || TcpListener::bind((Ipv4Addr::UNSPECIFIED, port))).expect("the port is free");
        let connect = || TcpStream::connect_timeout(&address, Duration::from_millis(500)).ok();
        // A failed attempt leaves its conntrack entry behind, and a later connection from the same port would hang on it.
        let usual_ports = replace_source_ports(client, "20000 29999");
        let _stream = as_soon_as(&format!("{address} is reached"), SOON, || inside(client, connect));
        replace_source_ports(client, &usual_ports);
        listener.accept().expect("the connection has arrived");
        Self {
            client,
            address,
            listener,
        }
    }
}

/// Sets the ephemeral ports in the network namespace of a process; returns the previous range.
fn replace_source_ports(pid: u32, range: &str) -> String {
    const SETTING: &str = "/proc/sys/net/ipv4/ip_local_port_range";
    inside(pid, || {
        let previous = fs::read_to_string(SETTING).expect("every namespace has it");
        fs::write(SETTING, range).expect("the benchmark runs as root");
        previous
    })
}

/// Runs on a new thread in the network namespace of a process.
pub(super) fn inside<T: Send>(pid: u32, work: impl FnOnce() -> T + Send) -> T {
    let namespace = Namespace::of_process(pid).expect("it runs");
    namespace.run(work).expect("the benchmark runs as root")
}

pub(super) fn name(service: usize) -> String {
    format!("service-{service}")
}

pub(super) fn cluster_ip(service: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(10, 97, 0, 1).to_bits() + service as u32)
}

/// An address of the pod CIDR that no pod has.
pub(super) fn endpoint(number: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(10, 129, 0, 1).to_bits() + number as u32)
}

fn service(number: usize) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name(number), "namespace": "default"},
        "spec": {"clusterIP": cluster_ip(number), "ports": [{"port": 80}]},
    })
}

fn slice(number: usize, addresses: impl IntoIterator<Item = Ipv4Addr>) -> Value {
    let endpoint = |address: Ipv4Addr| {
        let node = format!("node-{}", address.octets()[2]);
        json!({"addresses": [address], "nodeName": node, "conditions": {"ready": true, "serving": true, "terminating": false}})
    };
    json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": name(number), "namespace": "default", "labels": {"kubernetes.io/service-name": name(number)}},
        "endpoints": addresses.into_iter().map(endpoint).collect::<Vec<_>>(), "ports": [{"port": 8080}],
    })
}
