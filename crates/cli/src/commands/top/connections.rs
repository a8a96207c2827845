//! `skep top connections`: the traffic between workloads.

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};
use skep_api::mtls::LABEL;
use skep_client::{Context, MESSAGE_BYTES_MAX};
use skep_grpc::mesh_client::MeshClient;
use skep_observe_metrics::flows::{latency, names};
use skep_proto::{ConnectionsQuery, Flow, FlowCounters};
use tonic::Code;

use crate::output::{self, ListFormat, Table, non_empty, size};

const BASIC: [&str; 11] = [
    "CLIENT", "SERVER", "PORT", "MTLS", "OPEN", "TOTAL", "FAILED", "REQ/S", "5XX", "P50", "P99",
];
const WIDE: [&str; 5] = ["CONN/S", "SENT", "RECEIVED", "CLIENT-ACCOUNT", "SERVER-ACCOUNT"];

#[derive(Args, Debug)]
#[command(
    after_help = "OPEN, TOTAL and FAILED count connections. The other figures are of the last one or two minutes."
)]
pub(super) struct Connections {
    /// Connections of all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Sort by a recent figure, the largest first
    #[arg(long, value_name = "FIGURE")]
    sort_by: Option<SortBy>,
    /// Output format; wide adds rates of connections and bytes, and ServiceAccounts
    #[arg(short, long, value_name = "FORMAT", value_parser = ["wide", "json", "yaml"])]
    output: Option<String>,
    /// Leave out the header line
    #[arg(long)]
    no_headers: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum SortBy {
    Requests,
    Latency,
    Errors,
    Bytes,
}

impl Connections {
    pub(super) async fn run(self, ctx: &Context) -> anyhow::Result<()> {
        let namespace = if self.all_namespaces { "" } else { ctx.namespace() }.to_owned();
        let mut client =
            MeshClient::new(ctx.connection().await?).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let mut flows = match client.top_connections(ConnectionsQuery { namespace }).await {
            Err(status) if status.code() == Code::Unimplemented => {
                bail!("this server does not count connections: upgrade it")
            }
            answer => answer?.into_inner().flows,
        };
        if let Some(sort_by) = self.sort_by {
            flows.sort_by(|a, b| sort_by.amount(b).total_cmp(&sort_by.amount(a)));
        }
        if let Some(format) = ListFormat::of(self.output.as_deref()) {
            return output::write_list(format, flows.iter().map(entry));
        }
        if flows.is_empty() {
            eprintln!(
                "No connections found. They are counted in namespaces with the label {LABEL}=permissive or strict."
            );
            return Ok(());
        }
        let extra = if self.output.is_some() { WIDE.len() } else { 0 };
        let mut table = Table::new([&BASIC[..], &WIDE[..extra]].concat());
        table.show_headers = !self.no_headers;
        for flow in &flows {
            table.push([&basic(flow)[..], &wide(flow)[..extra]].concat());
        }
        output::write(&table.render())?;
        Ok(())
    }
}

impl SortBy {
    fn amount(self, flow: &Flow) -> f64 {
        match self {
            Self::Requests => rate(flow, FlowCounters::response_count),
            Self::Latency => latency_millis(flow, 0.99).unwrap_or(0.0),
            Self::Errors => rate(flow, |recent| {
                recent.failed_connections.saturating_add(recent.server_errors)
            }),
            Self::Bytes => rate(flow, |recent| {
                recent.request_bytes.saturating_add(recent.response_bytes)
            }),
        }
    }
}

fn basic(flow: &Flow) -> [String; BASIC.len()] {
    let workload = |end| match names(end) {
        ["", workload, _] => workload.to_owned(),
        [namespace, workload, _] => format!("{namespace}/{workload}"),
    };
    let total = flow.total.clone().unwrap_or_default();
    let requests = rate(flow, FlowCounters::response_count);
    let errors = rate(flow, |recent| recent.server_errors);
    let quantile = |quantile| or_dash(latency_millis(flow, quantile).map(|millis| format!("{millis:.1}ms")));
    [
        workload(&flow.client),
        workload(&flow.server),
        or_dash((flow.port != 0).then(|| flow.port.to_string())),
        if flow.mtls { "yes" } else { "no" }.to_owned(),
        flow.open.to_string(),
        total.connections.to_string(),
        total.failed_connections.to_string(),
        format!("{requests:.2}"),
        or_dash((errors > 0.0).then(|| format!("{:.1}%", errors / requests * 100.0))),
        quantile(0.5),
        quantile(0.99),
    ]
}

fn wide(flow: &Flow) -> [String; WIDE.len()] {
    let bytes = |rate: f64| size(rate as u64).replace(' ', "") + "/s";
    let account = |end| or_dash(Some(names(end)[2].to_owned()).filter(|name| !name.is_empty()));
    [
        format!("{:.2}", rate(flow, |recent| recent.connections)),
        bytes(rate(flow, |recent| recent.request_bytes)),
        bytes(rate(flow, |recent| recent.response_bytes)),
        account(&flow.client),
        account(&flow.server),
    ]
}

fn rate(flow: &Flow, counter: impl Fn(&FlowCounters) -> u64) -> f64 {
    flow.recent.as_ref().map_or(0, counter) as f64 * 1000.0 / f64::from(flow.recent_millis.max(1))
}

fn latency_millis(flow: &Flow, quantile: f64) -> Option<f64> {
    Some(latency(flow.recent.as_ref()?, quantile)?.as_secs_f64() * 1000.0)
}

fn or_dash(cell: Option<String>) -> String {
    cell.unwrap_or_else(|| "-".to_owned())
}

fn entry(flow: &Flow) -> Value {
    let peer = |end| {
        let [namespace, workload, account] = names(end).map(non_empty);
        json!({ "namespace": namespace, "workload": workload, "serviceAccount": account })
    };
    let total = flow.total.clone().unwrap_or_default();
    json!({
        "client": peer(&flow.client),
        "server": peer(&flow.server),
        "port": (flow.port != 0).then_some(flow.port),
        "mtls": flow.mtls,
        "open": flow.open,
        "total": total.connections,
        "failed": total.failed_connections,
        "connectionsPerSecond": rate(flow, |recent| recent.connections),
        "requestsPerSecond": rate(flow, FlowCounters::response_count),
        "serverErrorsPerSecond": rate(flow, |recent| recent.server_errors),
        "sentBytesPerSecond": rate(flow, |recent| recent.request_bytes),
        "receivedBytesPerSecond": rate(flow, |recent| recent.response_bytes),
        "p50Millis": latency_millis(flow, 0.5),
        "p99Millis": latency_millis(flow, 0.99),
    })
}
