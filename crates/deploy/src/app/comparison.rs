//! Compares the objects of an application with one of its releases, and undoes the differences.

use skep_api::{Application, ApplicationRelease, ReleaseMethod, ReleasePhase};
use skep_client::{Context, ResourceId};

use super::{
    Origin, Record,
    corrections::Corrections,
    drift::{Drift, drifted},
    store,
    verbs::{apply, documents, release_of},
};
use crate::release::{InstallOptions, Session};

/// The objects that differ from a release, by default the last; and a line for each that the release would delete.
///
/// # Errors
/// If there is no such release, its content is lost, or the server refuses.
pub async fn differences(
    ctx: &Context,
    app: &Application,
    number: Option<i32>,
) -> anyhow::Result<(Vec<(ResourceId, Drift)>, String)> {
    let (documents, deletions) = documents(ctx, app, number).await?;
    let drifted = drifted(ctx, documents.clone()).await?.into_iter();
    let mut found = Vec::from_iter(drifted.map(|(document, drift)| (document.id, drift)));
    if let Some(corrections) = corrections(ctx, app, release_of(app, number)?).await? {
        for document in documents {
            let drift = corrections.patch(&document, true).await?;
            found.extend(drift.map(|drift| (document.id, drift)));
        }
    }
    Ok((found, deletions))
}

/// Applies the last release again: that finishes an interrupted one, and undoes changes by hand.
///
/// # Errors
/// If the release cannot be applied, or does not become ready.
pub async fn sync(ctx: &Context, app: &Application, options: &InstallOptions) -> anyhow::Result<()> {
    let release = release_of(app, None)?;
    apply(ctx, app, (release, release.source.clone()), options).await?;
    let Some(corrections) = corrections(ctx, app, release).await? else {
        return Ok(());
    };
    let suffix = if options.dry_run { " (dry run)" } else { "" };
    for document in documents(ctx, app, None).await?.0 {
        if corrections.patch(&document, options.dry_run).await?.is_some() {
            Session { ctx, options }.print_line(&format!("{} restored{suffix}", document.id))?;
        }
    }
    Ok(())
}

/// Only the deployed release has any. A stack has none: its commands change its namespace and its volumes.
async fn corrections<'a>(
    ctx: &'a Context,
    app: &Application,
    release: &'a ApplicationRelease,
) -> anyhow::Result<Option<Corrections<'a>>> {
    let is_current = release.phase == ReleasePhase::Deployed && app.spec.releases.last() == Some(release);
    if !is_current || release.method == ReleaseMethod::Stack {
        return Ok(None);
    }
    let origin = Origin::next_of(app, release.method, String::new());
    Ok(Some(Corrections {
        record: Record::find(ctx, &app.metadata.namespace, &origin, (&[], &[]), true).await?,
        release,
        forbids_additions: release.method == ReleaseMethod::Manifests
            && store::read(ctx, app, release).await?.forbids_additions,
    }))
}
