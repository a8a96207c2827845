//! `skep volume ls` and `skep volume usage`.

use std::{collections::BTreeMap, process::ExitCode};

use anyhow::Context as _;
use clap::Args;
use futures::{StreamExt, stream};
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
    output::{self, Table},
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

pub(super) async fn list(args: &ListArgs, ctx: &Context) -> anyhow::Result<()> {
    let volumes = volumes(ctx).await?;
    let users = users(ctx, args.namespace(ctx)).await?;
    let mut table = Table::new([
        "CLAIM", "STATUS", "CLASS", "SIZE", "LIMIT", "NODE", "USED BY", "NOTE",
    ]);
    table.color = output::color();
    for claim in args.claims(ctx).await? {
        let [size, limit, node] = volumes
            .get(&claim.spec.volume_name)
            .map_or_else(|| claim_cells(&claim), cells);
        let pods = users
            .get(&claim.key())
            .map(|pods| pods.join(","))
            .unwrap_or_default();
        let phase = format!("{:?}", claim.status.phase);
        let note = claim.waits_for().unwrap_or_default().to_owned();
        table.push(
            [
                args.name(claim.key()),
                phase,
                claim.spec.class().to_owned(),
                size,
                limit,
                node,
                pods,
                note,
            ]
            .map(or_dash),
        );
    }
    for volume in volumes
        .values()
        .filter(|volume| volume.status.phase == VolumePhase::Released && args.claims.is_empty())
    {
        if let Some((_, claim)) = volume
            .holder()
            .filter(|(_, claim)| args.all_namespaces || claim.namespace == ctx.namespace())
        {
            let [size, limit, node] = cells(volume);
            let note = format!("pv/{}: {}", volume.metadata.name, volume.status.message);
            let class = volume.spec.storage_class_name.clone();
            table.push(
                [
                    args.name(claim),
                    "Released".to_owned(),
                    class,
                    size,
                    limit,
                    node,
                    String::new(),
                    note,
                ]
                .map(or_dash),
            );
        }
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
    while let Some((claim, volume, usage)) = measured.next().await {
        let usage = usage.and_then(|usage| {
            failures.keep(usage.with_context(|| format!("cannot measure {}", claim.key())))
        });
        let [size, limit, node] = volume.map_or_else(|| claim_cells(claim), cells);
        let capacity = volume
            .map(PersistentVolume::provided_size)
            .or_else(|| capacity(claim));
        let [used, share, free] = usage.zip(capacity).map(amounts).unwrap_or_default();
        table.push([args.name(claim.key()), size, used, share, free, limit, node].map(or_dash));
    }
    output::write(&table.render())?;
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

fn cells(volume: &PersistentVolume) -> [String; 3] {
    [
        volume.provided_size().to_string(),
        volume.enforcement().to_owned(),
        nodes(volume),
    ]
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

/// As [`cells`], as far as the claim tells.
fn claim_cells(claim: &PersistentVolumeClaim) -> [String; 3] {
    let size = capacity(claim).map(|size| size.to_string());
    [size.unwrap_or_default(), String::new(), String::new()]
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
