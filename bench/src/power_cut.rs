//! Benchmark: the time from the end of a power cut until all pods answer on their published ports, with skep and with
//! the engine's own `--restart always`.
//!
//! The machines are namespaces: their processes are killed at once, but no kernel boots and the page cache stays warm.

use skep_tests::{SLEEPER, Site, as_soon_as, manifest};

use crate::{
    deploy::LIMIT,
    report::{Report, Row},
    rounds::{interleaved, timed},
};

const WITH_SKEP: u8 = 1;
const BARE: u8 = 2;
const FIRST_PORT: usize = 8000;

/// As under systemd, skep starts once the engine is ready. It tells a reboot from a crash by the boot id.
const START_SKEP: &str = "cat /proc/sys/kernel/random/uuid >/run/boot_id
    mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
    until docker version >/dev/null 2>&1; do sleep 0.02; done
    setsid skep up >>skep.log 2>&1 &";

pub(crate) fn run(report: &mut Report, rounds: usize, pods: usize) {
    let ports = FIRST_PORT..FIRST_PORT + pods;
    let await_answers = |site: &Site, machine| {
        for port in ports.clone() {
            let request = format!("curl -sf --max-time 1 http://192.168.99.{machine}:{port}/hostname");
            as_soon_as(&request, LIMIT, || {
                (site.outside(&request).code == 0).then_some(())
            });
        }
    };
    let mut site = Site::new();
    site.found(WITH_SKEP);
    site.boot(BARE);
    let mut documents = String::new();
    for port in ports.clone() {
        let container = format!(
            "{{name: main, image: '{SLEEPER}', command: [busybox, httpd, -f, -h, /etc], ports: [{{containerPort: 80, hostPort: {port}}}]}}"
        );
        documents += &(manifest::deployment(&format!("w{port}"), 1, &container, "") + "---\n");
        let run = format!("docker run -d --restart always -p {port}:80 {SLEEPER} busybox httpd -f -h /etc");
        assert_eq!(site.query(BARE, &run).code, 0, "{run}");
    }
    std::fs::write(site.shared("pods.yaml"), documents).expect("the directory takes files");
    site.ok(WITH_SKEP, "skep apply -f /mnt/pods.yaml >/dev/null");
    for machine in [WITH_SKEP, BARE] {
        await_answers(&site, machine);
        site.cut_power(machine);
    }
    let times = interleaved(rounds, &[WITH_SKEP, BARE], |&machine| {
        let seconds = timed(|| {
            site.switch_on(machine);
            if machine == WITH_SKEP {
                site.query(machine, START_SKEP);
            }
            await_answers(&site, machine);
        });
        eprintln!("power-cut: m{machine} serves after {seconds:.1} s");
        site.cut_power(machine);
        [seconds]
    });
    let row = format!("until {pods} pods serve, against the engine's `--restart always`");
    report.add(Row::new(
        "power-cut",
        row,
        times.map(|[seconds]| seconds),
        "s",
        1.0,
    ));
}
