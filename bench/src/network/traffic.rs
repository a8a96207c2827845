//! Benchmark: TCP between two pods through a Service, against the pod's own address, and against two containers with a published port.

use std::{
    io::{Read, Write},
    net::TcpStream,
    thread,
    time::{Duration, Instant},
};

use nix::{
    libc::linger,
    sys::socket::{setsockopt, sockopt::Linger},
};
use skep_tests::{Host, SLEEPER};

use super::{
    cores::Core,
    site::{Path, Site, inside},
};
use crate::{
    report::{Report, Row},
    rounds::{median, timed, warmed_up},
};

const TRANSFER: Duration = Duration::from_millis(250);
const BUFFER_BYTES: usize = 128 << 10;
/// Connections in a round.
pub(super) const CONNECTIONS: usize = 500;

pub(crate) fn run(report: &mut Report, rounds: usize) {
    eprintln!("traffic: through a Service, straight to the pod, and through a port that Docker publishes");
    let site = Site::start();
    site.add_services(1);
    let service = site.through_service();
    let (server, address) = site.pod("server");
    let direct = Path::open(service.client, (address, 8081).into(), server, 8081);
    let paths = [service, direct, published(&site)];
    let [ours, direct, docker] = warmed_up(rounds, &paths, |path| {
        [
            gigabits_a_second(path),
            CONNECTIONS as f64 / timed(|| handshake_micros(path)),
        ]
    });
    for (figure, (what, unit)) in [("throughput", "Gb/s"), ("new connections", "1/s")]
        .into_iter()
        .enumerate()
    {
        for (name, peer, aim) in [
            ("the pod's address", direct, 0.95),
            ("a published port", docker, 1.5),
        ] {
            let row = format!("{what} through a Service, against {name}");
            report.add_at_least(Row::new("traffic", row, [ours[figure], peer[figure]], unit, aim));
        }
    }
}

/// Between two containers on the engine's default bridge.
fn published(site: &Site) -> Path {
    let start = |arguments: &[&str]| site.pid_of(&site.machine.engine.docker_lines(arguments)[0]);
    let client = start(&["run", "-d", SLEEPER]);
    let server = start(&["run", "-d", "-p", "0.0.0.0:8080:8080", SLEEPER]);
    let address = format!("{}:8080", site.machine.address()).parse();
    Path::open(client, address.expect("an address"), server, 8080)
}

/// Of one connection.
pub(super) fn gigabits_a_second(path: &Path) -> f64 {
    let mut client = inside(path.client, || TcpStream::connect(path.address)).expect("the server listens");
    let (mut server, _) = path.listener.accept().expect("the client has connected");
    let start = Instant::now();
    let mut bytes = 0;
    thread::scope(|scope| {
        scope.spawn(move || {
            Core::Client.pin_thread();
            let buffer = vec![1; BUFFER_BYTES];
            while start.elapsed() < TRANSFER {
                client.write_all(&buffer).expect("the server reads");
            }
        });
        scope.spawn(|| {
            Core::Server.pin_thread();
            let mut buffer = vec![0; BUFFER_BYTES];
            while let length @ 1.. = server.read(&mut buffer).expect("the client writes") {
                bytes += length;
            }
        });
    });
    bytes as f64 * 8e-9 / start.elapsed().as_secs_f64()
}

/// Opens connections one after the other; returns the median duration of `connect`. One thread plays both ends, so that the time is
/// the kernel's work, not that of waking another core.
pub(super) fn handshake_micros(path: &Path) -> f64 {
    inside(path.client, || {
        Core::Client.pin_thread();
        let mut samples: Vec<f64> = (0..CONNECTIONS)
            .map(|_| exchange(path).as_secs_f64() * 1e6)
            .collect();
        median(&mut samples)
    })
}

/// Connects, sends a byte each way, and resets the connection, which frees its port at once. Returns the duration of `connect`.
fn exchange(path: &Path) -> Duration {
    let start = Instant::now();
    let client = TcpStream::connect(path.address).expect("the server listens");
    let handshake = start.elapsed();
    let (server, _) = path.listener.accept().expect("the client has connected");
    for (mut from, mut to) in [(&client, &server), (&server, &client)] {
        from.write_all(b"?")
            .and_then(|()| to.read_exact(&mut [0]))
            .expect("the connection is open");
        setsockopt(
            from,
            Linger,
            &linger {
                l_onoff: 1,
                l_linger: 0,
            },
        )
        .expect("an option of all sockets");
    }
    handshake
}
