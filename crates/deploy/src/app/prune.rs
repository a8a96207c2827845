//! Deletes the objects and Helm releases that an application has had, and its last release has not.

use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

use anyhow::Context as _;
use serde_json::Value;
use skep_api::{ApplicationObject, Kind, ObjectIdentity};
use skep_client::{
    Context, ResourceId, discovery, errors,
    format::object_name,
    live::Deletion,
    reads,
    writes::{delete_if_present, deletion},
};
use skep_proto::DeleteRequest;
use tokio::time::Instant;

use super::Record;
use crate::{
    chart::{
        claims::{holds_data, is_kept},
        helm::{Helm, capture},
        revision::Revision,
    },
    release::SiteValues,
};

/// How long an operator has for the finalizers of its objects.
const FINALIZER_TIMEOUT: Duration = Duration::from_mins(5);

/// What may be deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pruning {
    /// Nothing.
    pub is_off: bool,
    /// Also claims, volumes, snapshots and namespaces, with their data.
    pub delete_claims: bool,
    /// Also CustomResourceDefinitions, with all their objects.
    pub delete_definitions: bool,
}

/// An object, or a Helm release with its objects, that is no longer wanted.
struct Dropped {
    target: Target,
    verdict: Verdict,
}

enum Target {
    Object(ApplicationObject, Option<(ResourceId, Value)>),
    /// As `NAMESPACE/NAME`.
    Chart(String),
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Delete,
    /// It stays listed, for this reason.
    Keep(String),
    /// It is gone, or somebody else needs it.
    Forget,
}

/// What the last release has.
#[derive(Clone, Copy)]
struct Wanted<'a> {
    objects: &'a [ApplicationObject],
    /// As `NAMESPACE/NAME`.
    charts: &'a [String],
}

/// A line for each deletion, and for each object that stays.
pub(crate) async fn prune_text(
    record: &Record<'_>,
    (objects, charts): (&[ApplicationObject], &[String]),
    pruning: Pruning,
) -> anyhow::Result<String> {
    let mut text = String::new();
    for Dropped { target, verdict } in survey(record, Wanted { objects, charts }, pruning).await? {
        let title = target.title();
        match (verdict, target) {
            (Verdict::Forget, _) => {}
            // The plan of a chart has these lines.
            (_, Target::Object(object, _)) if !object.chart.is_empty() => {}
            (Verdict::Keep(why), _) => text += &format!("= {title} is dropped, and kept: {why}\n"),
            (Verdict::Delete, Target::Object(..)) => text += &format!("- {title} is deleted\n"),
            (Verdict::Delete, Target::Chart(chart)) => {
                text += &format!(
                    "- {title} is deleted\n{}",
                    chart_deletions(record.ctx, &chart).await?
                );
            }
        }
    }
    Ok(text)
}

/// An indented line for each object that Helm deletes with a release.
async fn chart_deletions(ctx: &Context, chart: &str) -> anyhow::Result<String> {
    let (namespace, release) = chart.split_once('/').unwrap_or_default();
    let last = Revision::last(ctx, namespace, release).await?;
    let deleted = last
        .iter()
        .flat_map(|last| &last.objects)
        .filter(|object| !is_kept(object));
    Ok(String::from_iter(
        deleted.map(|object| format!("    - {}\n", object_name(object))),
    ))
}

/// The first of an application's Helm releases that pruning would keep, with the reason.
pub(super) async fn kept_chart(record: &Record<'_>, pruning: Pruning) -> anyhow::Result<Option<String>> {
    for chart in &record.app.spec.charts {
        if let Verdict::Keep(why) = judge_chart(record, chart, pruning).await? {
            return Ok(Some(format!("the Helm release {chart} stays: {why}")));
        }
    }
    Ok(None)
}

/// The lines of [`prune_text`] that are deletions.
pub(crate) fn deletions(text: &str) -> String {
    text.split_inclusive('\n')
        .filter(|line| line.starts_with('-'))
        .collect()
}

/// Custom objects go first, while their operator still runs. `say` gets a line for each deletion and each object that is kept.
pub(crate) async fn prune(
    record: &mut Record<'_>,
    (objects, charts): (&[ApplicationObject], &[String]),
    pruning: Pruning,
    say: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    if !record.exists() {
        return Ok(());
    }
    record.check_is_last().await?;
    let mut dropped = survey(record, Wanted { objects, charts }, pruning).await?;
    if dropped.is_empty() {
        return Ok(());
    }
    for Dropped { target, verdict } in &mut dropped {
        if *verdict == Verdict::Delete && errors::if_permitted(target.delete(record.ctx).await)?.is_none() {
            *verdict = Verdict::Keep("you may not delete it".to_owned());
        }
        match verdict {
            Verdict::Delete => say(&format!("{} deleted", target.title()))?,
            Verdict::Keep(why) => say(&format!("{} kept: {why}", target.title()))?,
            Verdict::Forget => {}
        }
    }
    let change = |spec: &mut skep_api::ApplicationSpec| {
        for Dropped { target, verdict } in &dropped {
            let stays = matches!(verdict, Verdict::Keep(_));
            match target {
                Target::Object(object, _) => match spec.position(object.identity()) {
                    Ok(index) if stays => spec.objects[index].dropped = true,
                    Ok(index) => drop(spec.objects.remove(index)),
                    Err(_) => {}
                },
                Target::Chart(chart) if stays => {
                    spec.objects
                        .iter_mut()
                        .filter(|object| object.chart == *chart)
                        .for_each(|object| object.dropped = true);
                }
                Target::Chart(chart) => {
                    spec.charts.retain(|listed| listed != chart);
                    spec.objects.retain(|object| object.chart != *chart);
                }
            }
        }
    };
    match record.change(change).await {
        // With its namespace.
        Err(error) if errors::is_not_found(&error) => Ok(()),
        changed => changed,
    }
}

/// In the order of deletion.
async fn survey(record: &Record<'_>, wanted: Wanted<'_>, pruning: Pruning) -> anyhow::Result<Vec<Dropped>> {
    let (ctx, spec) = (record.ctx, &record.app.spec);
    let identities: BTreeSet<ObjectIdentity<'_>> =
        wanted.objects.iter().map(ApplicationObject::identity).collect();
    let charts = Vec::from_iter(
        spec.charts
            .iter()
            .rev()
            .filter(|chart| !wanted.charts.contains(chart)),
    );
    let is_dropped = |object: &&ApplicationObject| {
        !identities.contains(&object.identity()) && !charts.contains(&&object.chart)
    };
    let objects = Vec::from_iter(spec.objects.iter().filter(is_dropped));
    if objects.is_empty() && charts.is_empty() {
        return Ok(Vec::new());
    }
    let (kinds, mut dropped) = (discovery::kinds(ctx).await?, Vec::new());
    for object in objects {
        let kind = kinds.iter().find(|kind| object.is_of(**kind));
        let live = match kind.map(|kind| ResourceId::new(*kind, &object.namespace, &object.name)) {
            Some(id) => {
                errors::if_permitted(reads::find(ctx, &id).await)?.map(|found| found.map(|live| (id, live)))
            }
            None => Some(None),
        };
        let verdict = match &live {
            None => Verdict::Keep("you may not read it".to_owned()),
            Some(None) => Verdict::Forget,
            Some(Some((id, live)))
                if record.sharer(object).is_some() || is_needed(record, wanted, id, live) =>
            {
                Verdict::Forget
            }
            Some(Some((id, live))) => judge(id.kind, live, pruning),
        };
        let target = Target::Object(object.clone(), live.flatten());
        dropped.push(Dropped { target, verdict });
    }
    for chart in charts {
        let verdict = judge_chart(record, chart, pruning).await?;
        let target = Target::Chart(chart.clone());
        dropped.push(Dropped { target, verdict });
    }
    dropped.sort_by_key(|dropped| match &dropped.target {
        Target::Object(_, Some((id, _))) if id.kind.is_custom() => (0, None),
        Target::Object(_, Some((id, _))) => (2, Some(Reverse(id.kind))),
        Target::Object(_, None) | Target::Chart(_) => (1, None),
    });
    Ok(dropped)
}

/// True for a namespace or a definition that would take wanted objects along, or those of another application.
fn is_needed(record: &Record<'_>, wanted: Wanted<'_>, id: &ResourceId, live: &Value) -> bool {
    let mut objects = wanted
        .objects
        .iter()
        .chain(record.others.iter().flat_map(|app| &app.spec.objects));
    match id.kind {
        Kind::Namespace => objects.any(|object| object.namespace == id.name),
        Kind::CustomResourceDefinition => objects.any(|object| {
            live["spec"]["group"] == object.group && live["spec"]["names"]["kind"] == object.kind
        }),
        _ => false,
    }
}

fn judge(kind: Kind, live: &Value, pruning: Pruning) -> Verdict {
    let holds_data = holds_data(live) || matches!(kind, Kind::PersistentVolume | Kind::VolumeSnapshot);
    let why = match kind {
        // A manifest only gives labels or taints to a node.
        Kind::Node => return Verdict::Forget,
        _ if is_kept(live) => "it has the annotation helm.sh/resource-policy=keep",
        _ if pruning.is_off => "pruning is off",
        Kind::CustomResourceDefinition if pruning.delete_definitions => return Verdict::Delete,
        Kind::CustomResourceDefinition => "--delete-definitions deletes it, with all its objects",
        _ if holds_data && !pruning.delete_claims => "--delete-claims deletes it, with its data",
        _ => return Verdict::Delete,
    };
    Verdict::Keep(why.to_owned())
}

/// Helm deletes all objects of a release or none, apart from those that its manifest annotates.
async fn judge_chart(record: &Record<'_>, chart: &str, pruning: Pruning) -> anyhow::Result<Verdict> {
    let (namespace, release) = chart.split_once('/').unwrap_or_default();
    let is_shared = record
        .others
        .iter()
        .any(|app| app.spec.charts.iter().any(|other| other == chart));
    let last = Revision::last(record.ctx, namespace, release).await?;
    let Some(last) = last.filter(|_| !is_shared) else {
        return Ok(Verdict::Forget);
    };
    if pruning.is_off {
        return Ok(Verdict::Keep("pruning is off".to_owned()));
    }
    for object in last.objects.iter().filter(|object| !is_kept(object)) {
        if let Some(id) = ResourceId::of_document(object)
            && let Verdict::Keep(why) = judge(id.kind, object, pruning)
        {
            return Ok(Verdict::Keep(format!("it has {id}, and {why}")));
        }
    }
    Ok(Verdict::Delete)
}

impl Target {
    fn title(&self) -> String {
        match self {
            Self::Object(object, _) => object.to_string(),
            Self::Chart(chart) => {
                let (namespace, release) = chart.split_once('/').unwrap_or_default();
                format!("release {release} in {namespace}")
            }
        }
    }

    async fn delete(&self, ctx: &Context) -> anyhow::Result<()> {
        match self {
            Self::Object(_, None) => Ok(()),
            Self::Object(object, Some((id, live))) => {
                let old = Deletion::of(id, live);
                let request = DeleteRequest {
                    uid: old.uid.clone(),
                    ..deletion(id)
                };
                delete_if_present(ctx, request).await?;
                if !id.kind.is_custom() || live["metadata"]["finalizers"].is_null() {
                    return Ok(());
                }
                ctx.note(format_args!("waiting for the finalizers of {object}"));
                let gone = old.wait(ctx, Instant::now() + FINALIZER_TIMEOUT).await;
                gone.with_context(|| {
                    format!(
                        "{object} still has finalizers: see whether its operator runs, and repeat the command"
                    )
                })
            }
            Self::Chart(chart) => {
                let (namespace, release) = chart.split_once('/').unwrap_or_default();
                let mut helm = Helm::find(ctx, None)?.connected(ctx, namespace).await?;
                let removed = capture(helm.args(["uninstall", release])).await;
                removed.with_context(|| format!("cannot uninstall the release {release}"))?;
                SiteValues::of(namespace, release).write(ctx, &[]).await
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_flag_deletes_only_its_own_kinds() {
        let kinds = [
            Kind::Deployment,
            Kind::PersistentVolumeClaim,
            Kind::Namespace,
            Kind::VolumeSnapshot,
            Kind::CustomResourceDefinition,
            Kind::Node,
        ];
        let deleted = |delete_claims, delete_definitions| {
            let pruning = Pruning {
                is_off: false,
                delete_claims,
                delete_definitions,
            };
            let goes =
                |kind: &Kind| judge(*kind, &json!({"kind": kind.as_str()}), pruning) == Verdict::Delete;
            Vec::from_iter(kinds.into_iter().filter(goes).map(Kind::as_str)).join(" ")
        };
        assert_eq!(deleted(false, false), "Deployment");
        assert_eq!(
            deleted(true, false),
            "Deployment PersistentVolumeClaim Namespace VolumeSnapshot"
        );
        assert_eq!(deleted(false, true), "Deployment CustomResourceDefinition");
    }
}
