//! Runs the fuzz targets over their seeds and mutations of them.

use std::{fs, path::Path, time::Duration};

use nix::sys::{
    resource::{UsageWho, getrusage},
    time::TimeValLike,
};
use skep_tests::SeededRng;

#[path = "../../../fuzz/src/lib.rs"]
#[expect(unreachable_pub, reason = "a crate of its own to the fuzzers")]
mod targets;

/// Number of mutated seeds for each target.
const MUTATIONS: usize = 1200;

/// Processor time for an input of a few KiB on a slow machine.
const CPU_TIME_MAX: Duration = Duration::from_secs(5);

/// Of the whole process, because snapshots are decoded on threads of their own. nextest gives each test its own process.
fn cpu_time() -> Duration {
    let usage = getrusage(UsageWho::RUSAGE_SELF).expect("the usage of this process");
    let micros = (usage.user_time() + usage.system_time()).num_microseconds();
    Duration::from_micros(micros.unsigned_abs())
}

fn seeds(target: &str) -> Vec<Vec<u8>> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../fuzz/seeds")
        .join(target);
    let entries = fs::read_dir(&directory).expect("every target has seeds");
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("a seed").path()).collect();
    paths.sort();
    paths.iter().map(|path| fs::read(path).expect("a seed")).collect()
}

/// Changes, removes, repeats or copies bytes.
fn mutated(rng: &mut SeededRng, seeds: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = seeds[rng.index(seeds.len())].clone();
    for _ in 0..rng.between(1, 6) {
        let at = rng.index(bytes.len() + 1);
        let len = rng.index(16).min(bytes.len() - at);
        match rng.between(0, 5) {
            0 if at < bytes.len() => bytes[at] ^= 1 << rng.between(0, 8),
            1 => drop(bytes.drain(at..at + len)),
            2 => {
                let part = bytes[at..at + len].to_vec();
                bytes.splice(at..at, part.repeat(rng.index(8)));
            }
            3 => {
                let other = &seeds[rng.index(seeds.len())];
                let from = rng.index(other.len() + 1);
                let to = (from + rng.index(32)).min(other.len());
                bytes.splice(at..at + len, other[from..to].iter().copied());
            }
            _ => {
                let token: &[u8] = [
                    &b"\0"[..],
                    b"\"",
                    b"{",
                    b"]",
                    b"-1",
                    b"1e999",
                    b"null",
                    b"\xff",
                    b"&a",
                    b"*a",
                ][rng.index(10)];
                bytes.splice(at..at, token.iter().copied());
            }
        }
    }
    bytes
}

#[test]
fn any_input_is_decoded_or_refused() {
    for (name, target) in targets::TARGETS {
        let mut rng = SeededRng::new(name, 20_264);
        let seeds = seeds(name);
        let mutations: Vec<_> = (0..MUTATIONS).map(|_| mutated(&mut rng, &seeds)).collect();
        for bytes in seeds.iter().chain(&mutations) {
            let begin = cpu_time();
            let ended = std::panic::catch_unwind(|| target(bytes));
            let used = cpu_time() - begin;
            let shown = String::from_utf8_lossy(bytes);
            assert!(ended.is_ok(), "{name} panicked over {shown:?}");
            assert!(
                used < CPU_TIME_MAX,
                "{name} took {used:?} of processor time over {shown:?}"
            );
        }
    }
}
