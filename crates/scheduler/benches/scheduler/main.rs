//! Benchmark of the scheduler, against bounds that catch a regression: `cargo bench -p skep-scheduler --bench scheduler`.
//!
//! `--json` prints one JSON object a row; `--curve` prints the time of each workload for 1,000 to 10,000 nodes instead;
//! `--only WORDS` runs the rows whose name contains these words.

mod measure;
mod workload;

use measure::{Measured, measure, peak_memory};
use workload::Workload;

/// A workload, and the most seconds that it may take.
struct Row {
    name: String,
    nodes: usize,
    pods: usize,
    workload: Workload,
    bound: Option<f64>,
}

/// Seconds for this many pods on 1,000 nodes.
const BY_PODS: [(usize, f64); 3] = [(1_000, 0.002), (10_000, 0.025), (100_000, 0.166)];

/// Seconds for 10,000 pods on 5,000 nodes.
const BY_WORKLOAD: [(Workload, f64); 7] = [
    (Workload::Plain, 0.15),
    (Workload::NodeAffinity, 0.45),
    (Workload::AntiAffinity, 1.7),
    (Workload::PreferredAffinity, 1.1),
    (Workload::TopologySpread, 0.22),
    (Workload::Preemption, 0.18),
    (Workload::Unschedulable, 0.17),
];

/// The most that a million pods on 10,000 nodes may take.
const MILLION_SECS: f64 = 10.0;
const MILLION_MIB: f64 = 2048.0;

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let json = args.iter().any(|arg| arg == "--json");
    let only = args
        .iter()
        .position(|arg| arg == "--only")
        .and_then(|at| args.get(at + 1));
    if args.iter().any(|arg| arg == "--curve") {
        return curve();
    }
    if !json {
        println!(
            "{:58} {:>9} {:>9} {:>11} {:>9}",
            "row", "seconds", "elapsed", "pods/s", "bound s"
        );
    }
    let wanted = |name: &str| only.is_none_or(|words| name.contains(words.as_str()));
    // First, so that earlier runs do not count for the peak memory.
    if wanted("a million pods") {
        million(json);
    }
    for row in rows().into_iter().filter(|row| wanted(&row.name)) {
        let measured = best(row.workload, row.nodes, row.pods);
        print(&row, &measured, json);
    }
}

fn rows() -> Vec<Row> {
    let mut rows = Vec::new();
    for workload in [Workload::Plain, Workload::NodeAffinity] {
        rows.extend(BY_PODS.map(|(pods, secs)| row(workload, 1_000, pods, Some(secs))));
    }
    rows.extend(BY_WORKLOAD.map(|(workload, secs)| row(workload, 5_000, 10_000, Some(secs))));
    let ours = [
        Workload::Deployments,
        Workload::Distinct,
        Workload::OneByOne,
        Workload::PreemptionNear,
    ];
    for workload in ours {
        rows.push(row(workload, 5_000, 10_000, None));
    }
    rows
}

fn row(workload: Workload, nodes: usize, pods: usize, bound: Option<f64>) -> Row {
    Row {
        name: format!(
            "{}: {} pods, {} nodes",
            workload.words(),
            thousands(pods),
            thousands(nodes)
        ),
        nodes,
        pods,
        workload,
        bound,
    }
}

/// The best of three runs, as other processes use the machine as well.
fn best(workload: Workload, nodes: usize, pods: usize) -> Measured {
    let rounds = (0..3).map(|_| measure(workload, nodes, pods, pods));
    rounds
        .min_by(|a, b| a.secs.total_cmp(&b.secs))
        .expect("there are three")
}

fn million(json: bool) {
    let measured = measure(Workload::Plain, 10_000, 1_000_000, 10_000);
    let name = "plain: a million pods, 10,000 nodes".to_owned();
    let bound = Row {
        name,
        nodes: 10_000,
        pods: 1_000_000,
        workload: Workload::Plain,
        bound: Some(MILLION_SECS),
    };
    print(&bound, &measured, json);
    let mib = peak_memory();
    if json {
        let row = "memory for a million pods on 10,000 nodes, against its bound";
        println!(
            "{}",
            serde_json::json!({ "row": row, "ours": mib, "peer": MILLION_MIB, "unit": "MiB", "aim": 1.0 })
        );
    } else {
        println!("  memory at most {mib:.0} MiB of {MILLION_MIB:.0} MiB");
    }
}

fn print(row: &Row, measured: &Measured, json: bool) {
    let secs = measured.secs;
    let per_second = row.pods as f64 / secs;
    if json {
        let Some(bound) = row.bound else { return };
        let name = format!("{}, against its bound", row.name);
        println!(
            "{}",
            serde_json::json!({ "row": name, "ours": secs, "peer": bound, "unit": "s", "aim": 1.0 })
        );
        return;
    }
    let bound = row.bound.map_or_default(|bound| format!("{bound:.3}"));
    println!(
        "{:58} {secs:>9.4} {:>9.4} {per_second:>11.0} {bound:>9}",
        row.name, measured.elapsed
    );
}

/// Seconds for 10,000 pods, by workload and number of nodes.
fn curve() {
    const NODES: [usize; 4] = [1_000, 2_000, 5_000, 10_000];
    print!("{:58}", "seconds for 10,000 pods, by nodes");
    NODES.iter().for_each(|nodes| print!(" {:>9}", thousands(*nodes)));
    println!();
    let measured = BY_WORKLOAD.iter().map(|(workload, _)| *workload);
    for workload in measured.chain([Workload::PreemptionNear, Workload::Deployments]) {
        print!("{:58}", workload.words());
        for nodes in NODES {
            print!(" {:>9.4}", best(workload, nodes, 10_000).secs);
        }
        println!();
    }
}

fn thousands(number: usize) -> String {
    let digits = number.to_string();
    let groups = digits
        .as_bytes()
        .rchunks(3)
        .rev()
        .map(|group| String::from_utf8_lossy(group).into_owned());
    groups.collect::<Vec<_>>().join(",")
}
