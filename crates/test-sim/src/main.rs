//! Simulates whole clusters with random failures. The result depends only on the seed, so a failure can be repeated.

#![expect(clippy::unwrap_used, reason = "a simulation that fails says where")]

mod child;
mod cluster;
mod hermetic;
mod mutant;
mod parent;
mod random;
mod store;
mod trace;
mod world;

use std::{path::PathBuf, process::ExitCode};

use clap::{Parser, ValueEnum};
use mutant::Mutant;

/// Simulates clusters with random failures. The result depends only on the seed.
#[derive(Debug, Parser)]
struct Args {
    /// Run seeds 1 to N
    #[arg(long, value_name = "N", default_value_t = 8, conflicts_with = "seed")]
    seeds: u64,
    /// First seed
    #[arg(long, value_name = "SEED", default_value_t = 1, conflicts_with = "seed")]
    from: u64,
    /// Run only this seed, and print the end of the trace if it fails
    #[arg(long, value_name = "SEED")]
    seed: Option<u64>,
    /// Run only this layer
    #[arg(long, value_enum)]
    layer: Option<Layer>,
    /// Number of concurrent simulations [default: one for each CPU]
    #[arg(long, value_name = "N")]
    jobs: Option<usize>,
    /// Write the trace to this file; with several seeds, to a directory
    #[arg(long, value_name = "PATH")]
    trace: Option<PathBuf>,
    /// Inject a fault that an invariant has to detect
    #[arg(long, value_enum, value_name = "FAULT", hide = true)]
    mutate: Option<Mutant>,
    /// Delay threads outside of the simulation now and then, as on a busy machine: the result must not change
    #[arg(long)]
    lag: bool,
    /// Run in this process; used internally for each seed
    #[arg(long, hide = true, requires = "seed", requires = "layer")]
    child: bool,
}

/// The simulated part of skep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Layer {
    /// Three to five stores, clients and watchers
    Store,
    /// Three servers and a few nodes, with pods
    Cluster,
    /// The same, with rollouts, stateful sets, daemon sets, jobs and cron jobs
    Workloads,
}

impl Layer {
    const ALL: [Self; 3] = [Self::Store, Self::Cluster, Self::Workloads];

    fn name(self) -> &'static str {
        match self {
            Self::Store => "store",
            Self::Cluster => "cluster",
            Self::Workloads => "workloads",
        }
    }
}

fn main() -> ExitCode {
    let args = Args::parse();
    match (args.child, args.layer, args.seed) {
        (true, Some(layer), Some(seed)) => {
            args.mutate.inspect(|fault| fault.choose());
            if args.lag {
                hermetic::lag();
            }
            child::run(layer, seed, args.trace.as_deref())
        }
        _ => parent::run(&args),
    }
}
