//! `skep stack ls`, `services` and `ps`.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::{Value, json};
use skep_api::{Kind, Pod, Time, stack::STACK};
use skep_client::Context;
use skep_deploy::stack::{
    Services,
    inventory::{self, Item, WORKLOADS},
    port_conflicts, status,
};

use super::target::{Locator, Names};
use crate::{
    duration,
    output::{self, ListOutput, Table, non_empty},
};

const POD_COLUMNS: [&str; 9] = [
    "name", "service", "image", "node", "restarts", "age", "state", "data", "newer",
];

/// The cells of the table, and the entry for `-o`.
type Row<const N: usize> = ([String; N], Value);

/// How a list is printed.
#[derive(Args, Debug)]
#[command(mut_arg("output", |arg| arg.conflicts_with_all(["format", "quiet"])))]
pub(super) struct FormatArgs {
    /// Docker's output format; json prints the cells of each row as one line
    #[arg(long, value_parser = ["table", "json"], default_value = "table")]
    format: String,
    /// Print only names
    #[arg(short, long, conflicts_with = "format")]
    pub(super) quiet: bool,
    /// Only rows whose column begins with a value, such as name=web; repeatable
    #[arg(short, long, value_name = "COLUMN=VALUE")]
    filter: Vec<String>,
    #[command(flatten)]
    output: ListOutput,
}

/// Arguments of `skep stack services`.
#[derive(Args, Debug)]
pub(super) struct ListArgs {
    #[command(flatten)]
    names: Names,
    #[command(flatten)]
    format: FormatArgs,
}

/// Arguments of `skep stack ps`.
#[derive(Args, Debug)]
pub(super) struct PsArgs {
    #[command(flatten)]
    list: ListArgs,
    /// Also list the services that have no pod, such as stopped ones
    #[arg(short, long)]
    all: bool,
    /// Print only the names of the services that run; with --all, of all
    #[arg(long, conflicts_with_all = ["format", "quiet", "filter", "output"])]
    services: bool,
}

/// Lists the stacks, also removed ones that still have volumes.
pub(super) async fn stacks(args: &FormatArgs, ctx: &Context) -> anyhow::Result<()> {
    let kinds = [&WORKLOADS[..], &[Kind::PersistentVolumeClaim]].concat();
    let mut stacks: BTreeMap<String, (usize, usize)> = BTreeMap::new();
    let namespace = if ctx.namespace_is_given() {
        ctx.namespace()
    } else {
        ""
    };
    for item in inventory::list(ctx, &kinds, namespace, STACK).await? {
        let (services, volumes) = stacks.entry(item.id.namespace.clone()).or_default();
        *(if item.is_any(&WORKLOADS) {
            services
        } else {
            volumes
        }) += 1;
    }
    let rows = stacks.into_iter().map(|(name, (services, volumes))| {
        let entry = json!({ "name": name, "services": services, "volumes": volumes });
        ([name, services.to_string(), volumes.to_string()], entry)
    });
    args.print(["name", "services", "volumes"], rows)
}

pub(super) async fn services(args: &ListArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let target = at.find(ctx, &args.names.words).await?;
    let stack = Services::read(ctx, &target.stack).await?;
    for conflict in port_conflicts(ctx, &target.stack).await? {
        ctx.warn(conflict);
    }
    let rows = stack.named(&target.rest)?.into_iter().map(|service| {
        let (up, wanted) = service.replicas();
        let cells = [
            service.name().to_owned(),
            service.workload.id.kind.to_string(),
            format!("{up}/{wanted}"),
            service.container().image.clone(),
            service.ports(),
            service.state().1,
        ];
        let [name, kind, _, image, ports, state] = &cells;
        let entry = json!({
            "name": name,
            "kind": kind,
            "readyReplicas": up,
            "replicas": wanted,
            "image": image,
            "ports": Vec::from_iter(ports.split_terminator(',')),
            "state": state,
        });
        (cells, entry)
    });
    args.format
        .print(["name", "kind", "replicas", "image", "ports", "state"], rows)
}

pub(super) async fn pods(args: &PsArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let target = at.find(ctx, &args.list.names.words).await?;
    // As under Compose, a project that is down has an empty list.
    let stack = if target.is_named {
        Services::read(ctx, &target.stack).await?
    } else {
        Services::read_any(ctx, &target.stack).await?
    };
    let services = stack.named(&target.rest)?;
    if args.services {
        let mut shown = services
            .iter()
            .filter(|service| args.all || service.pods.iter().any(|pod| service.runs_in(pod)));
        return shown.try_for_each(|service| output::write(&format!("{}\n", service.name())));
    }
    let format = &args.list.format;
    let images = if format.quiet {
        Vec::new()
    } else {
        stack.images(&target.rest).await?
    };
    let mut rows = Vec::new();
    for (index, service) in services.into_iter().enumerate() {
        let newer = images.get(index).and_then(|image| image.newer.as_deref());
        rows.extend(service.pods.iter().filter_map(|pod| pod_row(service, pod, newer)));
        if args.all && service.pods.is_empty() && !format.quiet {
            rows.push(podless_row(service, newer));
        }
    }
    format.print(POD_COLUMNS, rows.into_iter())
}

fn podless_row(service: &status::Service, newer: Option<&str>) -> Row<9> {
    let entry = json!({
        "name": null,
        "service": service.name(),
        "image": service.container().image,
        "node": null,
        "restarts": 0,
        "createdAt": null,
        "state": service.state().1,
        "data": null,
        "newer": newer,
    });
    (
        POD_COLUMNS.map(|column| entry[column].as_str().unwrap_or_default().to_owned()),
        entry,
    )
}

fn pod_row(service: &status::Service, pod: &Item, newer: Option<&str>) -> Option<Row<9>> {
    let Pod {
        metadata,
        spec,
        status,
    } = pod.get::<Pod>()?;
    let now = Time::from(jiff::Timestamp::now());
    let created = metadata.creation_timestamp.unwrap_or(now);
    let state = if pod.is_deleting() {
        Some("Terminating".to_owned())
    } else {
        status::obstacle(pod, service.status_in(pod))
    };
    let restarts = service.status_in(pod).map_or(0, |status| status.restart_count);
    let cells = [
        pod.id.name.clone(),
        service.name().to_owned(),
        spec.containers
            .iter()
            .find(|container| container.name == service.name())
            .map_or_default(|container| container.image.clone()),
        spec.node_name.clone(),
        restarts.to_string(),
        duration::human(now.since(created)),
        state.unwrap_or_else(|| format!("{:?}", status.phase)),
        status::stays_with(pod),
        newer.unwrap_or_default().to_owned(),
    ];
    let [name, service, image, node, _, _, state, data, _] = &cells;
    let entry = json!({
        "name": name,
        "service": service,
        "image": image,
        "node": non_empty(node),
        "restarts": restarts,
        "createdAt": created,
        "state": state,
        "data": non_empty(data),
        "newer": newer,
    });
    Some((cells, entry))
}

impl FormatArgs {
    pub(super) fn print<const N: usize>(
        &self,
        columns: [&str; N],
        rows: impl Iterator<Item = Row<N>>,
    ) -> anyhow::Result<()> {
        let filters = self.filters(&columns)?;
        let rows = rows.filter(|(row, _)| {
            filters
                .iter()
                .all(|(column, values)| values.iter().any(|value| row[*column].starts_with(value)))
        });
        if let Some(format) = self.output.format {
            return output::write_list(format, rows.map(|(_, entry)| entry));
        }
        let mut rows = rows.map(|(cells, _)| cells);
        if self.quiet {
            return rows.try_for_each(|row| output::write(&format!("{}\n", row[0])));
        }
        if self.format == "json" {
            return rows.try_for_each(|row| {
                output::write(&format!("{}\n", columns.into_iter().zip(row).collect::<Value>()))
            });
        }
        let mut table = Table::new(columns.map(str::to_uppercase));
        table.color = output::color();
        rows.for_each(|row| table.push(row));
        output::write_styled(&table.render())
    }

    /// The accepted values, by the index of their column.
    fn filters(&self, columns: &[&str]) -> anyhow::Result<BTreeMap<usize, Vec<&str>>> {
        let mut filters: BTreeMap<usize, Vec<&str>> = BTreeMap::new();
        for filter in &self.filter {
            let (name, value) = filter.split_once('=').unwrap_or_default();
            let Some(column) = columns.iter().position(|column| *column == name) else {
                anyhow::bail!(
                    "--filter {filter}: write COLUMN=VALUE with one of {}",
                    columns.join(", ")
                );
            };
            filters.entry(column).or_default().push(value);
        }
        Ok(filters)
    }
}
