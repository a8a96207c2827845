//! `skep image ls`, `rm`, `prune`, `pin` and `unpin`.

use std::{collections::BTreeSet, time::Duration};

use clap::Args;
use serde_json::{Value, json};
use skep_api::Time;
use skep_client::Context;
use skep_deploy::running::Running;
use skep_image_registry::{Digest, Reference, attached_to};
use skep_image_transfer::{Cluster, is_kept};
use skep_proto::{ImageEntry, RemoveImagesRequest};

use crate::{
    args::write::DryRunArgs,
    duration,
    output::{self, ListOutput, Table, non_empty},
};

/// A node whose link has just failed holds up a survey for longer.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Args, Debug)]
pub(super) struct List {
    /// Include signatures and attestations
    #[arg(long)]
    all: bool,
    /// Print digests in full
    #[arg(long)]
    digests: bool,
    #[command(flatten)]
    output: ListOutput,
}

#[derive(Args, Debug)]
pub(super) struct Remove {
    /// Names as `skep image ls` shows them
    #[arg(required = true, value_name = "IMAGE")]
    images: Vec<Reference>,
    /// Remove them even if they are pinned, or a workload names them
    #[arg(long)]
    force: bool,
}

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Only print what would be removed")))]
pub(super) struct Prune {
    /// Include pushed images, which may exist nowhere else
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

#[derive(Args, Debug)]
pub(super) struct Pin {
    /// Names as `skep image ls` shows them
    #[arg(required = true, value_name = "IMAGE")]
    images: Vec<Reference>,
}

impl List {
    pub(super) async fn run(self, ctx: &Context, cluster: &Cluster) -> anyhow::Result<()> {
        let mut entries = cluster.list().await?;
        entries.retain(|entry| self.all || !is_attachment(entry));
        if entries.is_empty() && self.output.format.is_none() {
            eprintln!("The cluster has no images; `skep image push` adds one.");
            return Ok(());
        }
        let may_be_former = |entry: &ImageEntry| !entry.in_use && entry.reference.contains('@');
        if entries.iter().any(may_be_former) {
            let running = Running::read(ctx).await?;
            for entry in entries.iter_mut().filter(|entry| may_be_former(entry)) {
                match running.has_former(cluster, entry).await {
                    Ok(in_use) => entry.in_use = in_use,
                    Err(error) => eprintln!("Warning: cannot tell whether pods run {}: {error}", name(entry)),
                }
            }
        }
        entries.sort_by_cached_key(name);
        let missing = missing(cluster, &entries).await;
        let missing = missing
            .inspect_err(|error| eprintln!("Warning: cannot tell whether nodes have the images: {error}"))
            .ok();
        let is_missing = |entry: &ImageEntry| Some(missing.as_ref()?.contains(&name(entry)));
        if let Some(format) = self.output.format {
            let list = entries.iter().map(|entry| list_entry(entry, is_missing(entry)));
            return output::write_list(format, list);
        }
        let now = Time::from(jiff::Timestamp::now());
        let mut table = Table::new(["IMAGE", "DIGEST", "SIZE", "STATE", "IN USE", "AGE", "ORIGIN"]);
        for entry in &entries {
            table.push(self.row(entry, is_missing(entry) == Some(true), now));
        }
        output::write(&table.render())?;
        if missing.is_some_and(|missing| !missing.is_empty()) {
            eprintln!(
                "Warning: no connected node has the images that are `missing`: bring their nodes back, or push them again"
            );
        }
        Ok(())
    }

    fn row(&self, entry: &ImageEntry, is_missing: bool, now: Time) -> [String; 7] {
        let origin = match entry.pulled_by.as_str() {
            "" => entry.origin.clone(),
            node => format!("{}, pulled by {node}", entry.origin),
        };
        let state = match entry {
            _ if is_missing => "missing",
            _ if entry.pinned => "pinned",
            _ if is_kept(entry) => "kept",
            _ => "cached",
        };
        let digest = entry.digest.parse::<Digest>().ok().filter(|_| !self.digests);
        [
            name(entry),
            digest.map_or_else(|| entry.digest.clone(), |digest| digest.short()),
            output::size(entry.size),
            state.to_owned(),
            if entry.in_use { "yes" } else { "no" }.to_owned(),
            duration::human(now.since(Time::from_millis(entry.created_millis))),
            origin.replace(char::is_control, " "),
        ]
    }
}

impl Remove {
    pub(super) async fn run(self, cluster: &Cluster) -> anyhow::Result<()> {
        let references = self.images.iter().map(|image| image.key().to_string()).collect();
        remove(
            cluster,
            RemoveImagesRequest {
                references,
                force: self.force,
                ..RemoveImagesRequest::default()
            },
        )
        .await
    }
}

impl Prune {
    pub(super) async fn run(self, cluster: &Cluster) -> anyhow::Result<()> {
        remove(
            cluster,
            RemoveImagesRequest {
                references: Vec::new(),
                unused: true,
                force: self.all,
                dry_run: self.dry_run.is_on(),
            },
        )
        .await
    }
}

impl Pin {
    pub(super) async fn run(self, cluster: &Cluster, pinned: bool) -> anyhow::Result<()> {
        for image in &self.images {
            cluster.pin(image, pinned).await?;
            output::write(&format!(
                "{} {}\n",
                image.familiar(),
                if pinned { "pinned" } else { "unpinned" }
            ))?;
        }
        Ok(())
    }
}

async fn remove(cluster: &Cluster, request: RemoveImagesRequest) -> anyhow::Result<()> {
    let note = if request.dry_run { " (dry run)" } else { "" };
    let removed = cluster.remove(request).await?;
    if removed.is_empty() {
        eprintln!("No image to remove.");
    }
    removed
        .iter()
        .try_for_each(|entry| output::write(&format!("{} removed{note}\n", name(entry))))
}

/// The names of the pushed and pinned images that no connected node has. A cached one is pulled again when it is needed.
async fn missing(cluster: &Cluster, entries: &[ImageEntry]) -> anyhow::Result<BTreeSet<String>> {
    let kept = entries.iter().filter(|entry| is_kept(entry));
    let survey = cluster.missing(kept.filter_map(|entry| entry.reference.parse().ok()).collect());
    let missing = tokio::time::timeout(SURVEY_TIMEOUT, survey).await;
    let missing = missing.map_err(|_| anyhow::anyhow!("a node does not answer"))??;
    Ok(missing.iter().map(Reference::familiar).collect())
}

fn name(entry: &ImageEntry) -> String {
    entry
        .reference
        .parse::<Reference>()
        .map_or_else(|_| entry.reference.clone(), |name| name.familiar())
}

fn is_attachment(entry: &ImageEntry) -> bool {
    entry
        .reference
        .parse()
        .is_ok_and(|name| attached_to(&name).is_some())
}

fn list_entry(image: &ImageEntry, is_missing: Option<bool>) -> Value {
    json!({
        "name": name(image),
        "digest": image.digest,
        "sizeBytes": image.size,
        "pinned": image.pinned,
        "missing": is_missing,
        "inUse": image.in_use,
        "origin": non_empty(&image.origin),
        "pulledBy": non_empty(&image.pulled_by),
        "createdAt": Time::from_millis(image.created_millis),
    })
}
