//! Benchmark: a node of a cluster with many Services: the agent's memory, the delay of a change, and the first packet of a connection.

use std::{
    fs::{self, File},
    io::Read,
    os::fd::AsRawFd,
    process::Command,
    time::Duration,
};

use nix::sys::{
    socket::{
        AddressFamily, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, setsockopt, socket,
        sockopt::ReceiveTimeout,
    },
    time::TimeVal,
};

use super::{
    site::{ENDPOINTS, Site, endpoint, inside},
    traffic::handshake_micros,
};
use crate::{
    report::{Report, Row},
    rounds::{interleaved, median, timed, wait, warmed_up},
};

/// Services of the cluster that the large one is compared with.
const FEW: usize = 10;
/// Samples in a round, for figures that take milliseconds.
const SAMPLES: usize = 10;
/// Until the checkpoint is written and the allocator has returned free memory.
const SETTLE: Duration = Duration::from_secs(20);
/// Between two changes: the kernel frees removed elements in the background.
const PAUSE: Duration = Duration::from_millis(50);

pub(crate) fn run(report: &mut Report, rounds: usize, count: usize) {
    let mut add = |row: String, figures, unit, aim| report.add(Row::new("services", row, figures, unit, aim));
    eprintln!("services: {count} Services with {ENDPOINTS} endpoints each");
    let large = Site::start();
    let small = Site::start();
    large.add_services(count);
    let among_many = large.through_service();
    wait(SETTLE);
    // No small cluster has this many Services, so the bound only guards against growth.
    for (site, what, bound) in [
        (&small, "idle".to_owned(), 25.0),
        (&large, format!("with {count} Services"), 110.0),
    ] {
        let row = format!("resident memory of an agent and its netd, {what}, against the bound");
        add(row, [site.memory_mib(), bound], "MiB", 1.0);
    }

    small.add_services(FEW);
    let paths = [among_many, small.through_service()];
    let [[many], [few]] = warmed_up(rounds * SAMPLES, &paths, |path| [handshake_micros(path)]);
    add(
        format!("TCP handshake with {count} Services, against {FEW}"),
        [many, few],
        "us",
        1.1,
    );

    let mut next = count * ENDPOINTS;
    let mut change = |endpoints| {
        next += ENDPOINTS;
        change_millis(&large, count - 1, next, endpoints)
    };
    let [[_, replaced, scaled]] = interleaved(rounds * SAMPLES, &[()], |()| {
        [ENDPOINTS, ENDPOINTS, ENDPOINTS - 1].map(&mut change)
    });
    let rules = rules(&large);
    assert!(
        rules.contains(&format!("{} . 8080", endpoint(next))),
        "the kernel has the last change"
    );
    let reload = load_millis(&large, &rules, rounds);
    for (what, ours) in [("replaced", replaced), ("scaled", scaled)] {
        let row = format!("endpoints of one Service {what}, from the API to the kernel, against");
        add(format!("{row} nft -f"), [ours, reload], "ms", 0.02);
        add(format!("{row} the bound"), [ours, 20.0], "ms", 1.0);
    }
}

/// From the request that gives a Service these endpoints until the kernel reports the transaction.
fn change_millis(site: &Site, service: usize, first: usize, endpoints: usize) -> f64 {
    wait(PAUSE);
    let mut events = inside(site.cluster.agents[0].pid(), rule_events).expect("the kernel has nftables");
    1e3 * timed(|| {
        site.set_endpoints(service, (first..first + endpoints).map(endpoint));
        events.read_exact(&mut [0]).expect("the rules change");
    })
}

/// A socket that receives a message for each committed change of nftables.
fn rule_events() -> nix::Result<File> {
    let events = socket(
        AddressFamily::Netlink,
        SockType::Raw,
        SockFlag::SOCK_CLOEXEC,
        SockProtocol::NetlinkNetFilter,
    )?;
    bind(
        events.as_raw_fd(),
        &NetlinkAddr::new(0, 1 << (nix::libc::NFNLGRP_NFTABLES - 1)),
    )?;
    setsockopt(&events, ReceiveTimeout, &TimeVal::new(60, 0))?;
    Ok(events.into())
}

/// The agent's table, as nft lists it.
fn rules(site: &Site) -> String {
    let list = r#"nft list "$(nft list tables | grep skep-)""#;
    let output = site.machine.engine.command("sh").args(["-c", list]).output();
    String::from_utf8(output.expect("a shell").stdout).expect("text")
}

/// The median time that `nft -f` takes in an empty network namespace.
fn load_millis(site: &Site, rules: &str, rounds: usize) -> f64 {
    let file = site.cluster.path("rules.nft");
    // nft has no name for the type of a random number, and lists it as a mark.
    let rules = rules.replace(
        "type ipv4_addr . inet_proto . inet_service . mark : ipv4_addr . inet_service",
        "typeof ip daddr . meta l4proto . th dport . numgen random mod 1 : ip daddr . th dport",
    );
    fs::write(&file, rules).expect("the directory takes files");
    let load = || {
        let status = Command::new("unshare")
            .args(["--net", "nft", "-f"])
            .arg(&file)
            .status();
        assert!(
            status.expect("util-linux is installed").success(),
            "nft loads the rules"
        );
    };
    1e3 * median(&mut (0..rounds).map(|_| timed(load)).collect::<Vec<_>>())
}
