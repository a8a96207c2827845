//! Names and mutual TLS through the restarts of agents, and through the crash of a netd.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    os::unix::fs::MetadataExt,
    sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed},
    thread,
    time::Duration,
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use skep_tests::companions;

use crate::{
    site::{ECHO, Site, until},
    sockets::End,
};

/// A query for the address of `web.default.svc.cluster.local`.
const QUERY: &[u8] =
    b"\0\x01\x01\0\0\x01\0\0\0\0\0\0\x03web\x07default\x03svc\x07cluster\x05local\0\0\x01\0\x01";

/// No query is repeated, so a lost one counts.
fn resolves(end: &End, resolver: SocketAddr, service: [u8; 4]) -> bool {
    let socket = end
        .namespace
        .run(|| UdpSocket::bind("0.0.0.0:0"))
        .unwrap()
        .unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    socket.connect(resolver).unwrap();
    let mut answer = [0; 512];
    let received = socket.send(QUERY).and_then(|_| socket.recv(&mut answer));
    received.is_ok_and(|length| answer[..length].ends_with(&service))
}

fn service_address(site: &Site) -> [u8; 4] {
    let address = site.service.ip().to_string();
    address.parse::<Ipv4Addr>().unwrap().octets()
}

/// The processes `skep netd` of a node, including replaced ones.
fn netds(site: &Site, node: usize) -> Vec<i32> {
    let pids = companions(&site.cluster.agents[node].data_dir(), "netd");
    pids.into_iter().map(u32::cast_signed).collect()
}

/// Starts the agent, and returns once its netd has taken over.
fn start_agent(site: &mut Site, node: usize) {
    let socket = site.cluster.agents[node].data_dir().join("netd.sock");
    let id = || {
        fs::metadata(&socket)
            .map(|file| (file.mtime(), file.mtime_nsec()))
            .ok()
    };
    let before = id();
    assert!(before.is_some(), "{}", socket.display());
    site.cluster.start_agent(node, &site.machines[node]);
    until("a successor has taken over", || {
        id().is_some_and(|id| Some(id) != before)
    });
}

pub(crate) fn nothing_is_lost_when_agents_end_and_start(site: &mut Site) {
    let service = site.service;
    let resolver = site.resolver;
    let address = service_address(site);
    let client = site.client.clone();
    let web = site.web.clone();
    let mut open = client.echo(service).unwrap();
    let rounds = AtomicU32::new(0);
    let lost = AtomicU32::new(0);
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        let _done = SetOnDrop(&is_done);
        scope.spawn(|| {
            while !is_done.load(Relaxed) {
                let connects = client.echo(service).is_ok_and(|mut echo| echo.repeats("new"));
                let passed = [
                    connects,
                    open.repeats("old"),
                    resolves(&client, resolver, address),
                    resolves(&web, resolver, address),
                ];
                if passed != [true; 4] {
                    println!("new connection, old connection, two look-ups: {passed:?}");
                    lost.fetch_add(1, Relaxed);
                }
                rounds.fetch_add(1, Relaxed);
            }
        });
        let goes_on = || {
            let before = rounds.load(Relaxed);
            until("traffic goes on", || rounds.load(Relaxed) >= before + 10);
        };
        for (node, is_killed) in [(0, false), (1, true), (0, true), (1, false)] {
            if is_killed {
                site.cluster.agents[node].kill();
            } else {
                site.cluster.agents[node].stop();
            }
            goes_on();
            assert!(site.outsider.is_refused(site.web.port(ECHO)));
            start_agent(site, node);
            goes_on();
        }
    });
    println!("{rounds:?} rounds");
    assert_eq!(lost.into_inner(), 0);
    assert_eq!(site.is_encrypted(), Some(true));
    assert!(netds(site, 1).len() > 1);
    drop(open);
    for node in [0, 1] {
        until("replaced processes end with their last connection", || {
            netds(site, node).len() == 1
        });
    }
}

pub(crate) fn a_replaced_process_follows_the_strict_mode(site: &mut Site) {
    site.label("permissive");
    until("plaintext is accepted", || {
        site.outsider.echo(site.service).is_ok()
    });
    let mut plain = site.outsider.echo(site.service).unwrap();
    site.cluster.agents[1].stop();
    start_agent(site, 1);
    site.label("strict");
    until("the plaintext connection ends", || !plain.repeats("open?"));
}

pub(crate) fn a_netd_that_crashes_is_started_again(site: &Site) {
    for pid in [0, 1].into_iter().flat_map(|node| netds(site, node)) {
        // A replaced one may have ended.
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
    until("names and mutual TLS are back", || {
        resolves(&site.client, site.resolver, service_address(site)) && site.is_encrypted() == Some(true)
    });
    site.wait_for_event(&format!("node/{}", site.cluster.agents[0].name), "skep netd");
}

/// After a reboot, for example, there is no predecessor either.
pub(crate) fn an_agent_starts_without_a_server(site: &mut Site) {
    site.cluster.agents[1].stop();
    for pid in netds(site, 1) {
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
    until("netd has ended", || netds(site, 1).is_empty());
    assert!(
        site.outsider.echo(site.web.port(ECHO)).is_err(),
        "plaintext passes without a proxy"
    );
    site.cluster.servers[0].stop();
    site.cluster.start_agent(1, &site.machines[1]);
    until("the agent serves from its checkpoint", || {
        site.is_encrypted() == Some(true)
    });
    site.cluster.start_server(0, &site.machines[0]);
    site.cluster.wait_for_voters(1);
}

/// Ends the traffic also if an assertion fails.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}
