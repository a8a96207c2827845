//! `skep sim`: simulates a whole cluster.

use std::{
    io::{self, IsTerminal, Write},
    path::Path,
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::{Context as _, anyhow};
use clap::Args;
use skep_api::duration;
use skep_client::text::read_text;
use skep_simulator::{Scenario, Simulation, Span};

use crate::{
    manifests,
    output::{self, json, yaml},
};

/// Arguments of `skep sim`.
#[derive(Args, Debug)]
#[command(
    about = "Simulate a cluster from a scenario; for a running one, use `what-if`",
    long_about = "\
Simulate a whole cluster. To ask about a running one, use `skep what-if`.

Scheduler and controllers are the real ones; nodes and pods are simulated. The result depends only
on the scenario and the seed. No cluster is contacted or changed.

A scenario is the first document of a YAML file. The documents after it, and those of the other
files, are deployed at the beginning:

  apiVersion: skep.io/v1
  kind: Scenario
  title: what it shows
  duration: 10m               # simulated time
  seed: 1                     # for random choices
  timing: { write: 5ms, start: 2s, stop: 1s, heartbeat: 10s, provision: 90s }
  policy:                     # like the flags of `skep up`
    { scoring: Spread, rebalance: false, rebalancePerMinute: 6, rebalanceAtOnce: 2 }
  nodes:
    - name: general           # general-1, general-2, ...
      count: 6
      pool: general
      zones: [a, b, c]
      resources: { cpu: \"4\", memory: 16Gi, nvidia.com/gpu: \"1\" }
      labels: {}
      taints: []
  steps:                      # each has a time and one action
    - { at: 1m, fail: { names: [general-1] } }     # also: { labels: {...}, any: 2 }
    - { at: 3m, recover: { names: [general-1] } }
    - { at: 4m, scale: { of: deployment/web, replicas: 9 } }
    - { at: 5m, apply: [ { apiVersion: v1, kind: Pod, ... } ] }
    - { at: 6m, delete: [ deployment/web ] }       # or deployment/NAMESPACE/NAME
    - { at: 7m, join: { name: extra, count: 2, resources: { cpu: \"4\", memory: 16Gi } } }
    - { at: 8m, cordon: { names: [general-2] } }   # also uncordon, remove
  load:                       # what autoscalers see: totals over the pods
    - { of: deployment/web, metric: cpu, ramp: true, repeat: 24h,
        values: [[0s, 500m], [5m, 6], [8m, null]] }
    - { of: deployment/web, metric: memory, perPod: 100Mi,
        file: memory.csv }                         # or a Prometheus range query

A pod's annotations sim.skep.io/start and sim.skep.io/runs-for set how long it takes to start, and
after which time it succeeds.",
    after_help = "\
Examples:
  skep sim examples/sim/edge.yaml
  skep sim examples/sim/edge.yaml --seed 7 --timeline
  # Pods and nodes under a day's load, and what they cost
  skep sim examples/sim/autoscaling.yaml
  # What would happen if a node of this cluster were lost
  skep get nodes,deployments -A -o yaml > live.yaml
  skep sim lost-node.yaml live.yaml -o json"
)]
pub(crate) struct SimArgs {
    /// Scenario, or - for standard input; further files are deployed at its beginning
    #[arg(required = true, value_name = "FILE")]
    files: Vec<String>,
    /// Random seed, overriding the scenario's
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
    /// Simulated time, overriding the scenario's
    #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse)]
    length: Option<Duration>,
    /// Print the timeline of events before the report
    #[arg(long)]
    timeline: bool,
    /// Output format of the report: json or yaml
    #[arg(short, long, value_parser = ["json", "yaml"], hide_possible_values = true, value_name = "FORMAT")]
    output: Option<String>,
}

/// Runs the scenario and prints the report.
///
/// # Errors
/// If a file cannot be read, the scenario is invalid, or one of its steps fails.
pub(crate) fn run(args: &SimArgs) -> anyhow::Result<ExitCode> {
    let mut files = args.files.iter();
    let first = files.next().context("name a scenario")?;
    let mut scenario = Scenario::read(&text(first)?).with_context(|| first.clone())?;
    for file in files {
        scenario.deploy(&text(file)?, file)?;
    }
    for load in &mut scenario.load {
        let Some(file) = &load.file else { continue };
        let path = Path::new(first).with_file_name(file);
        load.read_recording(&read_text(&path)?)
            .map_err(|why| anyhow!("{}: {why}", path.display()))?;
    }
    if let Some(length) = args.length {
        scenario.duration = Span(length);
    }
    let end = scenario.duration.0;
    let mut simulation = Simulation::new(scenario, args.seed).with_context(|| first.clone())?;
    let mut progress = Progress::new(end);
    let played = simulation.run(|now| progress.show(now));
    progress.clear();
    played.with_context(|| first.clone())?;
    let report = simulation.report();
    let shown = match args.output.as_deref() {
        Some("json") => json(&serde_json::to_value(&report)?)?,
        Some(_) => yaml(&serde_json::to_value(&report)?)?,
        None => {
            let mut shown = String::new();
            if args.timeline {
                simulation.timeline().for_each(|line| shown += &(line + "\n"));
                shown += "\n";
            }
            shown + &report.to_string()
        }
    };
    output::write(&shown)?;
    Ok(ExitCode::SUCCESS)
}

fn text(file: &str) -> anyhow::Result<String> {
    if file == "-" {
        return manifests::read_stdin();
    }
    read_text(Path::new(file))
}

/// Interval between progress messages without a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// Reports the progress: on a terminal in one changing line, otherwise with a message now and then.
struct Progress {
    end: Duration,
    terminal: bool,
    shown: Option<u128>,
    printed_at: Instant,
}

impl Progress {
    fn new(end: Duration) -> Self {
        Self {
            end,
            terminal: io::stderr().is_terminal(),
            shown: None,
            printed_at: Instant::now(),
        }
    }

    fn show(&mut self, now: Duration) {
        let percent = now.as_millis() * 100 / self.end.as_millis().max(1);
        let has_changed = self.shown != Some(percent);
        if !has_changed || !self.terminal && self.printed_at.elapsed() < LINE_INTERVAL {
            return;
        }
        self.shown = Some(percent);
        self.printed_at = Instant::now();
        let now = duration::human(now);
        let end = duration::human(self.end);
        let (before, after) = if self.terminal {
            ("\r\x1b[K", "")
        } else {
            ("", "\n")
        };
        // A closed terminal does not matter.
        write!(
            io::stderr(),
            "{before}simulated {now} of {end} ({percent} %){after}"
        )
        .ok();
    }

    fn clear(&self) {
        if self.shown.is_some() && self.terminal {
            write!(io::stderr(), "\r\x1b[K").ok();
        }
    }
}
