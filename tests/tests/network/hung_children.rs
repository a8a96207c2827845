//! `skep netd` and `skep ingress` are replaced when they hang, under an agent and between two agents.

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use skep_tests::companions;

use crate::site::{Site, until};

fn children(site: &Site) -> Vec<u32> {
    let directory = site.cluster.agents[0].data_dir();
    ["netd", "ingress"]
        .map(|command| companions(&directory, command))
        .concat()
}

fn serves(site: &Site) -> bool {
    site.client.get(site.nodes[0].port(80), "/version").is_ok()
        && site
            .client
            .dig(site.resolver.ip(), "web.default.svc.cluster.local")
            .contains(&site.service.ip().to_string())
}

fn freeze(site: &Site) -> Vec<u32> {
    until("names and the Ingress answer", || serves(site));
    let pids = children(site);
    assert_eq!(pids.len(), 2);
    for pid in &pids {
        kill(Pid::from_raw(pid.cast_signed()), Signal::SIGSTOP).expect("it runs");
    }
    pids
}

fn wait_for_successors(site: &Site, frozen: &[u32]) {
    until("the hung processes are gone", || {
        !children(site).iter().any(|pid| frozen.contains(pid))
    });
    until("names and the Ingress answer again", || serves(site));
}

#[test]
fn hung_children_are_replaced_by_their_agent_or_by_the_next_one() {
    let mut site = Site::start();
    let frozen = freeze(&site);
    wait_for_successors(&site, &frozen);
    assert!(!site.cluster.agents[1].log().contains("stopped answering"));

    // In this order: the kernel sends SIGHUP to a stopped process group that loses its parent.
    site.cluster.agents[0].kill();
    let frozen = freeze(&site);
    site.cluster.start_agent(0, &site.machines[0]);
    wait_for_successors(&site, &frozen);
}
