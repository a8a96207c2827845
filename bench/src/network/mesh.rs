//! Benchmark: the cost of mutual TLS between two pods of one node, whose netd does the work of both proxies.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use super::{
    site::{Path, Site, inside},
    traffic::{CONNECTIONS, gigabits_a_second, handshake_micros},
};
use crate::{
    report::{Report, Row},
    rounds::{timed, warmed_up},
};

const ROUND_TRIPS: u32 = 2000;

pub(crate) fn run(report: &mut Report, rounds: usize) {
    eprintln!("mesh: between two pods, with and without mutual TLS");
    let [mtls, plain] = ["strict", "disabled"].map(|mode| measure(mode, rounds));
    for (figure, what, limit) in [(0, "a round trip", 200.0), (1, "a new connection", 2000.0)] {
        let row = format!("time added to {what}, against the limit");
        report.add(Row::new(
            "mesh",
            row,
            [mtls[figure] - plain[figure], limit],
            "µs",
            1.0,
        ));
    }
    let row = "throughput of one connection, against plaintext".to_owned();
    report.add_at_least(Row::new("mesh", row, [mtls[2], plain[2]], "Gb/s", 0.1));
}

/// Microseconds for a round trip and for a connection, and Gb/s.
fn measure(mode: &str, rounds: usize) -> [f64; 3] {
    let site = Site::start();
    site.cluster
        .ok(&["label", "namespace/default", &format!("skep.io/mtls={mode}")]);
    let (client, _) = site.pod("client");
    let (server, address) = site.pod("server");
    let path = Path::open(client, (address, 8080).into(), server, 8080);
    let [figures] = warmed_up(rounds, &[path], |path| {
        let connection_micros = timed(|| handshake_micros(path)) * 1e6 / CONNECTIONS as f64;
        [
            round_trip_micros(path),
            connection_micros,
            gigabits_a_second(path),
        ]
    });
    figures
}

/// The mean time for one byte each way on an open connection.
fn round_trip_micros(path: &Path) -> f64 {
    let client = inside(path.client, || TcpStream::connect(path.address)).expect("the server listens");
    let (server, _) = path.listener.accept().expect("the client has connected");
    let seconds = timed(|| {
        for (mut from, mut to) in (0..ROUND_TRIPS).flat_map(|_| [(&client, &server), (&server, &client)]) {
            from.write_all(b"?")
                .and_then(|()| to.read_exact(&mut [0]))
                .expect("the connection is open");
        }
    });
    seconds * 1e6 / f64::from(ROUND_TRIPS)
}
