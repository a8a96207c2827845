//! `skep top`: the current usage of nodes and pods, and the traffic between workloads.

mod connections;

use std::{cmp::Reverse, process::ExitCode};

use anyhow::bail;
use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};
use skep_client::Context;
use skep_observe_metrics::top::amounts;
use skep_proto::{NetworkCounters, TopRow, UsageQuery};

use crate::output::{self, ListFormat, Table, size};

const UNKNOWN: &str = "<unknown>";
const WIDE: [&str; 7] = [
    "RECEIVE",
    "TRANSMIT",
    "READ",
    "WRITE",
    "DISK",
    "GPU",
    "GPU-MEMORY",
];

/// Arguments of `skep top`.
#[derive(Args, Debug)]
#[command(after_help = "\
Percentages are of what a node can allocate, and of what a pod requests.

Examples:
  skep top nodes
  skep top pods -A --sort-by memory
  skep top pods -l app=web --containers -o wide
  skep top connections -n shop")]
pub(crate) struct TopArgs {
    #[command(subcommand)]
    subject: Subject,
}

#[derive(Debug, Subcommand)]
enum Subject {
    /// Show the usage of nodes
    #[command(aliases = ["node", "no"])]
    Nodes(Common),
    /// Show the usage of pods
    #[command(aliases = ["pod", "po"])]
    Pods(Pods),
    /// Show who connects to whom in namespaces with mutual TLS, how often and how fast
    #[command(aliases = ["connection", "conn"])]
    Connections(connections::Connections),
}

#[derive(Args, Debug)]
struct Pods {
    #[command(flatten)]
    common: Common,
    /// Pods of all namespaces
    #[arg(short = 'A', long, conflicts_with = "name")]
    all_namespaces: bool,
    /// One line for each container
    #[arg(long)]
    containers: bool,
}

#[derive(Args, Debug)]
struct Common {
    /// Only the one with this name
    name: Option<String>,
    /// Label selector, such as app=web
    #[arg(short = 'l', long, conflicts_with = "name")]
    selector: Option<String>,
    /// Field selector, such as spec.nodeName=n1
    #[arg(long, conflicts_with = "name")]
    field_selector: Option<String>,
    /// Sort by a resource, the largest first
    #[arg(long, value_name = "RESOURCE")]
    sort_by: Option<SortBy>,
    /// Output format; wide adds network, disk and GPU
    #[arg(short, long, value_name = "FORMAT", value_parser = ["wide", "json", "yaml"])]
    output: Option<String>,
    /// Leave out the header line
    #[arg(long)]
    no_headers: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum SortBy {
    Cpu,
    Memory,
    Network,
    Io,
    Disk,
    Gpu,
}

/// The cells that name a row, and its figures.
type Line<'a> = (Vec<&'a str>, &'a TopRow);

/// Prints the table.
///
/// # Errors
/// If the server cannot be reached or refuses, or the named pod is not running.
pub(crate) async fn run(args: TopArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.subject {
        Subject::Nodes(common) => {
            let rows = ctx
                .metrics()
                .await?
                .top_nodes(common.query(""))
                .await?
                .into_inner()
                .rows;
            common.show(
                "nodes",
                &["NAME"],
                rows.iter().map(|row| (vec![&*row.name], row)).collect(),
            )?;
        }
        Subject::Pods(pods) => pods.run(ctx).await?,
        Subject::Connections(connections) => connections.run(ctx).await?,
    }
    Ok(ExitCode::SUCCESS)
}

impl Pods {
    async fn run(self, ctx: &Context) -> anyhow::Result<()> {
        let query = self
            .common
            .query(if self.all_namespaces { "" } else { ctx.namespace() });
        let pods = ctx.metrics().await?.top_pods(query).await?.into_inner().rows;
        if let (Some(name), []) = (&self.common.name, &pods[..]) {
            bail!("pod \"{name}\" is not running: `skep describe pod {name}` says why");
        }
        let columns = [self.all_namespaces, self.containers, true];
        let mut lines = Vec::new();
        for pod in &pods {
            let rows = if self.containers {
                &pod.containers
            } else {
                std::slice::from_ref(pod)
            };
            lines.extend(
                rows.iter()
                    .map(|row| (chosen([&pod.namespace, &pod.name, &row.name], columns), row)),
            );
        }
        self.common.show(
            "running pods",
            &chosen(["NAMESPACE", "POD", "NAME"], columns),
            lines,
        )
    }
}

fn chosen(cells: [&str; 3], columns: [bool; 3]) -> Vec<&str> {
    cells
        .into_iter()
        .zip(columns)
        .filter_map(|(cell, is_shown)| is_shown.then_some(cell))
        .collect()
}

impl Common {
    fn query(&self, namespace: &str) -> UsageQuery {
        UsageQuery {
            namespace: namespace.to_owned(),
            name: self.name.clone().unwrap_or_default(),
            label_selector: self.selector.clone().unwrap_or_default(),
            field_selector: self.field_selector.clone().unwrap_or_default(),
            ..UsageQuery::default()
        }
    }

    fn show(&self, what: &str, names: &[&str], mut lines: Vec<Line<'_>>) -> anyhow::Result<()> {
        if let Some(sort_by) = self.sort_by {
            lines.sort_by_key(|(_, row)| Reverse(sort_by.amount(row)));
        }
        if let Some(format) = ListFormat::of(self.output.as_deref()) {
            return output::write_list(format, lines.iter().map(|line| entry(names, line)));
        }
        if lines.is_empty() {
            eprintln!("No {what} found.");
            return Ok(());
        }
        let extra = if self.output.is_some() { WIDE.len() } else { 0 };
        let mut table = Table::new(
            [
                names,
                &["CPU(cores)", "CPU(%)", "MEMORY(bytes)", "MEMORY(%)"],
                &WIDE[..extra],
            ]
            .concat(),
        );
        table.show_headers = !self.no_headers;
        for (names, row) in &lines {
            let cells = names.iter().map(ToString::to_string).chain(basic(row));
            table.push(cells.chain(wide(row).into_iter().take(extra)).collect::<Vec<_>>());
        }
        output::write(&table.render())?;
        if lines.iter().any(|(_, row)| row.usage.is_none()) {
            eprintln!(
                "{UNKNOWN}: just started or restarting, or the node's agent is disconnected or needs an upgrade"
            );
        }
        Ok(())
    }
}

impl SortBy {
    fn amount(self, row: &TopRow) -> Option<u64> {
        let usage = row.usage?;
        Some(match self {
            Self::Cpu => usage.nanocores,
            Self::Memory => usage.working_set_bytes,
            Self::Network => row
                .network?
                .received?
                .bytes_rate
                .saturating_add(row.network?.transmitted?.bytes_rate),
            Self::Io => usage.read_bytes_rate.saturating_add(usage.written_bytes_rate),
            Self::Disk => usage.disk_bytes?,
            Self::Gpu => usage.gpu_percent?.into(),
        })
    }
}

fn basic(row: &TopRow) -> [String; 4] {
    let Some([cpu, memory]) = amounts(row) else {
        return [UNKNOWN; 4].map(str::to_owned);
    };
    let percent = |percent: Option<u64>| percent.map_or("-".to_owned(), |percent| format!("{percent}%"));
    [
        cpu.used,
        percent(cpu.percent),
        memory.used,
        percent(memory.percent),
    ]
}

fn wide(row: &TopRow) -> [String; WIDE.len()] {
    let usage = row.usage;
    let network = row.usage.and(row.network).unwrap_or_default();
    let rate = |bytes| size(bytes) + "/s";
    let traffic = |counters: NetworkCounters| rate(counters.bytes_rate);
    let cells = [
        network.received.map(traffic),
        network.transmitted.map(traffic),
        usage.map(|usage| rate(usage.read_bytes_rate)),
        usage.map(|usage| rate(usage.written_bytes_rate)),
        usage.and_then(|usage| usage.disk_bytes.map(size)),
        usage.and_then(|usage| usage.gpu_percent.map(|percent| format!("{percent}%"))),
        usage.and_then(|usage| usage.gpu_percent.map(|_| size(usage.gpu_memory_bytes))),
    ];
    cells.map(|cell| cell.map_or("-".to_owned(), |cell| cell.replace(' ', "")))
}

/// `headings` are those of the cells that name the line.
fn entry(headings: &[&str], (names, row): &Line<'_>) -> Value {
    let usage = row.usage;
    let network = row.usage.and(row.network).unwrap_or_default();
    let mut entry = json!({
        "cpuNanocores": usage.map(|usage| usage.nanocores),
        "cpuPercent": amounts(row).and_then(|[cpu, _]| cpu.percent),
        "memoryBytes": usage.map(|usage| usage.working_set_bytes),
        "memoryPercent": amounts(row).and_then(|[_, memory]| memory.percent),
        "receivedBytesPerSecond": network.received.map(|counters| counters.bytes_rate),
        "transmittedBytesPerSecond": network.transmitted.map(|counters| counters.bytes_rate),
        "readBytesPerSecond": usage.map(|usage| usage.read_bytes_rate),
        "writtenBytesPerSecond": usage.map(|usage| usage.written_bytes_rate),
        "diskBytes": usage.and_then(|usage| usage.disk_bytes),
        "gpuPercent": usage.and_then(|usage| usage.gpu_percent),
        "gpuMemoryBytes": usage.and_then(|usage| usage.gpu_percent.map(|_| usage.gpu_memory_bytes)),
    });
    for (heading, name) in headings.iter().zip(names) {
        entry[heading.to_lowercase()] = json!(name);
    }
    entry
}
