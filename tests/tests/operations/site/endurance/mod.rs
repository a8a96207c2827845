//! Three machines under churn and traffic for `SKEP_MINUTES`: no request is lost, no alarm is raised, and memory, files, disk and rules level off.

mod gauges;

use std::{
    collections::BTreeMap,
    env, fs,
    time::{Duration, Instant},
};

use skep_tests::{SLEEPER, Site, eventually};

use self::gauges::GAUGES;
use super::{
    notifications::{heard, start_receiver},
    traffic::{self, lost_requests, requests},
};

const MACHINES: [u8; 3] = [1, 2, 3];

const ROUND: Duration = Duration::from_secs(40);
const ROUNDS_PER_DRAIN: u32 = 5;
/// With these, the history reaches its limit early, and each quarter of a full run sees the log grow and be purged twice.
const HISTORY_SIZE: &str = "16Mi";
const BALLAST_BYTES: u32 = 400_000;
const BALLASTS_PER_ROUND: u32 = 5;
/// Events are kept for an hour, so a shorter run cannot judge memory and disk.
const FULL_MINUTES: u64 = 120;

/// By the index of the gauge, and the machine.
type Readings = BTreeMap<(usize, u8), Vec<u64>>;

#[test]
#[ignore = "two hours: ./dev endurance"]
fn no_request_is_lost_and_resources_level_off() {
    let minutes =
        env::var("SKEP_MINUTES").map_or(FULL_MINUTES, |text| text.parse().expect("a number of minutes"));
    let site = under_traffic();
    let _receiver = start_receiver(&site);
    site.until(
        1,
        "skep status notify hook --webhook http://192.168.99.254:8080/hook",
    );
    let end = Instant::now() + Duration::from_mins(minutes);
    let mut readings = Readings::new();
    let mut silent = Vec::new();
    let mut alarms = Vec::new();
    for round in (1..).take_while(|_| Instant::now() < end) {
        let began = Instant::now();
        let before = requests(&site).len();
        churn(&site, round);
        eventually("the round ends", Duration::MAX, || {
            (began.elapsed() >= ROUND).then_some(())
        });
        let recent = requests(&site).split_off(before);
        let is_silent = |machine: &&u8| !recent.contains(&format!("ok 192.168.99.{machine}"));
        silent.extend(
            MACHINES
                .iter()
                .filter(is_silent)
                .map(|machine| format!("m{machine} got no answer in round {round}")),
        );
        alarms.extend(false_alarm(&site, round));
        measure(&site, round, &mut readings);
    }
    let notices = heard(&site, "/hook")
        .into_iter()
        .filter(|notice| notice["test"] != true);
    alarms.extend(notices.map(|notice| format!("the receiver has heard: {notice}")));
    eprintln!("{} false alarms", alarms.len());
    let faults = [
        growths(&readings, minutes >= FULL_MINUTES),
        lost_requests(&site),
        silent,
        alarms,
    ]
    .concat();
    assert!(faults.is_empty(), "{faults:#?}");
}

fn under_traffic() -> Site {
    let mut site = Site::new();
    traffic::start(&mut site, &MACHINES, &format!("--history-size {HISTORY_SIZE}"));
    let tenant = include_str!("tenant.yaml").replace("$IMAGE", SLEEPER);
    fs::write(site.shared("tenant.yaml"), tenant).expect("a writable directory");
    site
}

/// A namespace comes and goes, and the web servers are replaced: by a rollout, or by a drain.
fn churn(site: &Site, round: u32) {
    let machine = MACHINES[round as usize % MACHINES.len()];
    let replace = if round.is_multiple_of(ROUNDS_PER_DRAIN) {
        format!("skep drain m{machine} --ignore-daemonsets; skep uncordon m{machine}")
    } else {
        "skep rollout restart deployment/web".into()
    };
    let commands = format!(
        "{replace}
        tenant=tenant-{round}; skep create namespace $tenant; skep apply -n $tenant -f /mnt/tenant.yaml
        for n in $(seq {BALLASTS_PER_ROUND}); do
            head -c {BALLAST_BYTES} /dev/urandom >ballast; skep create configmap ballast-$n -n $tenant --from-file ballast
        done
        skep wait -n $tenant --for=condition=Complete job/work --timeout 3m; skep logs -n $tenant job/work | grep sesame
        skep delete namespace $tenant; skep rollout status deployment/web; skep exec daemonset/client -- sh -c :"
    );
    let outcome = site.query(machine, &commands);
    assert_eq!(outcome.code, 0, "round {round}: {outcome:?}");
}

/// Between two rounds nothing is wrong. The servers take turns to say so.
fn false_alarm(site: &Site, round: u32) -> Option<String> {
    let machine = MACHINES[round as usize % MACHINES.len()];
    let status = site.query(machine, "skep status --check");
    let findings = status.stdout.split("\nNodes").next().unwrap_or_default();
    let alarm = format!(
        "after round {round}, m{machine} says: {findings}{}",
        status.stderr
    );
    (status.code != 0)
        .then_some(alarm)
        .inspect(|alarm| eprintln!("{alarm}"))
}

fn measure(site: &Site, round: u32, readings: &mut Readings) {
    for machine in MACHINES {
        let values = GAUGES.map(|gauge| gauge.read(site, machine));
        eprintln!("round {round}, m{machine}: {values:?}");
        for (gauge, value) in values.into_iter().enumerate() {
            readings.entry((gauge, machine)).or_default().push(value);
        }
    }
}

/// Prints all levels, and returns those that still grow.
fn growths(readings: &Readings, is_full_run: bool) -> Vec<String> {
    let mut growing = Vec::new();
    for ((index, machine), values) in readings {
        let gauge = &GAUGES[*index];
        let levels = gauge.levels(values);
        let line = format!("{} on m{machine}, by quarter: {levels:?}", gauge.name);
        eprintln!("{line}");
        if (is_full_run || !gauge.fills_up) && levels[3] > levels[2] + gauge.growth_max {
            growing.push(line);
        }
    }
    growing
}
