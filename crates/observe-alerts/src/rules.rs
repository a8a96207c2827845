//! The built-in rules. Their messages leave out the arguments of programs, which may hold secrets.

use std::{collections::BTreeSet, path::Path};

use skep_api::{AlertRule, Cidr, Container, IntOrString, PodSpec, Probe};

use crate::{Finding, Process, Socket, SocketState};

const SHELLS: [&str; 10] = [
    "ash", "bash", "csh", "dash", "fish", "ksh", "mksh", "sh", "tcsh", "zsh",
];

/// Programs that run the command in their arguments.
const WRAPPERS: [&str; 2] = ["busybox", "env"];

/// Linux picks the ports of outgoing connections from here on.
const EPHEMERAL_PORT_MIN: u16 = 32768;

/// One look at a running container.
#[derive(Clone, Copy, Debug)]
pub struct Scan<'a> {
    /// The pod, whose containers share their ports.
    pub pod: &'a PodSpec,
    /// The container.
    pub container: &'a Container,
    /// Its processes.
    pub processes: &'a [Process],
    /// The sockets of its network namespace, also those of other containers and of the agent.
    pub sockets: &'a [Socket],
    /// The addresses that count as inside the cluster.
    pub cluster: &'a [Cidr],
}

/// Judges an exec by its command line, joined with spaces. The container's own probes and hooks are expected.
pub fn exec(container: &Container, command: &str) -> Option<Finding> {
    let hooks = container
        .lifecycle
        .iter()
        .flat_map(|hooks| [&hooks.post_start, &hooks.pre_stop]);
    let hooks = hooks
        .flatten()
        .filter_map(|hook| Some(&hook.exec.as_ref()?.command));
    let mut expected = probes(container)
        .filter_map(|probe| Some(&probe.exec.as_ref()?.command))
        .chain(hooks);
    let is_prefix =
        |word: &str| WRAPPERS.contains(&file_name(word)) || word.starts_with('-') || word.contains('=');
    let program = command.split_whitespace().find(|word| !is_prefix(word))?;
    (is_shell(program) && !expected.any(|words| words.join(" ").trim() == command.trim())).then(|| {
        Finding::event(
            AlertRule::Shell,
            program,
            &format!("the shell {program} was started by exec"),
        )
    })
}

/// The finding for an OOM kill.
pub fn out_of_memory() -> Finding {
    Finding::event(
        AlertRule::LimitBreach,
        "",
        "the kernel has killed a process for lack of memory",
    )
}

/// The mount path of the volume that holds this file, if any.
pub fn volume_of<'a>(container: &'a Container, path: &str) -> Option<&'a str> {
    let mut mounts = container
        .volume_mounts
        .iter()
        .map(|mount| mount.mount_path.as_str());
    mounts.find(|mount| Path::new(path).starts_with(mount))
}

impl Scan<'_> {
    /// All matches, possibly with duplicates.
    pub fn findings(&self) -> Vec<Finding> {
        let (listeners, connections): (Vec<&Socket>, Vec<&Socket>) = self
            .sockets
            .iter()
            .partition(|socket| socket.state == SocketState::Listening);
        let served: BTreeSet<u16> = listeners.iter().map(|socket| socket.local.port()).collect();
        let outgoing = connections
            .iter()
            .filter(|socket| !served.contains(&socket.local.port()));
        self.processes
            .iter()
            .flat_map(|process| {
                [
                    self.remote_shell(process),
                    self.new_program(process),
                    escape(process),
                ]
            })
            .chain(listeners.iter().map(|socket| self.new_port(socket)))
            .chain(outgoing.map(|socket| self.egress(socket)))
            .flatten()
            .collect()
    }

    fn remote_shell(&self, process: &Process) -> Option<Finding> {
        let input = process.input?;
        let shell = [&process.program, &process.name]
            .into_iter()
            .find(|name| is_shell(name))?;
        let peer = self
            .sockets
            .iter()
            .find(|socket| socket.inode == input)?
            .remote
            .ip();
        Some(Finding::condition(
            AlertRule::Shell,
            shell,
            &format!("the shell {shell} takes its commands from {peer}"),
        ))
    }

    fn new_program(&self, process: &Process) -> Option<Finding> {
        let program = &process.program;
        let origin = match volume_of(self.container, program) {
            Some(mount) => format!("is in the volume at {mount}"),
            None if program.starts_with("/memfd:") => "exists only in memory".to_owned(),
            None if process.is_written => "was written after the container's start".to_owned(),
            None => return None,
        };
        Some(Finding::condition(
            AlertRule::NewProgram,
            program,
            &format!("the running program {program} {origin}"),
        ))
    }

    fn new_port(&self, socket: &Socket) -> Option<Finding> {
        let port = socket.local.port();
        if socket.local.ip().is_loopback() || self.declares(port) {
            return None;
        }
        let program = self.owner(socket)?;
        let message = format!("{program} listens on port {port}, which is not among the pod's ports");
        Some(Finding {
            port: Some(port),
            ..Finding::condition(AlertRule::NewPort, program, &message)
        })
    }

    fn egress(&self, socket: &Socket) -> Option<Finding> {
        let remote = socket.remote;
        let address = socket.remote.ip();
        if address.is_loopback()
            || self.cluster.iter().any(|block| block.contains(address))
            || self.declares(socket.local.port())
        {
            return None;
        }
        let program = self
            .owner(socket)
            .or_else(|| self.has_closed(socket).then_some(""))?;
        let subject = if program.is_empty() { "a process" } else { program };
        Some(Finding {
            destination: Some(address),
            port: Some(remote.port()),
            condition: Some(remote.to_string()),
            ..Finding::event(
                AlertRule::Egress,
                program,
                &format!("{subject} has opened a connection to {remote}, outside the cluster"),
            )
        })
    }

    /// A closed connection has no owner. It is attributed only to a container that has its network namespace to itself.
    fn has_closed(&self, socket: &Socket) -> bool {
        socket.inode == 0
            && socket.local.port() >= EPHEMERAL_PORT_MIN
            && !self.pod.host_network
            && self.pod.lasting_containers().count() == 1
    }

    fn owner(&self, socket: &Socket) -> Option<&str> {
        let owner = self
            .processes
            .iter()
            .find(|process| process.sockets.contains(&socket.inode))?;
        Some(&owner.program)
    }

    fn declares(&self, port: u16) -> bool {
        let port = i32::from(port);
        let is_probed = |probe: &Probe| {
            probe
                .http_get
                .iter()
                .any(|get| get.port == IntOrString::Int(port))
                || probe
                    .tcp_socket
                    .iter()
                    .any(|tcp| tcp.port == IntOrString::Int(port))
                || probe.grpc.iter().any(|grpc| grpc.port == port)
        };
        self.pod.all_containers().any(|one| {
            one.ports.iter().any(|declared| declared.container_port == port) || probes(one).any(is_probed)
        })
    }
}

fn escape(process: &Process) -> Option<Finding> {
    let location = match (process.outside_cgroup, process.in_node_mounts) {
        (true, _) => "outside the container's cgroup, without its limits",
        (_, true) => "in the node's mount namespace",
        _ => return None,
    };
    let program = &process.program;
    Some(Finding::condition(
        AlertRule::LimitBreach,
        program,
        &format!("{program} runs {location}"),
    ))
}

fn probes(container: &Container) -> impl Iterator<Item = &Probe> {
    [
        &container.liveness_probe,
        &container.readiness_probe,
        &container.startup_probe,
    ]
    .into_iter()
    .filter_map(Option::as_deref)
}

fn is_shell(program: &str) -> bool {
    SHELLS.contains(&file_name(program))
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}
