//! `./dev bench`: compares skep with other programs in the same run. [`USAGE`] lists benchmarks and options.

use std::{num::NonZero, process::ExitCode};

mod apps;
mod backup;
mod bundle;
mod certificates;
mod control_plane;
mod cronjobs;
mod deploy;
mod endtoend;
mod failover;
mod fleet;
mod footprint;
mod headline;
mod idle;
mod images;
mod metrics;
mod network;
mod node;
mod objects;
mod peers;
mod power_cut;
mod process;
mod report;
mod rest;
mod rounds;
mod scale;
mod scheduler;
mod sim_agents;
mod standing;
mod state;
mod store;
mod wear;
mod workloads;

use report::Report;

const USAGE: &str = "usage: bench NAME... [--json] [--rounds N] [SIZE...]
  NAME           SIZE and its default
  apps           --objects 200
  backup         --objects 100 (files of 10 MB)
  churn          --objects 1000 (namespaces)
  control-plane  --objects 20000
  cronjobs       --objects 10000 (with ten finished Jobs each)
  density        --pods 500
  deploy         --pods 50
  endtoend       --nodes 500 --pods 15000
  fleet          --nodes 2000 (sites)
  images         --nodes 10
  job            --pods 1000
  metrics        --nodes 5000 --pods 100000
  peers          --pods 50
  power-cut      --pods 30
  rest           --pods 10000
  rollout        --pods 50
  scale          --objects 100000
  services       --services 10000 (with five endpoints each)
  stack          --services 10
  standing       --agents 1000
  wear           --minutes 60
  bundle, dns, failover, headline, idle, ingress, mesh, node, scheduler, state, store, traffic";

/// The numbers on the command line.
#[derive(Clone, Copy, Default)]
struct Numbers {
    rounds: Option<usize>,
    minutes: Option<usize>,
    agents: Option<usize>,
    objects: Option<usize>,
    nodes: Option<usize>,
    pods: Option<usize>,
    services: Option<usize>,
}

impl Numbers {
    /// The field for the number of this option.
    fn slot(&mut self, option: &str) -> Option<&mut Option<usize>> {
        match option {
            "--rounds" => Some(&mut self.rounds),
            "--minutes" => Some(&mut self.minutes),
            "--agents" => Some(&mut self.agents),
            "--objects" => Some(&mut self.objects),
            "--nodes" => Some(&mut self.nodes),
            "--pods" => Some(&mut self.pods),
            "--services" => Some(&mut self.services),
            _ => None,
        }
    }
}

fn benchmark(name: &str) -> Option<fn(&mut Report, Numbers)> {
    Some(match name {
        "apps" => |report, n| apps::run(report, n.rounds.unwrap_or(9), n.objects.unwrap_or(200)),
        "backup" => |report, n| backup::run(report, n.rounds.unwrap_or(3), n.objects.unwrap_or(100)),
        "bundle" => |report, n| bundle::run(report, n.rounds.unwrap_or(3)),
        "churn" => |report, n| node::churn(report, n.objects.unwrap_or(1000)),
        "control-plane" => |report, n| control_plane::run(report, n.objects.unwrap_or(20_000)),
        "cronjobs" => |report, n| cronjobs::run(report, n.objects.unwrap_or(10_000)),
        "density" => |report, n| node::density(report, n.pods.unwrap_or(500).max(2)),
        "deploy" => |report, n| deploy::run(report, n.rounds.unwrap_or(1), n.pods.unwrap_or(50)),
        "dns" => |report, n| network::dns::run(report, n.rounds.unwrap_or(9)),
        "endtoend" => |report, n| endtoend::run(report, endtoend::Size::new(n.nodes, n.pods)),
        "failover" => |report, n| failover::run(report, n.rounds),
        "fleet" => |report, n| fleet::run(report, n.rounds.unwrap_or(5), n.nodes.unwrap_or(2000).max(2)),
        "headline" => |report, _| headline::run(report),
        "idle" => |report, _| idle::run(report),
        "images" => |report, n| images::run(report, n.nodes.unwrap_or(10)),
        "ingress" => |report, n| network::ingress::run(report, n.rounds.unwrap_or(3)),
        "job" => |report, n| workloads::job(report, n.rounds.unwrap_or(1), n.pods.unwrap_or(1000)),
        "metrics" => |report, n| metrics::run(report, n.nodes.unwrap_or(5000), n.pods.unwrap_or(100_000)),
        "node" => |report, _| node::beside_swarm(report),
        "peers" => |report, n| peers::run(report, n.rounds.unwrap_or(3), n.pods.unwrap_or(50)),
        "power-cut" => |report, n| power_cut::run(report, n.rounds.unwrap_or(3), n.pods.unwrap_or(30)),
        "rest" => |report, n| rest::run(report, n.rounds.unwrap_or(5), n.pods.unwrap_or(10_000)),
        "rollout" => |report, n| workloads::rollout(report, n.rounds.unwrap_or(1), n.pods.unwrap_or(50)),
        "scale" => |report, n| scale::run(report, n.objects),
        "scheduler" => |report, _| scheduler::run(report),
        "services" => {
            |report, n| network::services::run(report, n.rounds.unwrap_or(5), n.services.unwrap_or(10_000))
        }
        "stack" => |report, n| workloads::stack(report, n.rounds.unwrap_or(3), n.services.unwrap_or(10)),
        "standing" => |report, n| standing::run(report, n.agents),
        "state" => |report, _| state::run(report),
        "store" => |report, n| store::run(report, n.rounds),
        "mesh" => |report, n| network::mesh::run(report, n.rounds.unwrap_or(5)),
        "traffic" => |report, n| network::traffic::run(report, n.rounds.unwrap_or(15)),
        "wear" => |report, n| wear::run(report, n.minutes.unwrap_or(60)),
        _ => return None,
    })
}

fn main() -> ExitCode {
    let mut report = Report::default();
    let mut numbers = Numbers::default();
    let mut benchmarks = Vec::new();
    let mut args = std::env::args().skip(1);
    while let Some(arg) = args.next() {
        if let Some(slot) = numbers.slot(&arg) {
            *slot = args.next().and_then(|count| count.parse().ok()).map(NonZero::get);
            if slot.is_none() {
                return usage(&format!("{arg} takes a positive number"));
            }
        } else if arg == "--json" {
            report.json = true;
        } else if let Some(run) = benchmark(&arg) {
            benchmarks.push(run);
        } else {
            return usage(&format!("no benchmark is called {arg}"));
        }
    }
    if benchmarks.is_empty() {
        return usage("name at least one benchmark");
    }
    for run in benchmarks {
        run(&mut report, numbers);
    }
    report.finish();
    ExitCode::SUCCESS
}

fn usage(problem: &str) -> ExitCode {
    eprintln!("bench: {problem}\n{USAGE}");
    ExitCode::from(2)
}
