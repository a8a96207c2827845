//! `skep volume ls` and `skep volume usage`.

use std::{collections::BTreeMap, process::ExitCode};

use anyhow::Context as _;
use clap::Args;
use futures::{StreamExt, stream};
use serde_json::{Value, json};
use skep_api::{
    ClaimPhase, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, Quantity, Resource, STORAGE,
    StorageDriver, VolumePhase, VolumeReplication,
};
use skep_client::{Context, errors::if_permitted, live};
use skep_deploy::volume::measure;
use skep_proto::VolumeUsage;

use super::claim_id;
use crate::{
    failures::Failures,
    output::{self, ListOutput, Table, non_empty},
};

/// The most volumes measured concurrently.
const PARALLEL: usize = 8;

#[derive(Args, Debug)]
pub(super) struct ListArgs {
    /// Names of claims [default: all]
    claims: Vec<String>,
    /// Claims of all namespaces
    #[arg(short = 'A', long, conflicts_with = "claims")]
    all_namespaces: bool,
    #[command(flatten)]
    output: ListOutput,
}

impl ListArgs {
    fn namespace<'a>(&self, ctx: &'a Context) -> &'a str {
        if self.all_namespaces { "" } else { ctx.namespace() }
    }

    fn name(&self, key: ObjectKey) -> String {
        if self.all_namespaces {
            key.to_string()
        } else {
            key.name
        }
    }

    async fn claims(&self, ctx: &Context) -> anyhow::Result<Vec<PersistentVolumeClaim>> {
        if self.claims.is_empty() {
            return live::list_as(ctx, self.namespace(ctx), "").await;
        }
        let mut claims = Vec::new();
        for name in &self.claims {
            claims.push(live::get_as(ctx, &claim_id(ctx, name)).await?);
        }
        Ok(claims)
    }
}

/// A claim, or a released volume under the name of its former claim.
struct Row<'a> {
    claim: ObjectKey,
    status: String,
    class: &'a str,
    storage: Storage<'a>,
    pods: &'a [String],
    note: String,
}

/// The volume, if there is one that the user may read; else only the size that the claim reports.
struct Storage<'a> {
    size: Option<Quantity>,
    volume: Option<&'a PersistentVolume>,
}

pub(super) async fn list(args: &ListArgs, ctx: &Context) -> anyhow::Result<()> {
    let volumes = volumes(ctx).await?;
    let users = users(ctx, args.namespace(ctx)).await?;
    let claims = args.claims(ctx).await?;
    let claimed = claims.iter().map(|claim| Row {
        claim: claim.key(),
        status: format!("{:?}", claim.status.phase),
        class: claim.spec.class(),
        storage: Storage::of(claim, volumes.get(&claim.spec.volume_name)),
        pods: users.get(&claim.key()).map_or_default(Vec::as_slice),
        note: claim.waits_for().unwrap_or_default().to_owned(),
    });
    let released = volumes.values().filter_map(Row::released).filter(|row| {
        args.claims.is_empty() && (args.all_namespaces || row.claim.namespace == ctx.namespace())
    });
    let rows = claimed.chain(released);
    if let Some(format) = args.output.format {
        return output::write_list(format, rows.map(|row| row.entry()));
    }
    let mut table = Table::new([
        "CLAIM", "STATUS", "CLASS", "SIZE", "LIMIT", "NODE", "USED BY", "NOTE",
    ]);
    table.color = output::color();
    for row in rows {
        let [size, limit, node] = row.storage.cells();
        let name = args.name(row.claim);
        let class = row.class.to_owned();
        let pods = row.pods.join(",");
        table.push([name, row.status, class, size, limit, node, pods, row.note].map(or_dash));
    }
    output::write_styled(&table.render())
}

pub(super) async fn usage(args: &ListArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let volumes = volumes(ctx).await?;
    let claims = args.claims(ctx).await?;
    let is_measurable = |volume: &PersistentVolume| {
        volume.is_usable() && !matches!(volume.driver(), Some((StorageDriver::Docker, _)))
    };
    let measured = stream::iter(&claims).map(|claim| {
        let volume = volumes.get(&claim.spec.volume_name);
        async move {
            let usage = if volume.map_or(claim.status.phase == ClaimPhase::Bound, is_measurable) {
                Some(measure(ctx, claim).await)
            } else {
                None
            };
            (claim, volume, usage)
        }
    });
    let mut measured = measured.buffered(PARALLEL);
    let mut failures = Failures::default();
    let mut table = Table::new(["CLAIM", "SIZE", "USED", "USE%", "FREE", "LIMIT", "NODE"]);
    let mut entries = Vec::new();
    while let Some((claim, volume, usage)) = measured.next().await {
        let usage = usage.and_then(|usage| {
            failures.keep(usage.with_context(|| format!("cannot measure {}", claim.key())))
        });
        let storage = Storage::of(claim, volume);
        let mut entry = storage.entry(&claim.key());
        entry["usedBytes"] = json!(usage.as_ref().map(|usage| usage.used_bytes));
        entry["freeBytes"] = json!(usage.as_ref().map(|usage| usage.free_bytes));
        entries.push(entry);
        let [size, limit, node] = storage.cells();
        let [used, share, free] = usage.zip(storage.size).map_or_default(amounts);
        table.push([args.name(claim.key()), size, used, share, free, limit, node].map(or_dash));
    }
    match args.output.format {
        Some(format) => output::write_list(format, entries)?,
        None => output::write(&table.render())?,
    }
    Ok(failures.exit_code())
}

/// Empty for a user who may only read a namespace.
async fn volumes(ctx: &Context) -> anyhow::Result<BTreeMap<String, PersistentVolume>> {
    let all = if_permitted(live::list_as::<PersistentVolume>(ctx, "", "").await)?;
    Ok(all
        .into_iter()
        .flatten()
        .map(|volume| (volume.metadata.name.clone(), volume))
        .collect())
}

/// Names of pods by claim.
async fn users(ctx: &Context, namespace: &str) -> anyhow::Result<BTreeMap<ObjectKey, Vec<String>>> {
    let mut users: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for pod in live::list_as::<Pod>(ctx, namespace, "").await? {
        for claim in pod.claims() {
            users.entry(claim).or_default().push(pod.metadata.name.clone());
        }
    }
    Ok(users)
}

impl<'a> Row<'a> {
    fn released(volume: &'a PersistentVolume) -> Option<Self> {
        let (_, claim) = volume
            .holder()
            .filter(|_| volume.status.phase == VolumePhase::Released)?;
        Some(Self {
            claim,
            status: "Released".to_owned(),
            class: &volume.spec.storage_class_name,
            storage: Storage {
                size: Some(volume.provided_size()),
                volume: Some(volume),
            },
            pods: &[],
            note: format!("pv/{}: {}", volume.metadata.name, volume.status.message),
        })
    }

    fn entry(&self) -> Value {
        let mut entry = self.storage.entry(&self.claim);
        entry["status"] = json!(self.status);
        entry["class"] = json!(non_empty(self.class));
        entry["usedBy"] = json!(self.pods);
        entry["note"] = json!(non_empty(&self.note));
        entry
    }
}

impl<'a> Storage<'a> {
    fn of(claim: &PersistentVolumeClaim, volume: Option<&'a PersistentVolume>) -> Self {
        let size = volume
            .map(PersistentVolume::provided_size)
            .or_else(|| capacity(claim));
        Self { size, volume }
    }

    /// Size, limit and nodes.
    fn cells(&self) -> [String; 3] {
        [
            self.size.map(|size| size.to_string()),
            self.volume.map(|volume| volume.enforcement().to_owned()),
            self.volume.map(nodes),
        ]
        .map(Option::unwrap_or_default)
    }

    /// The fields that both lists have.
    fn entry(&self, claim: &ObjectKey) -> Value {
        let secondary = self.volume.and_then(|volume| volume.replication()?.secondary());
        json!({
            "claim": claim.name,
            "namespace": claim.namespace,
            "volume": self.volume.map(|volume| &volume.metadata.name),
            "sizeBytes": self.size.as_ref().map(Quantity::units),
            "limit": self.volume.and_then(|volume| non_empty(volume.enforcement())),
            "node": self.volume.and_then(PersistentVolume::home),
            "secondary": secondary.map(|copy| json!({ "node": copy.node, "current": copy.is_current() })),
        })
    }
}

/// The primary first: `a,b`, or `a,b(outdated)`.
fn nodes(volume: &PersistentVolume) -> String {
    let home = volume.home().unwrap_or_default();
    match volume.replication().and_then(VolumeReplication::secondary) {
        None => home.to_owned(),
        Some(copy) if copy.is_current() => format!("{home},{}", copy.node),
        Some(copy) => format!("{home},{}(outdated)", copy.node),
    }
}

fn capacity(claim: &PersistentVolumeClaim) -> Option<Quantity> {
    claim.status.capacity.get(STORAGE).copied()
}

fn amounts((usage, capacity): (VolumeUsage, Quantity)) -> [String; 3] {
    let percent = 100.0 * usage.used_bytes as f64 / capacity.units() as f64;
    [
        output::size(usage.used_bytes),
        format!("{percent:.0}%"),
        output::size(usage.free_bytes),
    ]
}

fn or_dash(cell: String) -> String {
    if cell.is_empty() { "-".to_owned() } else { cell }
}
