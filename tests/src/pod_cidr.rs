//! Reserves ranges of pod addresses that no other test on this machine uses.

use std::{
    collections::HashSet,
    env,
    fs::{self, File},
    process::{Command, Stdio},
    sync::{Mutex, PoisonError},
};

/// The first second octet: ranges are `10.100.0.0/16` and so on.
const FIRST: u8 = 100;
const BLOCKS: u8 = 140;

/// Locked while this process lives; the kernel releases the locks however it ends.
static RESERVED: Mutex<Vec<File>> = Mutex::new(Vec::new());

/// Reserves a `/16` such as `10.100.0.0/16` for the pods of one cluster until this process ends: tests in several processes
/// share one engine.
///
/// No other process has reserved it, and no network of the machine's engine is in it. A process never uses a range twice,
/// and each process starts with another one: the last request of a killed agent may create a network after its test has
/// cleaned up, and after the next test has checked the engine.
///
/// # Panics
/// If all ranges are taken.
pub(crate) fn reserve() -> String {
    let directory = env::temp_dir().join("skep-test-blocks");
    fs::create_dir_all(&directory).expect("a directory for the reservations");
    let used = second_octets_in_use();
    let begin = std::process::id() % u32::from(BLOCKS);
    let free = (begin..begin + u32::from(BLOCKS))
        .map(|block| FIRST + u8::try_from(block % u32::from(BLOCKS)).expect("less than the number of blocks"))
        .filter(|octet| !used.contains(octet))
        .find_map(|octet| {
            let file = File::create(directory.join(octet.to_string())).expect("a reservation");
            file.try_lock().is_ok().then_some((octet, file))
        });
    let (octet, file) = free.expect("a free block: remove stale networks with `docker network prune`");
    RESERVED.lock().unwrap_or_else(PoisonError::into_inner).push(file);
    format!("10.{octet}.0.0/16")
}

/// `x` of every network `10.x.…` of the machine's engine; empty if it does not answer.
fn second_octets_in_use() -> HashSet<u8> {
    let docker = |args: &[&str]| {
        let output = Command::new("docker").args(args).stdin(Stdio::null()).output();
        output.map_or_default(|output| String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let ids = docker(&["network", "ls", "-q"]);
    let format = "{{range .IPAM.Config}}{{println .Subnet}}{{end}}";
    // Networks that are removed between the two commands are omitted, as they should be.
    let inspect: Vec<&str> = ["network", "inspect", "--format", format]
        .into_iter()
        .chain(ids.lines())
        .collect();
    docker(&inspect)
        .lines()
        .filter_map(|subnet| subnet.strip_prefix("10.")?.split('.').next()?.parse().ok())
        .collect()
}
