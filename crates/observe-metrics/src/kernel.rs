//! Parses the kernel's accounting files: cgroup v1 and v2, and `/proc`.

use std::collections::BTreeMap;

use skep_proto::{NetworkCounters, NetworkUsage, Usage};

/// `/proc` counts CPU time in hundredths of a second.
const TICK_NANOS: u64 = 10_000_000;

/// A file of a cgroup.
#[derive(Debug)]
pub struct CgroupFile {
    /// The v1 controller; empty for the unified hierarchy.
    controller: &'static str,
    name: &'static str,
    /// False if a reading is of use without it.
    pub required: bool,
    /// Adds the file's figures to a reading; files are read in the order of [`cgroup_files`].
    pub parse: fn(&str, &mut Usage),
}

impl CgroupFile {
    const fn required(controller: &'static str, name: &'static str, parse: fn(&str, &mut Usage)) -> Self {
        Self {
            controller,
            name,
            required: true,
            parse,
        }
    }

    const fn optional(controller: &'static str, name: &'static str, parse: fn(&str, &mut Usage)) -> Self {
        Self {
            required: false,
            ..Self::required(controller, name, parse)
        }
    }
}

const V1: &[CgroupFile] = &[
    CgroupFile::required("cpuacct", "cpuacct.usage", |text, usage| {
        usage.cpu_nanos_total = number(text);
    }),
    CgroupFile::optional("cpu", "cpu.stat", cpu_stat),
    CgroupFile::required("memory", "memory.usage_in_bytes", memory_current),
    CgroupFile::required("memory", "memory.stat", |text, usage| {
        memory_stat(
            text,
            ["total_inactive_file ", "total_rss ", "total_cache "],
            usage,
        );
    }),
    CgroupFile::optional("memory", "memory.oom_control", oom_kills),
    CgroupFile::optional(
        "blkio",
        "blkio.throttle.io_service_bytes_recursive",
        |text, usage| io(text, [" Read ", " Write "], usage),
    ),
];

const V2: &[CgroupFile] = &[
    CgroupFile::required("", "cpu.stat", cpu_stat),
    CgroupFile::required("", "memory.current", memory_current),
    CgroupFile::required("", "memory.stat", |text, usage| {
        memory_stat(text, ["inactive_file ", "anon ", "file "], usage);
    }),
    CgroupFile::optional("", "memory.events", oom_kills),
    CgroupFile::optional("", "io.stat", |text, usage| {
        io(text, [" rbytes=", " wbytes="], usage);
    }),
];

/// The files of a container with their paths below `/sys/fs/cgroup`, given `/proc/PID/cgroup` of its first process.
///
/// `None` unless the cgroup is named after the container: the process id may have been reused, or be of another machine.
pub fn cgroup_files(membership: &str, container_id: &str) -> Option<Vec<(String, &'static CgroupFile)>> {
    let path_of = |controller: &str| {
        membership.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            controllers
                .split(',')
                .any(|name| name == controller)
                .then_some(path)
        })
    };
    let mut files = Vec::new();
    for file in if path_of("memory").is_some() { V1 } else { V2 } {
        match path_of(file.controller).and_then(|path| container_cgroup(path, container_id)) {
            Some(path) => files.push((format!("./{}{path}/{}", file.controller, file.name), file)),
            None if file.required => return None,
            None => {}
        }
    }
    Some(files)
}

/// Cuts off child cgroups, into which an init system in the container moves itself.
fn container_cgroup<'a>(path: &'a str, id: &str) -> Option<&'a str> {
    let start = path.find(id)?;
    Some(
        path[start..]
            .find('/')
            .map_or(path, |length| &path[..start + length]),
    )
}

fn cpu_stat(text: &str, usage: &mut Usage) {
    for (key, value) in text.lines().filter_map(|line| line.split_once(' ')) {
        match key {
            "usage_usec" => usage.cpu_nanos_total = number(value).saturating_mul(1000),
            "nr_periods" => usage.periods_total = number(value),
            "nr_throttled" => usage.throttled_periods_total = number(value),
            "throttled_usec" => usage.throttled_nanos_total = number(value).saturating_mul(1000),
            "throttled_time" => usage.throttled_nanos_total = number(value),
            _ => {}
        }
    }
}

fn memory_current(text: &str, usage: &mut Usage) {
    usage.memory_bytes = number(text);
}

fn memory_stat(text: &str, keys: [&str; 3], usage: &mut Usage) {
    let [inactive, rss, cache] = fields(text, keys);
    usage.working_set_bytes = usage.memory_bytes.saturating_sub(inactive);
    (usage.rss_bytes, usage.cache_bytes) = (rss, cache);
}

fn oom_kills(text: &str, usage: &mut Usage) {
    [usage.oom_kills_total] = fields(text, ["oom_kill "]);
}

/// Adds up all devices.
fn io(text: &str, keys: [&str; 2], usage: &mut Usage) {
    [usage.read_bytes_total, usage.written_bytes_total] =
        keys.map(|key| text.split(key).skip(1).map(number).sum());
}

/// The totals of a machine, from `stat`, `meminfo` and `vmstat` in `/proc`.
pub fn machine(stat: &str, meminfo: &str, vmstat: &str) -> Option<Usage> {
    let [user, nice, system, _idle, _iowait, irq, softirq] = columns(stat.strip_prefix("cpu ")?);
    let kibibytes = fields(
        meminfo,
        ["MemTotal:", "MemFree:", "MemAvailable:", "AnonPages:", "Cached:"],
    );
    let [total, free, available, rss_bytes, cache_bytes] = kibibytes.map(|amount| amount << 10);
    let [read, written, oom_kills_total] = fields(vmstat, ["pgpgin ", "pgpgout ", "oom_kill "]);
    Some(Usage {
        cpu_nanos_total: (user + nice + system + irq + softirq).wrapping_mul(TICK_NANOS),
        working_set_bytes: total.saturating_sub(available),
        memory_bytes: total.saturating_sub(free),
        rss_bytes,
        cache_bytes,
        read_bytes_total: read << 10,
        written_bytes_total: written << 10,
        oom_kills_total,
        ..Usage::default()
    })
}

/// CPU time and resident memory of a process, from its `stat` and `status`.
pub fn process(stat: &str, status: &str) -> Option<Usage> {
    let [.., user, system] = columns::<13>(stat.rsplit_once(')')?.1);
    let [resident] = fields(status, ["VmRSS:"]);
    Some(Usage {
        cpu_nanos_total: (user + system) * TICK_NANOS,
        rss_bytes: resident << 10,
        ..Usage::default()
    })
}

/// The totals of the interfaces in `/proc/PID/net/dev`, by name.
pub fn interfaces(devices: &str) -> BTreeMap<&str, NetworkUsage> {
    let lines = devices.lines().filter_map(|line| line.split_once(':'));
    lines
        .map(|(name, values)| (name.trim_start(), interface(columns(values))))
        .collect()
}

fn interface(values: [u64; 12]) -> NetworkUsage {
    let [received, transmitted] = [0, 8].map(|first| {
        Some(NetworkCounters {
            bytes_total: values[first],
            bytes_rate: 0,
            packets_total: values[first + 1],
            errors_total: values[first + 2],
            dropped_total: values[first + 3],
        })
    });
    NetworkUsage {
        received,
        transmitted,
    }
}

/// The numbers after these prefixes of lines; 0 for one that is missing.
fn fields<const N: usize>(text: &str, keys: [&str; N]) -> [u64; N] {
    let mut values = [0; N];
    for line in text.lines() {
        if let Some(index) = keys.iter().position(|key| line.starts_with(key)) {
            values[index] = number(&line[keys[index].len()..]);
        }
    }
    values
}

fn columns<const N: usize>(line: &str) -> [u64; N] {
    let mut words = line.split_ascii_whitespace();
    std::array::from_fn(|_| words.next().map_or(0, number))
}

fn number(text: &str) -> u64 {
    text.split_ascii_whitespace()
        .next()
        .and_then(|word| word.parse().ok())
        .unwrap_or(0)
}
