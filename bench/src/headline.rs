//! Measures the figures of the manual's page on performance in one run, and writes them into that page.
//!
//! The page has a line `<!-- bench NAME -->` for each benchmark. The paragraph below it is replaced.

use std::{
    fs,
    num::NonZero,
    process::Command,
    time::{Duration, Instant},
};

use skep_tests::{kubernetes::in_repository, skep_binary};

use crate::{
    control_plane, deploy, endtoend, idle, network::ingress, node, peers, power_cut, report::Report,
    rounds::wait, store,
};

const PAGE: &str = "docs/reference/performance.md";

/// The share of all cores that other programs may use at the start.
const BUSY_MAX: f64 = 0.1;

const PARTS: [fn(&mut Report); 9] = [
    idle::run,
    node::beside_swarm,
    |report| peers::run(report, 1, 50),
    |report| deploy::ready_beside_swarm(report, 3, 50),
    |report| power_cut::run(report, 3, 30),
    |report| ingress::plain_http(report, 3),
    |report| control_plane::run(report, 20_000),
    |report| store::usual_writes(report, 3),
    |report| endtoend::run(report, endtoend::Size::new(None, None)),
];

pub(crate) fn run(report: &mut Report) {
    let busy = busy_share();
    assert!(
        busy <= BUSY_MAX,
        "other programs use {:.0} % of the cores: end them, or run single benchmarks, which write nothing",
        100.0 * busy
    );
    let start = Instant::now();
    for (done, part) in PARTS.iter().enumerate() {
        let seconds = start.elapsed().as_secs();
        eprintln!("headline: {done} of {} parts after {seconds} s", PARTS.len());
        part(report);
    }
    let path = in_repository(PAGE);
    let mut page = fs::read_to_string(&path).expect("the manual has this page");
    let tables = report
        .benchmarks()
        .into_iter()
        .map(|name| (name, report.markdown(name)));
    let mut unwritten = String::new();
    for (name, paragraph) in tables.chain([("headline", conditions(start.elapsed()))]) {
        match replaced(&page, name, &paragraph) {
            Some(new) => page = new,
            None => unwritten.extend(["\n<!-- bench ", name, " -->\n\n", &paragraph]),
        }
    }
    fs::write(path, page).expect("the checkout is writable");
    assert!(
        unwritten.is_empty(),
        "{PAGE} has no place for these: add them by hand\n{unwritten}"
    );
    eprintln!("headline: wrote {PAGE}");
}

/// The page with another paragraph below the benchmark's line; `None` without that line.
fn replaced(page: &str, name: &str, paragraph: &str) -> Option<String> {
    let line = format!("<!-- bench {name} -->\n\n");
    let (before, rest) = page.split_once(&line)?;
    let after = rest.find("\n\n").map_or("", |end| &rest[end + 1..]);
    Some([before, &line, paragraph, after].concat())
}

fn conditions(duration: Duration) -> String {
    let output_of = |command: &mut Command| {
        let output = command.output().expect("the program starts");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    };
    let skep = output_of(Command::new(skep_binary()).arg("--version"));
    let docker = output_of(Command::new("docker").args(["version", "--format", "{{.Server.Version}}"]));
    let processors = fs::read_to_string("/proc/cpuinfo").expect("the kernel's table");
    let model = processors
        .lines()
        .find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    format!(
        "The run took {} minutes, with {} and Docker {}, on {} cores ({}).\n",
        duration.as_secs().div_ceil(60),
        skep.lines().next().unwrap_or_default(),
        docker.split('+').next().unwrap_or_default(),
        std::thread::available_parallelism().map_or(1, NonZero::get),
        model.map_or(std::env::consts::ARCH, |(_, model)| model),
    )
}

/// The share of all cores that is in use during the next seconds.
fn busy_share() -> f64 {
    // See proc_stat(5): the first line has user, nice, system, idle, iowait, irq and softirq.
    let ticks = || {
        let stat = fs::read_to_string("/proc/stat").expect("the kernel's table");
        let columns = stat.split_whitespace().skip(1).take(7);
        let ticks = Vec::from_iter(columns.map(|count| count.parse::<f64>().expect("a number")));
        (ticks[3] + ticks[4], ticks.iter().sum::<f64>())
    };
    let (idle_before, all_before) = ticks();
    wait(Duration::from_secs(5));
    let (idle, all) = ticks();
    1.0 - (idle - idle_before) / (all - all_before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_paragraph_below_the_line_is_replaced() {
        let page = "# A\n\n<!-- bench a -->\n\n| 1 |\n| 2 |\n\nText.\n\n<!-- bench b -->\n\n| 3 |\n";
        let new = |name| replaced(page, name, "| 4 |\n");
        assert_eq!(new("a"), Some(page.replace("| 1 |\n| 2 |", "| 4 |")));
        assert_eq!(new("b"), Some(page.replace("| 3 |", "| 4 |")));
        assert_eq!(new("c"), None);
    }
}
