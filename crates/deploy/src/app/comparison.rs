//! Compares the objects of an application with one of its releases, and undoes the differences.

use skep_api::{Application, ApplicationRelease, ReleaseMethod, ReleasePhase};
use skep_client::{Context, ResourceId, documents::Document};

use super::{
    Content, Origin, Record,
    corrections::Corrections,
    drift::{Drift, drifted},
    store,
    verbs::{Stored, apply, documents, release_of},
};
use crate::{
    authority::{Action, Audit, Intent},
    release::{InstallOptions, Session},
};

/// The objects that differ from a release, by default the last; and a line for each that the release would delete.
///
/// # Errors
/// If there is no such release, its content is lost, or the server refuses.
pub async fn differences(
    ctx: &Context,
    app: &Application,
    number: Option<i32>,
) -> anyhow::Result<(Vec<(ResourceId, Drift)>, String)> {
    let Stored {
        documents, deletions, ..
    } = documents(ctx, app, number).await?;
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
    let Stored {
        documents,
        mut records,
        ..
    } = documents(ctx, app, None).await?;
    records.extend(corrections.records.iter().cloned());
    let mut audit = Audit::new(ctx, options.consent());
    let mut due = Vec::new();
    for document in documents {
        if audit.is_waived() || corrections.is_needed(&document).await? {
            due.push(document);
        }
    }
    let intent = |one: &Document| Intent::new(Action::Apply, one.value.clone(), &one.id.namespace);
    audit
        .check(&records, &Vec::from_iter(due.iter().map(intent)))
        .await?;
    audit.conclude(options.dry_run)?;
    for document in due {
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
    let content = match release.method {
        ReleaseMethod::Manifests => store::read(ctx, app, release).await?,
        ReleaseMethod::Helm | ReleaseMethod::Stack => Content::default(),
    };
    Ok(Some(Corrections {
        record: Record::find(ctx, &app.metadata.namespace, &origin, (&[], &[]), true).await?,
        release,
        forbids_additions: content.forbids_additions,
        records: content.records,
    }))
}
