//! Benchmark: bytes that an idle server and an idle agent write in a day, counted at their block devices.

use std::time::Duration;

use skep_tests::{ControlPlane, Disk, Engine, Loopback, manifest};

use crate::{
    report::{Report, Row},
    rounds::wait,
};

const BOUND_MB: f64 = 50.0;
const MINUTE: Duration = Duration::from_secs(60);

/// Watches for `minutes`, with one backup in that time, and scales to a day.
pub(crate) fn run(report: &mut Report, minutes: usize) {
    let mut cluster = ControlPlane::new();
    let disks = [cluster.path("s0/data"), cluster.data_dir_of_next_agent()]
        .map(|directory| Disk::new(&directory, 2048));
    cluster.add_server(&Loopback, &["--backup-interval", &format!("{minutes}m")]);
    cluster.add_agent(&Loopback, &Engine::shared().host(), &[]);
    cluster.apply(&manifest::web("web", 10, ""));
    cluster.ok(&["rollout", "status", "deployment/web", "--timeout=5m"]);
    let before = disks.each_ref().map(Disk::bytes_written);
    for minute in 1..=minutes {
        wait(MINUTE);
        eprintln!("wear: {minute} of {minutes} minutes");
    }
    for ((role, disk), before) in ["server", "agent"].into_iter().zip(&disks).zip(before) {
        report.add(Row {
            bench: "wear",
            row: format!("written in an idle day by the {role}, 10 pods, against the bound"),
            ours: (disk.bytes_written() - before) as f64 / 1e6 * (24.0 * 60.0 / minutes as f64),
            peer: BOUND_MB,
            unit: "MB",
            aim: 1.0,
        });
    }
    // The daemons end before their disks are unmounted.
    for daemon in cluster.agents.iter_mut().chain(&mut cluster.servers) {
        daemon.kill();
    }
}
