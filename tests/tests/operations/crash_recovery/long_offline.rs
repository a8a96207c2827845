//! Machines that were off for long, or whose clock starts in 1970: they return without a token and without a person.

use std::time::Duration;

use skep_api::Time;
use skep_tests::{Clock, ControlPlane, Engine, eventually, manifest, seconds_since_1970};

const SOON: Duration = Duration::from_secs(180);
const DAY: i64 = 24 * 3600;

/// Longer than the certificate of a machine is valid.
const OFFLINE_SECONDS: i64 = 200 * DAY;

/// Servers and an agent with one pod. They begin in the present, because a server takes a time long ago for an unset clock.
struct Site {
    cluster: ControlPlane,
    servers: Vec<Clock>,
    agent: Clock,
}

impl Site {
    fn new(servers: usize) -> Self {
        let mut cluster = ControlPlane::new();
        let clock = |name: usize| Clock::new(cluster.path(&format!("clock-{name}")));
        let agent = clock(servers);
        let servers: Vec<_> = (0..servers).map(clock).collect();
        for clock in &servers {
            cluster.add_server(clock, &[]);
        }
        cluster.wait_for_voters(servers.len());
        cluster.add_agent(&agent, &Engine::shared().host(), &[]);
        let site = Self {
            cluster,
            servers,
            agent,
        };
        site.deploy("web");
        site
    }

    /// Shows that servers and agent work together.
    fn deploy(&self, name: &str) {
        self.cluster.apply(&manifest::web(name, 1, ""));
        self.wait_for(name);
    }

    fn wait_for(&self, name: &str) {
        self.cluster.ok(&[
            "rollout",
            "status",
            &format!("deployment/{name}"),
            "--timeout=180s",
        ]);
    }

    /// Restarts the servers with their clocks set ahead by these seconds.
    fn restart_servers(&mut self, offsets: &[i64]) {
        self.cluster.servers.iter_mut().for_each(skep_tests::Daemon::kill);
        for (index, (clock, offset)) in self.servers.iter().zip(offsets).enumerate() {
            clock.set(*offset);
            self.cluster.start_server(index, clock);
        }
        eventually("all servers are back", SOON, || {
            let members = self.cluster.skep(&["member", "list"]).stdout;
            (members.matches(" Ready ").count() == offsets.len()).then_some(())
        });
    }

    fn start_agent(&mut self, offset: i64) {
        self.agent.set(offset);
        self.cluster.start_agent(0, &self.agent);
    }
}

/// The offset of a clock that has started in 1970 a minute ago.
fn unset() -> i64 {
    60 - seconds_since_1970()
}

#[test]
fn after_200_days_all_return_although_a_server_and_the_node_start_in_1970() {
    let mut site = Site::new(3);
    let containers = site.cluster.containers_of("app=web");
    site.cluster.agents[0].kill();
    site.restart_servers(&[OFFLINE_SECONDS, OFFLINE_SECONDS, unset()]);
    site.start_agent(unset());
    site.deploy("later");
    assert_eq!(site.cluster.containers_of("app=web"), containers);
    eventually("the node's clock is named", SOON, || {
        let described = site.cluster.ok(&["describe", "nodes"]);
        described.contains("the node's clock says 1970-").then_some(())
    });
}

#[test]
fn a_node_that_calls_in_rarely_gets_what_waited_although_its_clock_stood_still() {
    let mut site = Site::new(1);
    let containers = site.cluster.containers_of("app=web");
    for (name, away) in [("next-day", DAY), ("next-summer", OFFLINE_SECONDS)] {
        site.cluster.agents[0].kill();
        site.restart_servers(&[away]);
        site.cluster.apply(&manifest::web(name, 1, ""));
        site.start_agent(0);
        site.wait_for(name);
    }
    assert_eq!(site.cluster.containers_of("app=web"), containers);
}

#[test]
fn the_only_server_counts_on_from_the_time_that_it_knew() {
    let mut site = Site::new(1);
    let before = Time::from_secs(seconds_since_1970());
    site.restart_servers(&[unset()]);
    site.deploy("later");
    let created = &site.cluster.object("deployment/later")["metadata"]["creationTimestamp"];
    let created: Time = created.as_str().unwrap().parse().unwrap();
    assert!(
        (before..before.plus(Duration::from_secs(3600))).contains(&created),
        "{created}"
    );
    assert!(site.cluster.servers[0].log().contains("clock is unset"));

    site.cluster.skep(&["cert", "revoke", "admin"]);
    let refused = site.cluster.skep(&["get", "nodes"]).stderr;
    assert!(refused.contains("revoked"), "{refused}");
}
