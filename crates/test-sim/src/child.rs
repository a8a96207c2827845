//! Runs a single simulation in its own process, so that no other one can influence it.

use std::{
    panic,
    path::{Path, PathBuf},
    thread,
};

use tempfile::TempDir;

use crate::{Layer, cluster, hermetic, store, trace};

/// Runs a seed and prints one line. The trace is written to `file`; if the seed fails, the end of the trace is printed.
pub(crate) fn run(layer: Layer, seed: u64, file: Option<&Path>) -> ! {
    let directory = directory();
    hermetic::seal_randomness(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ layer as u64);
    trace::take_log(directory.path());
    fail_on_panic(file.map(Path::to_owned), directory.path().to_owned());
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .unwrap();
    let simulation = async {
        hermetic::seal_clock();
        hermetic::check();
        match layer {
            Layer::Store => store::run(directory.path()).await,
            Layer::Cluster => cluster::run(directory.path()).await,
            Layer::Workloads => cluster::workloads::run(directory.path()).await,
        }
    };
    let summary = runtime.block_on(simulation);
    let (lines, sum) = trace::sum();
    println!("{summary}; trace of {lines} lines, {sum:08x}");
    exit(0, file, directory.path())
}

/// Exits without waiting for remaining tasks.
fn exit(code: i32, file: Option<&Path>, directory: &Path) -> ! {
    if let Some(file) = file {
        trace::write_to(file).expect("the trace can be written");
    }
    std::fs::remove_dir_all(directory).ok();
    std::process::exit(code)
}

/// In memory if possible: the disk's speed is not simulated.
fn directory() -> TempDir {
    TempDir::with_prefix_in("skep-sim-", "/dev/shm").unwrap_or_else(|_| tempfile::tempdir().unwrap())
}

/// A panic in any task ends the simulation, as nobody may be awaiting that task.
fn fail_on_panic(file: Option<PathBuf>, directory: PathBuf) {
    let simulation = thread::current().id();
    panic::set_hook(Box::new(move |info| {
        if thread::current().id() != simulation {
            eprintln!("{info}");
            return;
        }
        trace::note!("PANIC {info}");
        let (lines, sum) = trace::sum();
        println!(
            "FAILED {info}; trace of {lines} lines, {sum:08x}; it ends with\n{}",
            trace::tail()
        );
        exit(1, file.as_deref(), &directory);
    }));
}
