//! Both versions of cgroups, `/proc`, and rates.

use std::time::Duration;

use skep_observe_metrics::{kernel, report::derive_rates};
use skep_proto::Usage;

/// `files` are by their path below `/sys/fs/cgroup`.
fn read(membership: &str, files: &[(&str, &str)]) -> Usage {
    let mut usage = Usage::default();
    for (path, file) in kernel::cgroup_files(membership, "c0ffee").unwrap() {
        let found = files
            .iter()
            .find(|(name, _)| path.trim_start_matches(['.', '/']) == *name);
        (file.parse)(found.unwrap_or_else(|| panic!("no file {path}")).1, &mut usage);
    }
    usage
}

fn expected() -> Usage {
    Usage {
        cpu_nanos_total: 7000,
        periods_total: 10,
        throttled_periods_total: 4,
        throttled_nanos_total: 2000,
        memory_bytes: 1000,
        working_set_bytes: 700,
        rss_bytes: 400,
        cache_bytes: 500,
        read_bytes_total: 11,
        written_bytes_total: 22,
        oom_kills_total: 3,
        ..Usage::default()
    }
}

#[test]
fn version_1_is_read_beside_an_empty_unified_hierarchy() {
    let membership = "7:blkio:/c0ffee\n4:memory:/c0ffee\n3:cpuset:/\n2:cpu,cpuacct:/c0ffee\n0::/c0ffee\n";
    let files = [
        ("cpuacct/c0ffee/cpuacct.usage", "7000\n"),
        (
            "cpu/c0ffee/cpu.stat",
            "nr_periods 10\nnr_throttled 4\nthrottled_time 2000\n",
        ),
        ("memory/c0ffee/memory.usage_in_bytes", "1000\n"),
        (
            "memory/c0ffee/memory.stat",
            "inactive_file 1\ntotal_cache 500\ntotal_rss 400\ntotal_rss_huge 9\ntotal_inactive_file 300\n",
        ),
        (
            "memory/c0ffee/memory.oom_control",
            "oom_kill_disable 0\nunder_oom 0\noom_kill 3\n",
        ),
        (
            "blkio/c0ffee/blkio.throttle.io_service_bytes_recursive",
            "8:0 Read 10\n8:0 Write 20\n8:0 Total 30\n8:16 Read 1\n8:16 Write 2\nTotal 33\n",
        ),
    ];
    assert_eq!(read(membership, &files), expected());
}

#[test]
fn version_2_is_read_for_the_container_and_not_its_child_cgroup() {
    let files = [
        (
            "docker-c0ffee.scope/cpu.stat",
            "usage_usec 7\nuser_usec 5\nnr_periods 10\nnr_throttled 4\nthrottled_usec 2\n",
        ),
        ("docker-c0ffee.scope/memory.current", "1000\n"),
        (
            "docker-c0ffee.scope/memory.stat",
            "anon 400\nfile 500\nfile_mapped 8\nanon_thp 9\ninactive_file 300\nactive_file 200\n",
        ),
        (
            "docker-c0ffee.scope/memory.events",
            "max 9\noom 5\noom_kill 3\noom_group_kill 0\n",
        ),
        (
            "docker-c0ffee.scope/io.stat",
            "8:0 rbytes=10 wbytes=20 rios=1 wios=1 dbytes=7 dios=1\n8:16 rbytes=1 wbytes=2\n",
        ),
    ];
    assert_eq!(read("0::/docker-c0ffee.scope/init.scope\n", &files), expected());
    assert!(kernel::cgroup_files("0::/user.slice\n", "c0ffee").is_none());
}

#[test]
fn a_machine_is_not_busy_while_idle_waiting_or_stolen_from() {
    let meminfo =
        "MemTotal:  100 kB\nMemFree:  10 kB\nMemAvailable:  60 kB\nCached:  5 kB\nSwapCached:  7 kB\n";
    let usage = kernel::machine(
        "cpu  50 10 30 999 999 4 6 999 0 0\ncpu0 1\n",
        meminfo,
        "pgpgin 2\n",
    )
    .unwrap();
    assert_eq!(usage.cpu_nanos_total, 1_000_000_000);
    assert_eq!(
        [usage.working_set_bytes, usage.cache_bytes, usage.read_bytes_total],
        [40 << 10, 5 << 10, 2 << 10]
    );
    assert_eq!(kernel::machine("", "", ""), None);
}

#[test]
fn an_interface_is_found_by_its_whole_name() {
    let devices = "eth0.7: 9 9 9 9 0 0 0 0 9 9 9 9\n  eth0:100 2 3 4 0 0 0 0 500 6 7 8 0 0 0 0\n";
    let usage = kernel::interfaces(devices)["eth0"];
    assert_eq!(usage.received.unwrap().bytes_total, 100);
    assert_eq!(usage.transmitted.unwrap().dropped_total, 8);
}

#[test]
fn a_total_that_was_reset_gives_no_rate() {
    let rate = |totals: [u64; 2]| {
        let [before, mut after] = totals.map(|cpu_nanos_total| Usage {
            cpu_nanos_total,
            ..Usage::default()
        });
        derive_rates(&mut after, &before, Duration::from_secs(10));
        (after.window_millis, after.nanocores)
    };
    assert_eq!(rate([1000, 6000]), (10_000, 500));
    assert_eq!(rate([6000, 1000]), (0, 0));
}
