//! `skep zone status`: the nodes of each zone, their last heartbeats, and their pending work.

use std::{
    collections::{BTreeMap, BTreeSet},
    process::ExitCode,
};

use anyhow::ensure;
use clap::{Args, Subcommand};
use serde::Serialize;
use skep_api::{
    ConditionStatus, Node, NodeCondition, NodeConditionType, Pod, PodPhase, Time, Upgrade, UpgradePhase,
    UpgradeStep, duration, well_known,
};
use skep_client::{Context, reads::list};
use skep_upgrade::Machine;
use tonic::{Code, Status};

use super::{ca::now, upgrade};
use crate::output::{self, Table};

/// Shown for nodes without a zone.
const NO_ZONE: &str = "<none>";

/// Arguments of `skep zone`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep zone status                         all zones
  skep zone status harbour -o yaml         one zone, with the names of the waiting pods

`skep up --zone` sets a node's zone. `skep site` is another name of this command.")]
pub(crate) struct SiteArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show when each node was last seen, and its pending work
    Status {
        /// Only this zone
        zone: Option<String>,
        /// Output format: json or yaml
        #[arg(short, long, value_parser = ["json", "yaml"], hide_possible_values = true, value_name = "FORMAT")]
        output: Option<String>,
    },
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    /// The zone, under its released name in JSON and YAML.
    site: String,
    node: String,
    status: &'static str,
    /// When the node's lease expired; `None` while it is connected.
    silent_since: Option<Time>,
    version: String,
    pods_to_start: Vec<String>,
    pods_to_stop: Vec<String>,
    upgrade: Option<String>,
}

/// Prints the nodes by zone.
///
/// # Errors
/// If nodes or pods cannot be listed, or the zone has no nodes.
pub(crate) async fn run(args: SiteArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let Action::Status { zone, output: format } = args.action;
    let upgrade = match upgrade::find(ctx).await {
        Err(error)
            if error
                .downcast_ref::<Status>()
                .is_some_and(|status| status.code() == Code::PermissionDenied) =>
        {
            eprintln!("Warning: upgrades are left out: you may not read them");
            None
        }
        found => found?,
    };
    let mut rows = rows(&list(ctx).await?, &list(ctx).await?, upgrade.as_ref(), now());
    if let Some(zone) = zone {
        let zones: BTreeSet<&str> = rows.iter().map(|row| row.site.as_str()).collect();
        ensure!(
            zones.contains(&*zone),
            "no node is in the zone `{zone}`; the zones are: {}",
            Vec::from_iter(zones).join(", ")
        );
        rows.retain(|row| row.site == zone);
    }
    output::write(&match format.as_deref() {
        Some("json") => output::json(&serde_json::to_value(rows)?)?,
        Some(_) => output::yaml(&serde_json::to_value(rows)?)?,
        None => table(&rows, now()),
    })?;
    Ok(ExitCode::SUCCESS)
}

fn rows(nodes: &[Node], pods: &[Pod], upgrade: Option<&Upgrade>, now: Time) -> Vec<Row> {
    let mut by_node: BTreeMap<&str, Row> = nodes
        .iter()
        .map(|node| (node.metadata.name.as_str(), Row::new(node, upgrade, now)))
        .collect();
    for pod in pods {
        let Some(row) = by_node.get_mut(pod.spec.node_name.as_str()) else {
            continue;
        };
        let name = format!("{}/{}", pod.metadata.namespace, pod.metadata.name);
        if pod.metadata.is_deleting() {
            row.pods_to_stop.push(name);
        } else if pod.status.phase == PodPhase::Pending {
            row.pods_to_start.push(name);
        }
    }
    let mut rows: Vec<Row> = by_node.into_values().collect();
    rows.sort_by(|one, other| one.site.cmp(&other.site));
    rows
}

impl Row {
    fn new(node: &Node, upgrade: Option<&Upgrade>, now: Time) -> Self {
        let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
        let (status, silent_since) = match ready.map_or_default(|ready| ready.status) {
            ConditionStatus::True => ("Ready", None),
            ConditionStatus::False => ("NotReady", None),
            ConditionStatus::Unknown => (
                "Away",
                ready
                    .and_then(|ready| ready.last_transition_time)
                    .or(node.metadata.creation_timestamp),
            ),
        };
        Self {
            site: node
                .metadata
                .labels
                .get(well_known::ZONE)
                .map_or(NO_ZONE, String::as_str)
                .to_owned(),
            node: node.metadata.name.clone(),
            status,
            silent_since,
            version: skep_api::kubernetes::release_of(&node.status.node_info.kubelet_version),
            upgrade: upgrade.and_then(|upgrade| open_part(upgrade, Machine::node(upgrade, node, now).step)),
            ..Self::default()
        }
    }

    fn waiting(&self) -> String {
        let pods = |pods: &[String], verb: &str| match pods.len() {
            0 => None,
            1 => Some(format!("1 pod to {verb}")),
            count => Some(format!("{count} pods to {verb}")),
        };
        let items = [
            pods(&self.pods_to_start, "start"),
            pods(&self.pods_to_stop, "stop"),
            self.upgrade.clone(),
        ];
        let items: Vec<String> = items.into_iter().flatten().collect();
        if items.is_empty() {
            "nothing".to_owned()
        } else {
            items.join(", ")
        }
    }
}

/// The remainder of the upgrade for a node at this step.
fn open_part(upgrade: &Upgrade, step: UpgradeStep) -> Option<String> {
    let version = &upgrade.spec.version;
    match (upgrade.status.phase, step == UpgradeStep::Upgraded) {
        (UpgradePhase::Running | UpgradePhase::Waiting, false) => {
            Some(format!("upgrade to {version} ({step:?})"))
        }
        (UpgradePhase::RollingBack | UpgradePhase::RolledBack, true) => {
            Some(format!("rollback from {version}"))
        }
        _ => None,
    }
}

fn table(rows: &[Row], now: Time) -> String {
    let mut table = Table::new(["ZONE", "NODE", "STATUS", "HEARD", "VERSION", "WAITING"]);
    for row in rows {
        let last_seen = row.silent_since.map_or("now".to_owned(), |since| {
            format!("{} ago", duration::human(now.since(since)))
        });
        table.push([
            row.site.clone(),
            row.node.clone(),
            row.status.to_owned(),
            last_seen,
            row.version.clone(),
            row.waiting(),
        ]);
    }
    table.render()
}
