//! Benchmark: a pod's DNS queries for Services, answered by netd, and by dnsmasq and unbound in the pod's network namespace.

use std::{
    fs,
    net::{Ipv4Addr, UdpSocket},
    path::Path,
    time::{Duration, Instant},
};

use skep_tests::as_soon_as;

use super::{
    cores::{Core, Process},
    site::{RESOLVER, SOON, Site, cluster_ip, inside, name},
};
use crate::{
    process::cpu_seconds,
    report::{Report, Row},
    rounds::{percentile, warmed_up},
};

const SERVICES: usize = 1000;
/// Queries in flight.
const WINDOW: u8 = 32;
const ROUND: Duration = Duration::from_millis(500);

const DNSMASQ: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 1);
const UNBOUND: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

pub(crate) fn run(report: &mut Report, rounds: usize) {
    eprintln!("dns: {SERVICES} names, {WINDOW} queries in flight, each server on one core");
    let site = Site::start();
    site.add_services(SERVICES);
    let (pod, _) = site.pod("client");
    let netd = site.netd();
    let directory = site.cluster.path("");
    Core::Server.pin_process(netd);
    let [ours, dnsmasq, unbound] = inside(pod, || {
        Core::Client.pin_thread();
        let dnsmasq = dnsmasq(&directory);
        let unbound = unbound(&directory);
        let servers = [
            (RESOLVER, netd),
            (DNSMASQ, dnsmasq.pid()),
            (UNBOUND, unbound.pid()),
        ];
        warmed_up(rounds, &servers, |(address, pid)| {
            measure(&connect(*address), *pid)
        })
    });
    for (name, peer) in [("dnsmasq", dnsmasq), ("unbound", unbound)] {
        let row = |what, figure: usize, unit| {
            Row::new(
                "dns",
                format!("{what}, against {name}"),
                [ours[figure], peer[figure]],
                unit,
                1.0,
            )
        };
        report.add_at_least(row("queries per second of the server's processor time", 0, "1/s"));
        report.add(row("p99", 1, "us"));
    }
}

/// Waits until the server knows the last name.
fn connect(server: Ipv4Addr) -> UdpSocket {
    as_soon_as(&format!("{server} answers"), SOON, || {
        let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
        socket.set_read_timeout(Some(Duration::from_secs(5))).ok()?;
        socket.connect((server, 53)).ok()?;
        socket.send(&query(SERVICES - 1)).ok()?;
        receive(&socket).filter(|(_, address)| *address == cluster_ip(SERVICES - 1))?;
        Some(socket)
    })
}

/// Queries per second of processor time, and the p99 in microseconds. Every answer is checked.
fn measure(socket: &UdpSocket, server: u32) -> [f64; 2] {
    let mut queries: Vec<Vec<u8>> = (0..SERVICES).map(query).collect();
    let mut service = 0;
    let mut send_query = |id: u8| {
        service = (service + 1) % SERVICES;
        queries[service][1] = id;
        let sent = Instant::now();
        socket.send(&queries[service]).expect("the server listens");
        (cluster_ip(service), sent)
    };
    let before = cpu_seconds(server);
    let start = Instant::now();
    let mut in_flight: Vec<_> = (0..WINDOW).map(&mut send_query).collect();
    let mut micros = Vec::new();
    while start.elapsed() < ROUND {
        let (id, address) = receive(socket).expect("no answer is lost on loopback");
        let (expected, sent) = in_flight[usize::from(id)];
        assert_eq!(address, expected);
        micros.push(sent.elapsed().as_secs_f64() * 1e6);
        in_flight[usize::from(id)] = send_query(id);
    }
    [
        micros.len() as f64 / (cpu_seconds(server) - before),
        percentile(&mut micros, 99),
    ]
}

/// The low byte of an answer's id, and the address that the answer ends with.
fn receive(socket: &UdpSocket) -> Option<(u8, Ipv4Addr)> {
    let mut answer = [0; 512];
    let length = socket.recv(&mut answer).ok()?;
    Some((answer[1], Ipv4Addr::from(*answer[..length].last_chunk::<4>()?)))
}

fn host(service: usize) -> String {
    format!("{}.default.svc.cluster.local", name(service))
}

/// For the A record, with id 0.
fn query(service: usize) -> Vec<u8> {
    let mut message = vec![0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in host(service).split('.') {
        message.push(label.len() as u8);
        message.extend(label.bytes());
    }
    message.extend([0, 0, 1, 0, 1]);
    message
}

fn dnsmasq(directory: &Path) -> Process {
    let hosts = directory.join("hosts");
    let lines = (0..SERVICES).map(|service| format!("{} {}\n", cluster_ip(service), host(service)));
    fs::write(&hosts, lines.collect::<String>()).expect("the directory takes files");
    let mut command = Core::Server.command("dnsmasq");
    command
        .args([
            "--keep-in-foreground",
            "--conf-file=/dev/null",
            "--no-resolv",
            "--no-hosts",
        ])
        .args(["--bind-interfaces", "--user=root", "--group=root", "--pid-file"])
        .arg(format!("--listen-address={DNSMASQ}"))
        .arg(format!("--addn-hosts={}", hosts.display()));
    Process::start(&mut command)
}

fn unbound(directory: &Path) -> Process {
    let mut config = format!(
        "server:
         interface: {UNBOUND}
         num-threads: 1
         verbosity: 0
         chroot: ''
         username: ''
         pidfile: ''
         directory: ''
         local-zone: cluster.local. static\n"
    );
    config.extend((0..SERVICES).map(|service| {
        format!(
            "local-data: '{}. 5 IN A {}'\n",
            host(service),
            cluster_ip(service)
        )
    }));
    config.push_str("remote-control:\ncontrol-enable: no\n");
    let file = directory.join("unbound.conf");
    fs::write(&file, config).expect("the directory takes files");
    Process::start(Core::Server.command("unbound").args(["-d", "-c"]).arg(file))
}
