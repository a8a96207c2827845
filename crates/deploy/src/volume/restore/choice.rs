//! Selects the backup to restore, and warns of data that only other backups have.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail, ensure};
use skep_client::Context;
use skep_proto::{ExistingFiles, InfoRequest};
use skep_volume_backup::{Backup, Source};

use super::Options;

/// The backup of this name, or the last one that is complete for the namespace; for one claim or path, the last such one that has it.
/// For the site, each namespace comes from the last one that is complete for it. This cluster's own come first.
///
/// # Errors
/// As [`latest`]; also if, without a name, data would be replaced by a backup from after its loss.
pub async fn choose(
    ctx: &Context,
    mut backups: Vec<Backup>,
    name: Option<&str>,
    options: &Options,
) -> anyhow::Result<Backup> {
    let cluster = ctx
        .client()
        .await?
        .info(InfoRequest {})
        .await?
        .into_inner()
        .cluster_id;
    if backups.iter().any(|backup| backup.is_damaged) {
        ctx.warn("a check of the repository has failed: if this backup cannot be read, pass --backup with another of `skep backup ls`, also a partial one");
    }
    if options.only.is_some() && name.is_none() {
        backups.retain(|backup| backup.sources().any(|source| options.covers(source)));
        ensure!(
            !backups.is_empty(),
            "no backup has that claim or path: --dry-run without --claim and --path lists those of a backup"
        );
    }
    let backup = match &options.namespace {
        Some(namespace) => last_of(&backups, name, &cluster, |backup| {
            backup.is_complete_for(namespace)
        })?,
        None => latest(&backups, name, &cluster)?,
    };
    if backup.label.cluster != cluster {
        ctx.note(format_args!(
            "backup {} is of another cluster, {}",
            backup.label.name, backup.label.cluster
        ));
    }
    let mut chosen = backup.clone();
    if name.is_some() {
        return Ok(chosen);
    }
    if options.namespace.is_none() {
        let earlier = backups.iter().take_while(|other| other.label != backup.label);
        let earlier = earlier.filter(|other| other.label.is_of_same_series(&backup.label));
        chosen.complete_from(&Vec::from_iter(earlier.cloned()));
    }
    for (namespace, older) in chosen.borrowed() {
        ctx.warn(format_args!(
            "backup {} lacks data of {namespace}: that namespace comes from backup {}",
            backup.label.name, older.label.name
        ));
    }
    if options.existing == ExistingFiles::SetAside
        && let Some(earlier) = before_emptied(&backups, &chosen, options)
    {
        let (last, earlier) = (&chosen.label.name, &earlier.label.name);
        bail!(
            "nothing was restored, as the data was already empty at the last backup: pass --backup {earlier} for the last one with files, \
             or --backup {last} to empty the data"
        );
    }
    warn_of_other_data(ctx, &backups, &chosen, options);
    Ok(chosen)
}

/// The backup of this name, or the last one that is complete for any namespace with data: that of the `preferred` cluster, if it has any.
///
/// # Errors
/// If there is none, or those of several other clusters: the latest may be another site's.
pub fn latest<'a>(backups: &'a [Backup], name: Option<&str>, preferred: &str) -> anyhow::Result<&'a Backup> {
    last_of(backups, name, preferred, Backup::is_useful)
}

fn last_of<'a>(
    backups: &'a [Backup],
    name: Option<&str>,
    preferred: &str,
    is_good: impl Fn(&Backup) -> bool,
) -> anyhow::Result<&'a Backup> {
    let mut backups = Vec::from_iter(
        backups
            .iter()
            .filter(|backup| name.map_or_else(|| is_good(backup), |name| backup.label.name == name)),
    );
    if backups.iter().any(|backup| backup.label.cluster == preferred) {
        backups.retain(|backup| backup.label.cluster == preferred);
    }
    let clusters: BTreeSet<_> = backups.iter().map(|backup| &backup.label.cluster).collect();
    ensure!(
        clusters.len() < 2,
        "the repository has backups of several clusters: pass --backup with one of `skep backup ls`"
    );
    backups.pop().with_context(|| match name {
        Some(name) => format!("there is no backup {name}: see `skep backup ls`"),
        None => "there is no good backup: pass --backup with a partial one of `skep backup ls`".to_owned(),
    })
}

/// If all the wanted data is empty in the chosen backup: the last good one before it in which some has files.
fn before_emptied<'a>(backups: &'a [Backup], chosen: &Backup, options: &Options) -> Option<&'a Backup> {
    let wanted = Vec::from_iter(chosen.sources().filter(|source| options.covers(source)));
    if wanted
        .iter()
        .any(|source| chosen.has_files(source) != Some(false))
    {
        return None;
    }
    let earlier = backups.iter().take_while(|other| other.label != chosen.label);
    let has_files = |other: &Backup, source: &Source| {
        other.has_files(source) == Some(true) && other.is_complete_for(source.namespace())
    };
    earlier
        .filter(|other| other.label.is_of_same_series(&chosen.label))
        .filter(|other| wanted.iter().any(|source| has_files(other, source)))
        .last()
}

/// Names the partial backup that is newer, and the older ones with data that the chosen one lacks.
fn warn_of_other_data(ctx: &Context, backups: &[Backup], chosen: &Backup, options: &Options) {
    const SHOWN_MAX: usize = 10;
    let series = || {
        backups
            .iter()
            .rev()
            .filter(|other| other.label.is_of_same_series(&chosen.label))
    };
    let mut newer = series().take_while(|other| other.label != chosen.label);
    if let Some(partial) = newer.find(|other| other.sources().any(|source| options.covers(source))) {
        ctx.warn(format_args!(
            "the partial backup {} has newer data: --backup takes it",
            partial.label.name
        ));
    }
    let mut named = BTreeSet::new();
    for other in series() {
        let is_missed =
            |source: &&Source| options.covers(source) && other.is_complete_for(source.namespace());
        for source in other
            .beyond(chosen)
            .filter(is_missed)
            .filter(|source| !has_moved(source, chosen))
        {
            if named.len() < SHOWN_MAX && named.insert(source) {
                ctx.warn(format_args!(
                    "this backup has no files of {}; the last one with some is {}: --backup takes it",
                    options.name(source),
                    other.label.name
                ));
            }
        }
    }
}

/// True for a path whose files the backup has from another node.
fn has_moved(source: &Source, backup: &Backup) -> bool {
    backup.sources().any(|saved| match (source, saved) {
        (Source::Path(old), Source::Path(new)) => {
            (&old.namespace, &old.path) == (&new.namespace, &new.path)
                && old.node != new.node
                && backup.has_files(saved) != Some(false)
        }
        _ => false,
    })
}
