//! Three servers, and one agent that has to read usage from the engine.

use std::{path::Path, process::Command};

use skep_tests::{ControlPlane, Host, Lan, Machine, SLEEPER, assert_contains, eventually, manifest, words};

use super::{EVERY_SECOND, SOON, amount};

/// Runs programs in a mount namespace in which `/sys/fs/cgroup` is empty.
struct WithoutCgroups<'a>(&'a Machine);

impl Host for WithoutCgroups<'_> {
    fn command(&self, program: &Path) -> Command {
        let mut command = self.0.engine.command("unshare");
        command
            .args(words("--mount --propagation private sh -c"))
            .arg(r#"mount -t tmpfs none /sys/fs/cgroup && exec "$0" "$@""#)
            .arg(program);
        command
    }

    fn address(&self) -> String {
        self.0.address()
    }
}

#[test]
fn every_server_answers_and_the_status_follows_the_loss_of_quorum() {
    let lan = Lan::new();
    let machine = lan.machine(0);
    let mut cluster = ControlPlane::in_lan(&lan);
    for _ in 0..3 {
        cluster.add_server(&machine, &[]);
    }
    cluster.wait_for_voters(3);
    cluster.add_agent(&WithoutCgroups(&machine), &machine.engine.host(), &[EVERY_SECOND]);
    cluster.apply(&manifest::pod(
        "idle",
        &format!("{{name: main, image: '{SLEEPER}'}}"),
        "",
    ));
    for server in 0..3 {
        eventually("the server has the pod's usage", SOON, || {
            amount(&query(&cluster, server, "top pods"), "idle", "Mi")
        });
        assert_contains(
            &query(&cluster, server, "ping idle idle -c1"),
            "Round trip: 1 of 1",
        );
    }

    let leader = cluster.leader();
    let until = |cluster: &ControlPlane, line: &str| {
        eventually(line, SOON, || {
            query(cluster, (leader + 2) % 3, "status")
                .contains(line)
                .then_some(())
        });
    };
    until(&cluster, "Store: healthy (3 servers");
    cluster.servers[leader].kill();
    until(&cluster, "Store: degraded (3 servers, 1 unreachable");
    until(&cluster, "% of cluster capacity");
    cluster.servers[(leader + 1) % 3].kill();
    until(&cluster, "Store: NO QUORUM");
}

fn query(cluster: &ControlPlane, server: usize, command: &str) -> String {
    let outcome = cluster.skep(&words(&format!(
        "{command} --server https://{}",
        cluster.addresses[server]
    )));
    outcome.stdout + &outcome.stderr
}
