//! Streams that are cut. `tests/grpc/cut_streams.py` opens them, and checks how they end.

use skep_tests::{Host, LanCluster, SLEEPER, kubernetes::in_repository, manifest};

use super::{ADMINISTRATOR, Running, SOON, add_user, start_site};

#[derive(Clone, Copy, Debug)]
enum Fault {
    Stop,
    Kill,
    Link,
}

#[test]
fn no_stream_ends_with_ok_when_a_server_the_agent_or_a_link_fails() {
    let mut site = start_site();
    let cluster = &site.cluster;
    add_user(|args| cluster.ok(args), &cluster.path("root"), ADMINISTRATOR);
    let talker = format!("{{name: main, image: '{SLEEPER}', command: [sh, -c, 'echo up; sleep 3600']}}");
    cluster.apply(&manifest::pod("talker", &talker, ""));
    cluster.watch("pod/talker", "the pod runs", SOON, |pod| {
        (pod["status"]["phase"] == "Running").then_some(())
    });

    cut_at_server(&mut site, "relay", Fault::Stop);
    for fault in [Fault::Stop, Fault::Kill, Fault::Link] {
        cut_at_agent(&mut site, fault);
        cut_at_server(&mut site, "holder", fault);
    }
}

fn cut_at_server(site: &mut LanCluster, victim: &str, fault: Fault) {
    let (mut client, index) = open_streams(site, victim, fault);
    let machine = &site.machines[index];
    match fault {
        Fault::Stop => assert_eq!(site.cluster.servers[index].stop(), Some(0)),
        Fault::Kill => site.cluster.servers[index].kill(),
        Fault::Link => machine.cut(),
    }
    assert_eq!(client.exit_code(), Some(0), "{victim}: {fault:?}");
    match fault {
        Fault::Stop | Fault::Kill => site.cluster.start_server(index, machine),
        Fault::Link => machine.reconnect(),
    }
    site.cluster.wait_for_voters(3);
}

fn cut_at_agent(site: &mut LanCluster, fault: Fault) {
    let (mut client, _) = open_streams(site, "agent", fault);
    let machine = &site.machines[3];
    match fault {
        Fault::Stop => assert_eq!(site.cluster.agents[0].stop(), Some(0)),
        Fault::Kill => site.cluster.agents[0].kill(),
        Fault::Link => machine.cut(),
    }
    assert_eq!(client.exit_code(), Some(0), "agent: {fault:?}");
    match fault {
        Fault::Stop | Fault::Kill => site.cluster.start_agent(0, machine),
        Fault::Link => machine.reconnect(),
    }
}

/// Returns the script with its streams open, and the index of the server that it names.
fn open_streams(site: &LanCluster, victim: &str, fault: Fault) -> (Running, usize) {
    let mut command = site.lan.command(&in_repository("target/python/bin/python"));
    command
        .arg(in_repository("tests/grpc/cut_streams.py"))
        .arg(site.cluster.path("root"))
        .arg(victim);
    let mut client = Running::start(&mut command, site.cluster.path(&format!("{victim}-{fault:?}")));
    let line = client.line("open at ");
    let mut addresses = site.cluster.addresses.iter();
    let index = addresses.position(|address| line.ends_with(address));
    (client, index.expect("a server's address"))
}
