//! The example's classes limit the operations and bytes per second of each volume.

use skep_tests::Cluster;

use super::{claim, sh, user};

/// The seconds that `dd` takes with these operands, this many times over.
fn seconds(cluster: &Cluster, times: u32, operands: &str) -> f64 {
    let now = "busybox cut -d ' ' -f 1 /proc/uptime";
    let outcome = sh(
        cluster,
        "db",
        &format!("set -e; {now}; for _ in $(busybox seq {times}); do busybox dd {operands}; done; {now}"),
    );
    assert_eq!(outcome.code, 0, "{outcome:?}");
    let stamps = Vec::from_iter(outcome.stdout.lines().map(|line| line.parse::<f64>().unwrap()));
    eprintln!("{times} times dd {operands}: {:.2} s", stamps[1] - stamps[0]);
    stamps[1] - stamps[0]
}

#[test]
fn a_class_limits_its_own_volumes() {
    let cluster = Cluster::start();
    cluster.apply(include_str!("../../../../examples/storage-classes.yaml"));
    cluster.apply(&claim("slow", "standard-hdd", ""));
    cluster.apply(&claim("fast", "io2-perf", ""));
    cluster.apply(&user("db", &["slow", "fast"]));
    // Each is the work of two seconds at 500 operations or 40 MiB.
    for (times, blocks) in [(1, "bs=4k count=1000"), (20, "bs=512k count=8")] {
        for files in [
            "if=/dev/zero of=/slow/a oflag=direct conv=notrunc",
            "if=/slow/a of=/dev/null iflag=direct",
        ] {
            let took = seconds(&cluster, times, &format!("{blocks} {files}"));
            assert!(took > 1.6, "{blocks} {files}: {took} s");
        }
    }
    // A slow disk would hide the other volume's rate.
    let id = cluster.object("pod/db")["status"]["containerStatuses"][0]["containerID"]
        .as_str()
        .unwrap()
        .replace("docker://", "");
    let format = "--format={{json .HostConfig.BlkioDeviceWriteIOps}}";
    let limits = cluster.engine.docker_lines(&["inspect", format, &id]).concat();
    assert!(limits.contains(":500}") && limits.contains(":16000}"), "{limits}");
}
