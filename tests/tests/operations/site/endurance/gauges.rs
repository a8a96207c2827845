//! The resources of a machine that must level off, and how each is read.

use skep_tests::Site;

pub(super) struct Gauge {
    pub(super) name: &'static str,
    /// Prints the value. `$processes` are the directories of skep's processes in `/proc`.
    command: &'static str,
    /// The growth from the third quarter of a run to the last one that is taken for noise.
    pub(super) growth_max: u64,
    /// Events, history and the log fill it up to their limits, while a count returns to its base after each round.
    pub(super) fills_up: bool,
}

pub(super) const GAUGES: [Gauge; 9] = [
    size(
        "memory, KiB",
        "for one in $processes; do cat $one/status; done | awk '/^RssAnon/ { sum += $2 } END { print sum }'",
    ),
    size("skep's disk, KiB", "du -skx /var/lib/skep | cut -f1"),
    size("the engine's disk, KiB", "du -skx /var/lib/docker | cut -f1"),
    // The log keeps each of its files open, so their number rises and falls with skep's disk.
    count(
        "open files",
        "for one in $processes; do ls -l $one/fd; done | grep -vc /server/log/",
        8,
    ),
    count(
        "threads",
        "for one in $processes; do ls $one/task; done | wc -l",
        4,
    ),
    count("lines of rules", "nft list ruleset | wc -l", 4),
    count("interfaces", "ip -o link | wc -l", 2),
    // Those with a master come from the host's other work.
    count("mounts", "grep -vc ' master:' /proc/self/mountinfo", 6),
    count("containers", "docker ps -aq | wc -l", 2),
];

const fn size(name: &'static str, command: &'static str) -> Gauge {
    Gauge {
        name,
        command,
        growth_max: 4096,
        fills_up: true,
    }
}

const fn count(name: &'static str, command: &'static str, growth_max: u64) -> Gauge {
    Gauge {
        name,
        command,
        growth_max,
        fills_up: false,
    }
}

impl Gauge {
    pub(super) fn read(&self, site: &Site, machine: u8) -> u64 {
        let processes = "processes=$(pgrep -f '^[^ ]*(skep|exe) (up|netd|ingress)' | sed 's,^,/proc/,')";
        let outcome = site.query(machine, &format!("{processes}; {}", self.command));
        let value = outcome.stdout.trim().parse().unwrap_or_default();
        assert!(value > 0, "{}: {outcome:?}", self.name);
        value
    }

    /// The level in each quarter of the readings: the peak of a size, and the median of a count. A drain moves pods, and with
    /// them the counts of two machines for one round, and in a short run not every quarter has one.
    pub(super) fn levels(&self, readings: &[u64]) -> [u64; 4] {
        assert!(readings.len() >= 4, "fewer than four rounds: raise SKEP_MINUTES");
        [0, 1, 2, 3].map(|quarter| {
            let mut part =
                readings[quarter * readings.len() / 4..(quarter + 1) * readings.len() / 4].to_vec();
            part.sort_unstable();
            let last = part.len() - 1;
            part[if self.fills_up { last } else { last / 2 }]
        })
    }
}

#[test]
fn a_leak_raises_the_level_of_a_count_and_a_drain_does_not() {
    let files = count("open files", "", 8);
    let mut readings = [105; 15];
    readings[9] = 93;
    readings[14] = 117;
    assert_eq!(files.levels(&readings), [105; 4]);
    let leaking = Vec::from_iter((0..15).map(|round| 105 + 3 * round));
    assert_eq!(files.levels(&leaking), [108, 117, 129, 141]);
}
