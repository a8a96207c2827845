//! `skep fleet status`: one row for each cluster.

use std::process::ExitCode;

use clap::Args;
use serde::{Deserialize, Serialize};
use skep_api::convert::value_from_struct;
use skep_client::{Context, errors::one_line};
use skep_deploy::fleet::Member;
use skep_observe_metrics::summary::{Health, StoreHealth};
use skep_proto::SummaryRequest;

use super::{
    contexts::Labels,
    members::{MemberArgs, within},
    reports::{self, Scope},
};
use crate::output::{self, Table};

#[derive(Args, Debug)]
pub(super) struct StatusArgs {
    #[command(flatten)]
    members: MemberArgs,
    /// Show the sites of this channel by their last reports, instead of querying the clusters
    #[arg(long, value_name = "DIR", conflicts_with = "selector")]
    channel: Option<std::path::PathBuf>,
    /// Show all that this site of the channel has reported, and its requests
    #[arg(long, value_name = "NAME", requires = "channel")]
    site: Option<String>,
    /// List only the channel's sites that fail, are overdue or have another problem
    #[arg(long, requires = "channel", conflicts_with = "site")]
    problems: bool,
    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_parser = ["json", "yaml"])]
    output: Option<String>,
}

#[derive(Serialize)]
struct Row<'a> {
    name: &'a str,
    labels: &'a Labels,
    status: Status,
    version: Option<String>,
    health: Option<ClusterHealth>,
    problems: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Status {
    Healthy,
    Degraded,
    /// The cluster answers, but gives no summary.
    Unknown,
    Unreachable,
}

/// The part of a cluster's summary that all releases with one have.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct ClusterHealth {
    store: Option<StoreHealth>,
    node_health: Health,
    deployments: Health,
    stateful_sets: Health,
    daemon_sets: Health,
}

pub(super) async fn run(args: &StatusArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    if let Some(directory) = &args.channel {
        let scope = match &args.site {
            Some(name) => Scope::Site(name),
            None if args.problems => Scope::Problems,
            None => Scope::All,
        };
        return Ok(u8::from(!reports::show(directory, scope, args.output.as_deref())?).into());
    }
    let members = args.members.select(ctx)?;
    let rows = args
        .members
        .join(members.iter().map(|member| row(&args.members, member)))
        .await;
    output::write(&match args.output.as_deref() {
        Some("yaml") => output::yaml(&serde_json::to_value(&rows)?)?,
        Some(_) => output::json(&serde_json::to_value(&rows)?)?,
        None => table(&rows),
    })?;
    Ok(u8::from(rows.iter().any(|row| row.status != Status::Healthy)).into())
}

async fn row<'a>(args: &MemberArgs, member: &'a Member) -> Row<'a> {
    let (version, health) = match args.reach(member).await {
        Ok(info) => (
            Some(info.version),
            within(args.connect_timeout, health(&member.ctx)).await,
        ),
        Err(error) => (None, Err(error)),
    };
    let problems = health
        .as_ref()
        .map_or_else(|error| vec![one_line(error)], ClusterHealth::problems);
    let status = match (&version, &health) {
        (None, _) => Status::Unreachable,
        (_, Err(_)) => Status::Unknown,
        _ if problems.is_empty() => Status::Healthy,
        _ => Status::Degraded,
    };
    Row {
        name: &member.name,
        labels: &member.labels,
        status,
        version,
        health: health.ok(),
        problems,
    }
}

async fn health(ctx: &Context) -> anyhow::Result<ClusterHealth> {
    let answer = ctx
        .metrics()
        .await?
        .summary(SummaryRequest::default())
        .await?
        .into_inner();
    Ok(serde_json::from_value(value_from_struct(
        answer.summary.unwrap_or_default(),
    ))?)
}

fn table(rows: &[Row<'_>]) -> String {
    let mut table = Table::new([
        "CLUSTER",
        "STATUS",
        "VERSION",
        "SERVERS",
        "NODES",
        "WORKLOADS",
        "LABELS",
    ]);
    let mut notes = Vec::new();
    for row in rows {
        let [servers, nodes, workloads] = row.health.as_ref().map_or_default(ClusterHealth::cells);
        let labels: Vec<_> = row
            .labels
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        let status = format!("{:?}", row.status);
        let version = row.version.clone().unwrap_or_default();
        let cells = [
            row.name.to_owned(),
            status,
            version,
            servers,
            nodes,
            workloads,
            labels.join(","),
        ];
        table.push(cells.map(|cell| if cell.is_empty() { "-".to_owned() } else { cell }));
        notes.extend(
            row.problems
                .iter()
                .map(|problem| format!("{}: {problem}\n", row.name)),
        );
    }
    let gap = if notes.is_empty() { "" } else { "\n" };
    format!("{}{gap}{}", table.render(), notes.concat())
}

impl ClusterHealth {
    fn cells(&self) -> [String; 3] {
        [
            self.store
                .as_ref()
                .map_or_default(|store| ratio(&[&store.servers])),
            ratio(&[&self.node_health]),
            ratio(&[&self.deployments, &self.stateful_sets, &self.daemon_sets]),
        ]
    }

    fn problems(&self) -> Vec<String> {
        let servers = self.store.iter().map(|store| ("servers", &store.servers));
        let parts = servers.chain([
            ("nodes", &self.node_health),
            ("deployments", &self.deployments),
            ("stateful sets", &self.stateful_sets),
            ("daemon sets", &self.daemon_sets),
        ]);
        let no_quorum = self.store.iter().filter(|store| store.read_millis.is_none());
        parts
            .filter(|(_, health)| health.failing > 0)
            .map(|(part, health)| {
                format!(
                    "{} of {} {part} not ready: {}",
                    health.failing,
                    health.total,
                    health.examples.join(", ")
                )
            })
            .chain(no_quorum.map(|_| "the servers have no quorum".to_owned()))
            .collect()
    }
}

fn ratio(parts: &[&Health]) -> String {
    let total: u64 = parts.iter().map(|health| health.total).sum();
    let failing: u64 = parts.iter().map(|health| health.failing).sum();
    format!("{}/{total}", total.saturating_sub(failing))
}
