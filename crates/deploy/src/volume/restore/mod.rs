//! Restores a scheduled backup: reads it, compares it with the cluster, carries out the plan that results, and compares again.
//!
//! Nothing is erased: a replaced volume is released, and the files of a replaced path are renamed. A restore can be repeated.

mod adapt;
mod applications;
mod choice;
mod decision;
mod deviations;
mod existing;
mod objects;
mod passwords;
mod placement;
mod plan;
mod provisioner;
mod site;
mod step;
mod transfer;
mod unfilled;

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use futures::{Stream, TryStreamExt};
use serde_json::Value;
use skep_api::{
    Object, ObjectKey,
    format::{NODE_DATA_SINCE, VOLUME_CHANGES_SINCE},
};
use skep_client::{Context, errors};
use skep_proto::ExistingFiles;
use skep_volume_backup::{
    Backup, Part, Repository, Source,
    inventory::{Inventory, apart_warning},
    objects::{Stage, belongs_to, deleted_namespaces, own_kind, undelete},
};

pub use self::{
    choice::{choose, latest},
    site::download,
};
use self::{objects::Creator, plan::Plan};
use super::cluster_format;

/// The scope and the flags of a restore.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// `None` for the whole site.
    pub namespace: Option<String>,
    /// One piece of data of that namespace, without its objects.
    pub only: Option<Selection>,
    /// Replaces the classes of the claims.
    pub class: Option<String>,
    /// The node that takes the place of each of these nodes of the backup.
    pub nodes: BTreeMap<String, String>,
    /// The policy for existing data that is not the backup's.
    pub existing: ExistingFiles,
    /// Prints the plan, and changes nothing.
    pub dry_run: bool,
    /// The backup's keys of SealedSecrets, in PEM; empty for none.
    pub sealing_keys: String,
    /// True for the commands of a stack, which speak of volumes and services, and have fewer flags.
    pub is_for_stack: bool,
}

/// Data without its objects, and the place that gets it.
#[derive(Clone, Debug)]
pub enum Selection {
    /// The claim's name in the backup, and the claim to fill.
    Claim(String, ObjectKey),
    /// The path in the backup, and the path to fill.
    Path(String, String),
    /// These claims and paths, each in its own place.
    Together(Vec<Source>),
}

/// The counts of a restore, or of its dry run.
#[derive(Clone, Copy, Debug, Default)]
pub struct RestoreCounts {
    /// New objects.
    pub created: usize,
    /// Objects that existed.
    pub present: usize,
    /// Claims that have got their data.
    pub claims: usize,
    /// Paths that have got their data.
    pub paths: usize,
    /// Errors, each of which has been reported.
    pub failed: usize,
}

/// The backup and the cluster of one restore.
#[derive(Clone, Copy)]
struct Restore<'a> {
    ctx: &'a Context,
    repository: &'a Repository,
    backup: &'a Backup,
    options: &'a Options,
    /// The format that all servers support.
    format: u32,
}

/// One failure does not stop the rest; the pods of data that is missing wait.
///
/// # Errors
/// If the backup is damaged or the cluster cannot take its data; nothing has been changed then.
pub async fn run(
    ctx: &Context,
    repository: &Repository,
    backup: &Backup,
    options: &Options,
) -> anyhow::Result<RestoreCounts> {
    let restore = Restore {
        ctx,
        repository,
        backup,
        options,
        format: cluster_format(ctx).await?,
    };
    let needed = restore.needed_format();
    // An older server would take a base for the whole.
    ensure!(
        restore.format >= needed,
        "backup {} needs all servers at format {needed}: upgrade them",
        backup.label.name
    );
    let mut saved = restore.saved_objects().await?;
    restore.undelete_namespace(&mut saved)?;
    let is_wanted = |document: &&Value| {
        Inventory::KINDS
            .iter()
            .any(|kind| kind.as_str() == own_kind(document))
    };
    let typed = saved.iter().filter(is_wanted).cloned().map(Object::from_value);
    let typed = typed
        .collect::<Result<Vec<_>, _>>()
        .context("the objects of the backup cannot be read")?;
    let inventory = Inventory::of(&Vec::from_iter(&typed));
    let mut plan = Box::pin(Plan::of(restore, &saved, &inventory)).await?;
    let filled = plan
        .steps
        .iter()
        .filter(|step| step.action != decision::Action::Keep);
    for workload in inventory.saved_apart(&filled.map(|step| step.source.clone()).collect()) {
        ctx.warn(apart_warning(&workload));
    }
    if options.dry_run {
        return plan.print(restore).await;
    }
    transfer::check_replacements(restore, &plan.steps).await?;
    let mut counts = RestoreCounts::default();
    Box::pin(site::restore(restore, &saved, &mut counts)).await;
    let mut creator = Creator::new(restore, &plan.objects);
    creator
        .run(&plan.objects, Stage::Prerequisites, &mut counts)
        .await;
    let kept = Box::pin(transfer::run(restore, &plan, &mut counts)).await;
    // A pull may have installed a release during the transfer.
    counts.keep(ctx, plan.applications.drop_pruned(ctx, &mut plan.objects).await);
    for stage in [
        Stage::Workloads,
        Stage::Custom,
        Stage::Applications,
        Stage::Guards,
    ] {
        creator.run(&plan.objects, stage, &mut counts).await;
    }
    if counts.failed == 0 && options.only.is_none() {
        let requested = site::fetch_lost_images(restore).await;
        counts.keep(ctx, requested);
    }
    creator.warn_of_differences();
    // Last, so that the lines about objects do not bury these.
    for unfilled in plan.unfilled.iter().chain(&kept) {
        unfilled.report(ctx, &mut counts);
    }
    Ok(counts)
}

impl Options {
    /// A claim or path in a message.
    fn name(&self, data: &Source) -> String {
        match data {
            Source::Claim(key) if self.is_for_stack => format!("volume {}", key.name),
            _ => data.to_string(),
        }
    }

    /// The remedy for a target with other data.
    fn choice(&self) -> &'static str {
        if self.is_for_stack {
            "pass --replace for the backup's data, or --keep-existing to go on as it is"
        } else {
            "pass --replace for the backup's data (with --claim or --path for this alone), or --keep-existing to go on as it is"
        }
    }

    /// True if the one piece of data goes to another place than its own.
    fn is_renamed(&self) -> bool {
        match &self.only {
            Some(Selection::Claim(name, to)) => {
                *name != to.name || self.namespace.as_ref() != Some(&to.namespace)
            }
            Some(Selection::Path(path, to)) => path != to,
            Some(Selection::Together(_)) | None => false,
        }
    }

    /// True if the restore is about this data of the backup.
    fn covers(&self, source: &Source) -> bool {
        self.namespace
            .as_ref()
            .is_none_or(|name| name == source.namespace())
            && match (&self.only, source) {
                (None, _) => true,
                (Some(Selection::Claim(name, _)), Source::Claim(key)) => *name == key.name,
                (Some(Selection::Path(path, _)), Source::Path(own)) => *path == own.path,
                (Some(Selection::Together(all)), _) => all.contains(source),
                _ => false,
            }
    }
}

impl RestoreCounts {
    /// Reports and counts an error.
    fn keep<T>(&mut self, ctx: &Context, result: anyhow::Result<T>) -> Option<T> {
        result.inspect_err(|error| self.fail(ctx, error)).ok()
    }

    fn fail(&mut self, ctx: &Context, error: &anyhow::Error) {
        self.failed += 1;
        ctx.note(errors::describe(error));
    }

    fn count_filled(&mut self, source: &Source) {
        match source {
            Source::Claim(_) => self.claims += 1,
            Source::Path(_) => self.paths += 1,
        }
    }
}

impl Restore<'_> {
    /// The oldest format whose servers and agents can take the data.
    fn needed_format(self) -> u32 {
        let format = |source: &Source| match (source, self.backup.base(source)) {
            (Source::Path(_), _) => NODE_DATA_SINCE,
            (_, Some(_)) => VOLUME_CHANGES_SINCE,
            (_, None) => 0,
        };
        self.backup
            .sources()
            .filter(|source| self.options.covers(source))
            .map(format)
            .max()
            .unwrap_or(0)
    }

    /// A backup of an earlier version may have the data of a namespace that was being deleted. It is restored if the user names it.
    fn undelete_namespace(self, saved: &mut [Value]) -> anyhow::Result<()> {
        let named = self.options.namespace.as_deref();
        let Some(name) = named.filter(|name| deleted_namespaces(saved).contains(name)) else {
            return Ok(());
        };
        let fact = format!(
            "namespace {name} was being deleted during backup {}",
            self.backup.label.name
        );
        ensure!(
            self.backup.sources().any(|source| self.options.covers(source)),
            "{fact}: pass --backup with an older one of `skep backup ls`"
        );
        self.ctx.warn(format_args!(
            "{fact}: the objects that were gone by then are only in older backups"
        ));
        undelete(saved, name);
        Ok(())
    }

    fn read(self, part: &Part) -> anyhow::Result<impl Stream<Item = anyhow::Result<Vec<u8>>> + use<>> {
        let file = self.repository.read(self.backup, part)?;
        Ok(file.context("the backup has lost a file")?.err_into())
    }

    /// A namespace whose data comes from an older backup has the objects of that one.
    async fn saved_objects(self) -> anyhow::Result<Vec<Value>> {
        let mut saved = self.own_objects().await?;
        for (namespace, backup) in self.backup.borrowed() {
            let older = Restore { backup, ..self }.own_objects().await?;
            saved.retain(|object| !belongs_to(object, namespace));
            saved.extend(older.into_iter().filter(|object| belongs_to(object, namespace)));
        }
        Ok(saved)
    }

    async fn own_objects(self) -> anyhow::Result<Vec<Value>> {
        let text = self.read(&Part::Objects)?.try_concat().await?;
        let documents = serde_json::Deserializer::from_slice(&text).into_iter();
        documents
            .collect::<Result<_, _>>()
            .context("the objects of the backup cannot be read")
    }
}
