//! The application of a chart that Helm installs by itself: it mirrors Helm's revisions.

use skep_api::{Application, ApplicationObject, ApplicationRelease, Kind, ReleaseMethod, ReleasePhase};
use skep_client::{
    Context, ResourceId,
    writes::{delete_if_present, deletion},
};

use super::{Origin, Pruning, Record, entry, prune, record::images};
use crate::{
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
        SiteValues::of(namespace, release).write(ctx, &[]).await?;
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
    let objects = entries(ctx, &charts[0], last.objects).await?;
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
    let listed = documents.iter().map(|document| ApplicationObject {
        chart: chart.to_owned(),
        ..entry(&document.id)
    });
    Ok(listed.collect())
}

fn listed(revision: &Revision) -> ApplicationRelease {
    let phase = match revision.status.as_str() {
        "deployed" => ReleasePhase::Deployed,
        "superseded" | "uninstalled" => ReleasePhase::Superseded,
        "failed" => ReleasePhase::Failed,
        _ => ReleasePhase::Pending,
    };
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
        images: images(&[&revision.objects[..], &revision.hooks].concat(), Vec::new()),
        ..ApplicationRelease::default()
    }
}
