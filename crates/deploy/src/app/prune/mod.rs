//! Deletes the objects and Helm releases that an application has had, and its last release has not.

mod audit;
mod children;
mod obstacles;
mod survey;

use std::time::Duration;

use anyhow::Context as _;
use serde_json::Value;
use skep_client::{
    Context, Header, errors,
    live::Deletion,
    writes::{delete_if_present, deletion},
};
use skep_proto::{DeleteRequest, Propagation};
use tokio::time::Instant;

pub(crate) use self::audit::audit_pruning;
use self::{
    audit::audit_deletions,
    obstacles::Needs,
    survey::{Dropped, PruneAction, Target, Wanted, survey},
};
use super::Record;
use crate::{
    authority::Audit,
    chart::helm::{Helm, capture},
    release::SiteValues,
};

/// How long an operator has for the finalizers of its objects, and a workload for its pods.
const FINALIZER_TIMEOUT: Duration = Duration::from_mins(5);

/// The limits on pruning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pruning {
    /// Nothing.
    pub is_off: bool,
    /// Also claims, volumes, snapshots and namespaces, with their data.
    pub delete_claims: bool,
    /// Also CustomResourceDefinitions, with all their objects.
    pub delete_definitions: bool,
}

/// The result of one pass.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pruned {
    pub deleted: usize,
    /// True if more is to be deleted once the release is healthy.
    pub is_pending: bool,
}

/// A preview of pruning, as lines for people.
#[derive(Debug)]
pub(crate) struct Preview {
    /// A line for each deletion, and for each object that stays.
    pub text: String,
    /// Only the deletions, without the objects of Helm releases.
    pub deletions: String,
}

/// As [`prune`], without changing anything.
pub(crate) async fn preview_pruning(
    record: &Record<'_>,
    wanted: Wanted<'_>,
    pruning: Pruning,
) -> anyhow::Result<Preview> {
    let surveyed = survey(record, wanted, pruning).await?;
    let mut preview = preview(&surveyed);
    preview.text += &children::preview(record, &surveyed, pruning).await?;
    Ok(preview)
}

fn preview(surveyed: &[Dropped]) -> Preview {
    let mut text = String::new();
    let mut deletions = String::new();
    for dropped in surveyed {
        let title = dropped.title();
        match (&dropped.action, &dropped.target) {
            (PruneAction::Forget, _) => {}
            // The plan of a chart has these lines.
            (_, Target::Object(object)) if !object.chart.is_empty() => {}
            (PruneAction::Keep(why), _) => text += &format!("= {title} is dropped, and kept: {why}\n"),
            (PruneAction::Delete | PruneAction::Postpone, target) => {
                let line = format!("- {title} is deleted{}\n", dropped.with_data());
                text += &line;
                deletions += &line;
                if let Target::Chart(_) = target {
                    text.extend(dropped.objects.iter().map(|(id, _)| format!("    - {id}\n")));
                }
            }
        }
    }
    Preview { text, deletions }
}

/// The first Helm release of an application or its descendants that a removal would keep, with the reason.
pub(super) async fn kept_chart(record: &Record<'_>, pruning: Pruning) -> anyhow::Result<Option<String>> {
    let surveyed = survey(record, (&[], &[]), pruning).await?;
    for dropped in &surveyed {
        if let (Target::Chart(chart), PruneAction::Keep(why)) = (&dropped.target, &dropped.action) {
            return Ok(Some(format!("the Helm release {chart} stays: {why}")));
        }
    }
    for child in children::to_remove(&surveyed)? {
        if let Some(why) = record.obstacle_to_removing(&child, pruning).await? {
            return Ok(Some(why));
        }
    }
    Ok(None)
}

/// Custom objects go first, while their operator still runs, and then the children. `print_line` gets a line for each deletion and each object that is kept.
pub(crate) async fn prune(
    record: &mut Record<'_>,
    wanted: Wanted<'_>,
    pruning: Pruning,
    print_line: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<Pruned> {
    let is_settled = record.exists() && record.are_children_settled(wanted.0).await?;
    prune_if(record, wanted, pruning, &|_| is_settled, &print_line).await
}

/// As [`prune`], before the release with these `manifests` is healthy: deletes only what could stand in its way.
pub(crate) async fn prune_conflicting(
    record: &mut Record<'_>,
    wanted: Wanted<'_>,
    manifests: &[Value],
    pruning: Pruning,
    print_line: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<Pruned> {
    let needs = Needs::of(manifests, wanted.0);
    let is_due = |dropped: &Dropped| {
        dropped.data.is_empty()
            && dropped.objects.iter().any(|(id, live)| match dropped.target {
                Target::Object(_) => needs.is_obstacle(id, live),
                Target::Chart(_) => needs.is_contested_by(id, live) && !pruning.delete_claims,
            })
    };
    prune_if(record, wanted, pruning, &is_due, &print_line).await
}

/// Before the release with these `manifests` is applied: deletes the dropped workloads whose claims, paths or ports it takes over, and waits
/// for their pods, so that no two write the same data. The first deletion waits for `acceptance`, which fails if the server would refuse the release.
pub(crate) async fn stop_predecessors(
    record: &mut Record<'_>,
    wanted: Wanted<'_>,
    manifests: &[Value],
    acceptance: impl Future<Output = anyhow::Result<()>>,
    pruning: Pruning,
    print_line: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<usize> {
    let needs = Needs::of(manifests, wanted.0);
    let mut deleted = 0;
    if !record.exists() || needs.is_empty() {
        return Ok(deleted);
    }
    let mut acceptance = Some(acceptance);
    for one in survey(record, wanted, pruning).await? {
        let (Target::Object(object), [(id, live)], PruneAction::Delete) =
            (&one.target, &one.objects[..], &one.action)
        else {
            continue;
        };
        if !object.chart.is_empty() || !one.data.is_empty() || !needs.is_contested_by(id, live) {
            continue;
        }
        if let Some(acceptance) = acceptance.take() {
            acceptance.await?;
        }
        record.check_is_last().await?;
        let old = Deletion::of(id, live);
        let request = DeleteRequest {
            uid: old.uid.clone(),
            propagation: Propagation::Foreground.into(),
            ..deletion(id)
        };
        if errors::if_permitted(delete_if_present(record.ctx, request).await)?.is_some() {
            print_line(&format!(
                "{object} deleted; the release needs its claims, paths or ports, and waits for its pods to end"
            ))?;
            let gone = old.wait(record.ctx, Instant::now() + FINALIZER_TIMEOUT).await;
            gone.with_context(|| {
                format!("{object} still has pods: see whether their node runs, and repeat the command")
            })?;
            deleted += 1;
        }
    }
    Ok(deleted)
}

async fn prune_if(
    record: &mut Record<'_>,
    wanted: Wanted<'_>,
    pruning: Pruning,
    is_due: &dyn Fn(&Dropped) -> bool,
    print_line: &dyn Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<Pruned> {
    let mut pruned = Pruned::default();
    if !record.exists() {
        return Ok(pruned);
    }
    record.check_is_last().await?;
    let mut dropped = survey(record, wanted, pruning).await?;
    check_authority(record, &dropped, is_due).await?;
    let children = children::to_remove(dropped.iter().filter(|one| is_due(one)))?;
    if !children.is_empty() {
        // A child may be their operator.
        let custom = dropped.iter_mut().filter(|one| {
            matches!((&one.target, &one.objects[..]), (Target::Object(_), [(id, _)]) if id.kind.is_custom())
        });
        delete_due(record.ctx, custom, is_due, print_line, &mut pruned).await?;
        let kept = children::remove(record, &children, pruning, print_line).await?;
        pruned.deleted += children.len() - kept.len();
        // The namespaces and definitions of their objects may be unused now.
        record.refresh_others().await?;
        dropped = survey(record, wanted, pruning).await?;
        children::keep(&mut dropped, &kept);
        check_authority(record, &dropped, is_due).await?;
    }
    delete_due(record.ctx, dropped.iter_mut(), is_due, print_line, &mut pruned).await?;
    for one in dropped.iter().filter(|_| !pruned.is_pending) {
        if let PruneAction::Keep(why) = &one.action {
            print_line(&format!("{} kept: {why}", one.title()))?;
        }
    }
    if !dropped.is_empty() {
        update_list(record, &dropped).await?;
    }
    Ok(pruned)
}

/// The records may have changed while the command has waited.
async fn check_authority(
    record: &Record<'_>,
    dropped: &[Dropped],
    is_due: &dyn Fn(&Dropped) -> bool,
) -> anyhow::Result<()> {
    let due = Vec::from_iter(dropped.iter().filter(|one| is_due(one)));
    let mut audit = Audit::new(record.ctx, record.consent);
    Box::pin(audit_deletions(&mut audit, record, due)).await?;
    audit.conclude(false).map(drop)
}

async fn delete_due(
    ctx: &Context,
    dropped: impl Iterator<Item = &mut Dropped>,
    is_due: &dyn Fn(&Dropped) -> bool,
    print_line: &dyn Fn(&str) -> anyhow::Result<()>,
    pruned: &mut Pruned,
) -> anyhow::Result<()> {
    for one in dropped.filter(|one| one.action == PruneAction::Delete) {
        if !is_due(one) {
            one.action = PruneAction::Postpone;
            pruned.is_pending = true;
        } else if errors::if_permitted(one.delete(ctx).await)?.is_none() {
            one.action = PruneAction::Keep("you may not delete it".to_owned());
        } else {
            pruned.deleted += 1;
            print_line(&format!("{} deleted{}", one.title(), one.with_data()))?;
        }
    }
    Ok(())
}

async fn update_list(record: &mut Record<'_>, dropped: &[Dropped]) -> anyhow::Result<()> {
    let change = |spec: &mut skep_api::ApplicationSpec| {
        for Dropped { target, action, .. } in dropped {
            let stays = matches!(action, PruneAction::Keep(_) | PruneAction::Postpone);
            match target {
                Target::Object(object) => match spec.position(object.identity()) {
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

impl Dropped {
    fn with_data(&self) -> String {
        if self.data.is_empty() {
            String::new()
        } else {
            format!(", with {}", self.data.join(", "))
        }
    }

    fn title(&self) -> String {
        match &self.target {
            Target::Object(object) => object.to_string(),
            Target::Chart(chart) => {
                let (namespace, release) = chart.split_once('/').unwrap_or_default();
                format!("release {release} in {namespace}")
            }
        }
    }

    async fn delete(&self, ctx: &Context) -> anyhow::Result<()> {
        match &self.target {
            Target::Object(object) => {
                let [(id, live)] = &self.objects[..] else {
                    return Ok(());
                };
                let old = Deletion::of(id, live);
                let request = DeleteRequest {
                    uid: old.uid.clone(),
                    ..deletion(id)
                };
                delete_if_present(ctx, request).await?;
                if !id.kind.is_custom() || !Header::of(live).has_finalizers() {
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
            Target::Chart(chart) => {
                let (namespace, release) = chart.split_once('/').unwrap_or_default();
                let mut helm = Helm::find(ctx, None)?.connected(ctx, namespace).await?;
                let removed = capture(helm.args(["uninstall", release])).await;
                removed.with_context(|| format!("cannot uninstall the release {release}"))?;
                SiteValues::of(namespace, release).delete(ctx).await
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Kind;
    use skep_client::ResourceId;

    use super::*;

    #[test]
    fn the_deletions_of_a_preview_omit_kept_releases_and_the_objects_of_charts() {
        let chart = |name: &str, action| Dropped {
            target: Target::Chart(format!("shop/{name}")),
            objects: vec![(ResourceId::new(Kind::Service, "shop", name), Value::Null)],
            data: Vec::new(),
            action,
        };
        let preview = preview(&[
            chart("web", PruneAction::Delete),
            chart("db", PruneAction::Keep("it has data".to_owned())),
            chart("gone", PruneAction::Forget),
        ]);
        assert_eq!(preview.deletions, "- release web in shop is deleted\n");
        assert_eq!(
            Vec::from_iter(preview.text.lines()),
            [
                "- release web in shop is deleted",
                "    - service/web",
                "= release db in shop is dropped, and kept: it has data"
            ]
        );
    }
}
