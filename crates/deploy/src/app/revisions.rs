//! The application of a chart that Helm installs by itself: it mirrors Helm's revisions.

use skep_api::{
    Application, ApplicationObject, ApplicationRelease, ApplicationSpec, Kind, ReleaseMethod, ReleasePhase,
};
use skep_client::{
    Context, ResourceId,
    writes::{delete_if_present, deletion},
};

use super::{Origin, Pruning, Record, entry, prune, record::images};
use crate::{
    authority::{CHANGES_MAX, Intent, Verdict},
    chart::revision::{self, Revision},
    release::SiteValues,
};

/// Brings the application of a Helm release up to date, after a command of Helm. A release of a bundle stays that bundle's.
///
/// # Errors
/// If the cluster cannot be reached; a refusal is a warning.
pub async fn record_revisions(ctx: &Context, namespace: &str, release: &str) -> anyhow::Result<()> {
    let origin = Origin::chart(release);
    let chart = format!("{namespace}/{release}");
    let mut record = Record::find(ctx, namespace, &origin, (&[], &[]), false).await?;
    let spec = &record.app.spec;
    if !record.is_kept()
        || spec
            .releases
            .iter()
            .any(|release| release.method != ReleaseMethod::Helm)
    {
        return Ok(());
    }
    let limit = record.app.spec.history_limit.unsigned_abs() as usize;
    let mut revisions = Revision::all(ctx, namespace, release, limit).await?;
    let releases = Vec::from_iter(revisions.iter().map(listed));
    let Some(last) = revisions.pop() else {
        SiteValues::of(namespace, release).delete(ctx).await?;
        return match record.exists() && record.app.spec.source.is_none() {
            true => delete_if_present(ctx, deletion(&record.id())).await,
            false => Ok(()),
        };
    };
    if record.others.iter().any(|app| app.spec.charts.contains(&chart)) {
        return Ok(());
    }
    let charts = [chart];
    let changed = record.change(|spec| {
        (spec.origin, spec.releases, spec.charts) =
            (origin.series.clone(), releases.clone(), charts.to_vec());
    });
    let changed = changed.await;
    record.unless_refused(changed)?;
    let objects = entries_of_revision(ctx, &charts[0], last, &record.app.spec).await?;
    record.claim(&objects).await?;
    let pruning = Pruning {
        is_off: true,
        ..Pruning::default()
    };
    prune(&mut record, (&objects, &charts), pruning, |_| Ok(()))
        .await
        .map(drop)
}

/// True for the application that only mirrors this Helm release.
pub(crate) fn is_absorbed(app: &Application, chart: &str) -> bool {
    app.spec.charts == [chart]
        && app
            .spec
            .releases
            .iter()
            .all(|release| release.method == ReleaseMethod::Helm)
}

/// Deletes the applications that mirror Helm releases which now belong to this record.
pub(crate) async fn absorb(record: &Record<'_>, charts: &[String]) -> anyhow::Result<()> {
    let is_obsolete =
        |app: &&Application| record.exists() && charts.iter().any(|chart| is_absorbed(app, chart));
    for Application { metadata, .. } in record.others.iter().filter(is_obsolete) {
        let id = ResourceId::new(Kind::Application, &metadata.namespace, &metadata.name);
        delete_if_present(record.ctx, deletion(&id)).await?;
    }
    Ok(())
}

/// The list entries of the objects of a Helm release, which is named `NAMESPACE/NAME`.
pub(crate) async fn entries(
    ctx: &Context,
    chart: &str,
    objects: Vec<serde_json::Value>,
) -> anyhow::Result<Vec<ApplicationObject>> {
    let (namespace, _) = chart.split_once('/').unwrap_or_default();
    let documents = revision::documents(ctx, namespace, objects).await?;
    Ok(documents
        .iter()
        .map(|document| entry_in(chart, &document.id))
        .collect())
}

/// As [`entries`], without the objects that the revision's author could not list: a removal deletes whatever is listed.
pub(crate) async fn entries_of_revision(
    ctx: &Context,
    chart: &str,
    revision: Revision,
    listed: &ApplicationSpec,
) -> anyhow::Result<Vec<ApplicationObject>> {
    let (namespace, _) = chart.split_once('/').unwrap_or_default();
    let documents = revision::documents(ctx, namespace, revision.objects).await?;
    let (added, intents): (Vec<_>, Vec<_>) = documents
        .iter()
        .filter_map(|document| Some((&document.id, Intent::listing(&document.id, listed)?)))
        .unzip();
    let mut refused = Vec::new();
    for (ids, intents) in added.chunks(CHANGES_MAX).zip(intents.chunks(CHANGES_MAX)) {
        let verdict = Verdict::of(ctx, std::slice::from_ref(&revision.record), intents).await?;
        refused.extend(
            (0..)
                .zip(ids)
                .filter(|(index, _)| !verdict.allows(*index))
                .map(|(_, id)| *id),
        );
    }
    let allowed = documents
        .iter()
        .filter(|document| !refused.contains(&&document.id));
    Ok(allowed.map(|document| entry_in(chart, &document.id)).collect())
}

fn entry_in(chart: &str, id: &ResourceId) -> ApplicationObject {
    ApplicationObject {
        chart: chart.to_owned(),
        ..entry(id)
    }
}

fn listed(revision: &Revision) -> ApplicationRelease {
    let phase = match revision.status.as_str() {
        "deployed" => ReleasePhase::Deployed,
        "superseded" | "uninstalled" => ReleasePhase::Superseded,
        "failed" => ReleasePhase::Failed,
        _ => ReleasePhase::Pending,
    };
    let hooks = revision.hooks.iter().flat_map(|hook| &hook.objects);
    ApplicationRelease {
        number: revision.number,
        method: ReleaseMethod::Helm,
        phase,
        source: format!("chart {}", revision.chart),
        time: revision.time,
        message: if phase == ReleasePhase::Failed {
            revision.description.clone()
        } else {
            String::new()
        },
        images: images(
            &Vec::from_iter(revision.objects.iter().chain(hooks).cloned()),
            Vec::new(),
        ),
        ..ApplicationRelease::default()
    }
}
