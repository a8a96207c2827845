//! Random failures of servers, nodes and connections, and their repair.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::{Instant, sleep};

use super::{Cluster, outages};
use crate::{random, trace::note};

/// The current failures, and statistics.
#[derive(Default)]
pub(super) struct Chaos {
    servers_down: Vec<String>,
    agents_down: Vec<String>,
    /// True once a server has changed its address. Only one does: otherwise a server that was down could not find any of
    /// the others.
    moved: bool,
    did: BTreeMap<&'static str, u32>,
}

impl Chaos {
    /// Causes random failures, while the user keeps changing objects.
    pub(super) async fn inject_faults(&mut self, cluster: &mut Cluster, duration: Duration) {
        let end = Instant::now() + duration;
        while Instant::now() < end {
            let what = self.inject_fault(cluster).await;
            note!("chaos: {what}");
            *self.did.entry(what).or_default() += 1;
            cluster.observe().await;
            // Some failures overlap; others leave enough time for a node to be declared lost.
            let pause = match random::range(0..6) {
                0..3 => 200..2000,
                3..5 => 2000..8000,
                _ => 20_000..80_000,
            };
            sleep(Duration::from_millis(random::range(pause))).await;
        }
    }

    async fn inject_fault(&mut self, cluster: &mut Cluster) -> &'static str {
        match random::range(0..100) {
            0..10 => self.crash_server(cluster),
            10..14 => self.stop_server(cluster).await,
            14..30 => self.start_server(cluster),
            30..38 => self.crash_agent(cluster),
            38..50 => self.start_agent(cluster).await,
            50..56 => cut_servers(cluster),
            56..62 => cut_agent(cluster),
            62..71 => heal(cluster),
            71..73 => slow_down(cluster),
            73..75 => transfer(cluster).await,
            75..78 => outages::skew_clocks(),
            78..80 => outages::blackout(cluster).await,
            80..83 => outages::stop_engine(cluster),
            83..86 => self.start_without_data(cluster).await,
            86..87 => copy_server(cluster).await,
            87..90 => cluster.write_note().await,
            90..94 => cluster.change_deployment().await,
            94..97 => add_agent(cluster).await,
            _ => cluster.change_single().await,
        }
    }

    /// Repairs everything.
    pub(super) async fn heal_all(&mut self, cluster: &mut Cluster) {
        note!("chaos is over");
        heal(cluster);
        cluster.wires.set_delay(100..500);
        outages::reset_clocks();
        while self.start_server(cluster) != "nothing" {}
        while self.start_agent(cluster).await != "nothing" {}
    }

    /// Statistics of the failures.
    pub(super) fn summary(&self) -> String {
        let did: Vec<String> = self
            .did
            .iter()
            .map(|(what, times)| format!("{times} {what}"))
            .collect();
        did.join(", ")
    }

    fn crash_server(&mut self, cluster: &mut Cluster) -> &'static str {
        let Some(victim) = self.a_server_to_miss(cluster) else {
            return "nothing";
        };
        let silently = random::permille(500);
        cluster.servers.crash(&victim, silently);
        self.servers_down.push(victim);
        if silently {
            "server without power"
        } else {
            "killed server"
        }
    }

    async fn stop_server(&mut self, cluster: &mut Cluster) -> &'static str {
        let Some(victim) = self.a_server_to_miss(cluster) else {
            return "nothing";
        };
        cluster.servers.stop(&victim).await;
        self.servers_down.push(victim);
        "stopped server"
    }

    /// A running server that may fail. Mostly, a majority stays up.
    fn a_server_to_miss(&self, cluster: &Cluster) -> Option<String> {
        let bearable = cluster.servers.all().len().div_ceil(2) - 1;
        let allowed = if random::permille(100) {
            bearable + 1
        } else {
            bearable
        };
        (self.servers_down.len() < allowed)
            .then(|| random::choose(&cluster.servers.up()))
            .flatten()
    }

    fn start_server(&mut self, cluster: &mut Cluster) -> &'static str {
        let Some(name) = self.servers_down.pop() else {
            return "nothing";
        };
        if !self.moved && random::permille(150) {
            self.moved = true;
            cluster.servers.relocate(&name);
            cluster.servers.start(&name);
            return "start server elsewhere";
        }
        cluster.servers.start(&name);
        "start server"
    }

    /// Starts a server or agent whose data directory is missing, completely or in part; at its next start the data is back.
    async fn start_without_data(&mut self, cluster: &mut Cluster) -> &'static str {
        let part = random::choose(&["server", "server/log"]).unwrap_or("server");
        if let Some(name) = self.servers_down.last() {
            cluster.servers.start_without(name, part).await;
            "start server without data"
        } else if let Some(node) = self.agents_down.last() {
            cluster.agents.run_without_data(node).await;
            "start agent without data"
        } else {
            "nothing"
        }
    }

    fn crash_agent(&mut self, cluster: &mut Cluster) -> &'static str {
        let Some(victim) = random::choose(&cluster.agents.up()) else {
            return "nothing";
        };
        let power = random::permille(400);
        cluster.agents.crash(&victim, power);
        self.agents_down.push(victim);
        if power {
            "node without power"
        } else {
            "killed agent"
        }
    }

    async fn start_agent(&mut self, cluster: &mut Cluster) -> &'static str {
        let Some(name) = self.agents_down.pop() else {
            return "nothing";
        };
        let renamed = random::permille(200);
        if renamed {
            cluster.agents.rename(&name);
        }
        cluster.agents.run(&name).await;
        if renamed {
            "start renamed machine"
        } else {
            "start agent"
        }
    }
}

fn cut_servers(cluster: &Cluster) -> &'static str {
    let all = cluster.servers.all();
    let Some(one) = random::choose(&all) else {
        return "nothing";
    };
    let others: Vec<String> = all.into_iter().filter(|name| *name != one).collect();
    let cut = match random::choose(&others) {
        Some(other) if random::permille(400) => vec![other],
        _ => others,
    };
    note!("{one} is cut off from {cut:?}");
    cut.iter().for_each(|other| cluster.wires.cut(&one, other));
    "cut server"
}

/// Cuts a node off from one server, or from all.
fn cut_agent(cluster: &Cluster) -> &'static str {
    let Some(node) = random::choose(&cluster.agents.all()) else {
        return "nothing";
    };
    let servers = cluster.servers.all();
    let cut = match random::choose(&servers) {
        Some(server) if random::permille(300) => vec![server],
        _ => servers,
    };
    note!("{node} is cut off from {cut:?}");
    cut.iter().for_each(|server| cluster.wires.cut(&node, server));
    "cut node"
}

/// Starts a copy of a server's disk.
async fn copy_server(cluster: &mut Cluster) -> &'static str {
    let Some(name) = random::choose(&cluster.servers.up()) else {
        return "nothing";
    };
    cluster.servers.start_copy(&name).await;
    "copied server"
}

async fn add_agent(cluster: &mut Cluster) -> &'static str {
    if cluster.agents.add().await {
        "new node"
    } else {
        "nothing"
    }
}

fn heal(cluster: &Cluster) -> &'static str {
    cluster.wires.heal();
    outages::start_engines(cluster);
    "heal"
}

fn slow_down(cluster: &Cluster) -> &'static str {
    let delay = random::choose(&[100..500, 100..500, 1000..8000, 5000..60_000]).unwrap_or(100..500);
    cluster.wires.set_delay(delay);
    "other delays"
}

async fn transfer(cluster: &Cluster) -> &'static str {
    if let Some(to) = random::choose(&cluster.servers.all())
        && let Err(status) = cluster.user.transfer(&cluster.sockets(), &to).await
    {
        note!("no transfer: {}", status.message());
    }
    "transfer"
}
