//! Reads processor time and memory of a process from /proc.

use std::{fs, path::Path};

use skep_tests::companions;

const TICKS_A_SECOND: f64 = 100.0;

/// Processor time so far, in seconds.
pub(crate) fn cpu_seconds(pid: u32) -> f64 {
    seconds_in(pid, &[11, 12])
}

/// As [`cpu_seconds`], with that of the processes that it has waited for.
pub(crate) fn cpu_seconds_with_children(pid: u32) -> f64 {
    seconds_in(pid, &[11, 12, 13, 14])
}

/// The sum of these fields of `stat`, counted from the one after the name.
fn seconds_in(pid: u32, indices: &[usize]) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).expect("it runs");
    let fields: Vec<&str> = stat
        .rsplit(')')
        .next()
        .unwrap_or_default()
        .split_whitespace()
        .collect();
    let ticks: f64 = indices
        .iter()
        .map(|index| fields[*index].parse::<f64>().expect("a number of ticks"))
        .sum();
    ticks / TICKS_A_SECOND
}

/// Resident memory, in MiB.
pub(crate) fn resident_mib(pid: u32) -> f64 {
    status_mib(pid, "VmRSS:")
}

/// The most resident memory so far, in MiB.
pub(crate) fn peak_mib(pid: u32) -> f64 {
    status_mib(pid, "VmHWM:")
}

/// The resident memory of an agent, with the heap and stacks of the processes that it has started. They share its program's pages.
pub(crate) fn agent_mib(pid: u32, directory: &Path) -> f64 {
    let started = ["netd", "ingress"]
        .into_iter()
        .flat_map(|command| companions(directory, command));
    resident_mib(pid) + started.map(anonymous_mib).sum::<f64>()
}

/// Resident memory in MiB, with shared pages divided among their users; 0 for a process that has ended.
pub(crate) fn proportional_mib(pid: u32) -> f64 {
    mapped_mib(pid, "Pss:")
}

/// Heap and stacks, in MiB; 0 for a process that has ended.
pub(crate) fn anonymous_mib(pid: u32) -> f64 {
    mapped_mib(pid, "Anonymous:")
}

fn mapped_mib(pid: u32, field: &str) -> f64 {
    let sums = fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).unwrap_or_default();
    field_mib(&sums, field).unwrap_or_default()
}

fn status_mib(pid: u32, field: &str) -> f64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("it runs");
    field_mib(&status, field).expect("a number of KiB")
}

fn field_mib(text: &str, field: &str) -> Option<f64> {
    let line = text.lines().find_map(|line| line.strip_prefix(field))?;
    let kib: f64 = line.trim().trim_end_matches(" kB").parse().ok()?;
    Some(kib / 1024.0)
}
