//! The resource usage of an idle machine.

use std::fs;

use skep_tests::Cluster;

/// A number in the kernel's status of a process.
fn status(pid: u32, field: &str) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("it runs");
    let value = status.lines().find_map(|line| line.strip_prefix(field));
    let value = value.expect("the field").trim().trim_end_matches(" kB");
    value.parse().expect("a number")
}

/// A debug build has about 16 MiB, give or take one; the agent's checkpoint can take 21 MiB more: docs/develop/tuning.md#idle-memory-and-program-size
#[test]
fn a_machine_on_which_nothing_runs_takes_little_memory_of_its_own() {
    let cluster = Cluster::start();
    let own_kib = status(cluster.pid(), "RssAnon:");
    assert!(own_kib < 18 << 10, "{own_kib} KiB of heap and stacks");
    assert_eq!(
        status(cluster.pid(), "THP_enabled:"),
        0,
        "huge pages would multiply that"
    );
}
