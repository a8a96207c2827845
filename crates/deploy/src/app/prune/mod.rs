//! Deletes the objects and Helm releases that an application has had, and its last release has not.

mod audit;
mod children;
mod survey;

use serde_json::Value;
use skep_client::{Context, errors};
use skep_deploy_plan::{
    Action, Needs, Note, Plan, Pruning, Stage, Vocabulary,
    dropped::{Dropped, Entries, Fate, Listed},
    predecessors,
};

use self::{audit::audit_deletions, survey::survey};
pub(crate) use self::{audit::audit_pruning, children::preview as preview_children, survey::read_dropped};
use super::Record;
use crate::{authority::Audit, execute::Executor};

/// The result of one pass.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pruned {
    /// True if more is to be deleted once the release is healthy.
    pub is_pending: bool,
}

/// The steps of [`prune`], with the fate of each child's objects as a note.
pub(crate) async fn plan_pruning(
    record: &Record<'_>,
    wanted: Entries<'_>,
    pruning: Pruning,
) -> anyhow::Result<Plan> {
    let surveyed = survey(record, wanted, pruning).await?;
    let mut plan = Plan::of_pruning(&surveyed);
    let children = children::preview(record, &surveyed, pruning).await?;
    plan.notes
        .extend((!children.is_empty()).then_some(Note::Text(children)));
    Ok(plan)
}

/// A line for each object or Helm release that [`prune`] would delete.
pub(crate) async fn deletions(
    record: &Record<'_>,
    wanted: Entries<'_>,
    pruning: Pruning,
) -> anyhow::Result<String> {
    let mut plan = Plan::of_pruning(&survey(record, wanted, pruning).await?);
    plan.steps.retain(|step| step.action == Action::Delete);
    plan.steps.iter_mut().for_each(|step| step.details.clear());
    Ok(plan.text())
}

/// The first Helm release of an application or its descendants that a removal would keep, with the reason.
pub(super) async fn kept_chart(record: &Record<'_>, pruning: Pruning) -> anyhow::Result<Option<String>> {
    let surveyed = survey(record, (&[], &[]), pruning).await?;
    for dropped in &surveyed {
        if let (Listed::Chart(chart), Fate::Keep(why)) = (&dropped.listed, &dropped.fate) {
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
    wanted: Entries<'_>,
    pruning: Pruning,
    print_line: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<Pruned> {
    let is_settled = record.exists() && record.are_children_settled(wanted.0).await?;
    prune_if(record, wanted, pruning, &|_| is_settled, &print_line).await
}

/// As [`prune`], before the release with these `manifests` is healthy: deletes only what could stand in its way.
pub(crate) async fn prune_conflicting(
    record: &mut Record<'_>,
    wanted: Entries<'_>,
    manifests: &[Value],
    pruning: Pruning,
    print_line: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<Pruned> {
    let needs = Needs::of(manifests, wanted.0);
    let is_due = |dropped: &Dropped| dropped.is_obstacle(&needs, pruning);
    prune_if(record, wanted, pruning, &is_due, &print_line).await
}

/// Before the release with these `manifests` is applied: deletes the dropped workloads whose claims, paths or ports it takes over, and waits
/// for their pods, so that no two write the same data.
pub(crate) async fn stop_predecessors(
    record: &mut Record<'_>,
    wanted: Entries<'_>,
    manifests: &[Value],
    pruning: Pruning,
    print_line: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let needs = Needs::of(manifests, wanted.0);
    if !record.exists() || needs.is_empty() {
        return Ok(());
    }
    let executor = Executor::new(record.ctx, Vocabulary::Kubernetes, &print_line);
    for step in predecessors(&survey(record, wanted, pruning).await?, &needs) {
        record.check_is_last().await?;
        errors::if_permitted(executor.run([&step]).await)?;
    }
    Ok(())
}

async fn prune_if(
    record: &mut Record<'_>,
    wanted: Entries<'_>,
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
        let is_custom = |one: &&mut Dropped| one.object().is_some_and(|live| live.id.kind.is_custom());
        let custom = dropped.iter_mut().filter(is_custom);
        delete_due(record.ctx, custom, is_due, print_line, &mut pruned).await?;
        let kept = children::remove(record, &children, pruning, print_line).await?;
        // The namespaces and definitions of their objects may be unused now.
        record.refresh_others().await?;
        dropped = survey(record, wanted, pruning).await?;
        children::keep(&mut dropped, &kept);
        check_authority(record, &dropped, is_due).await?;
    }
    delete_due(record.ctx, dropped.iter_mut(), is_due, print_line, &mut pruned).await?;
    let kept = dropped
        .iter()
        .filter(|one| !pruned.is_pending && matches!(one.fate, Fate::Keep(_)));
    let kept = Vec::from_iter(kept.map(|one| one.step(Stage::Cleanup)));
    Executor::new(record.ctx, Vocabulary::Kubernetes, print_line)
        .run(&kept)
        .await?;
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
    let executor = Executor::new(ctx, Vocabulary::Kubernetes, print_line);
    for one in dropped.filter(|one| one.fate == Fate::Delete) {
        if !is_due(one) {
            one.fate = Fate::Postpone;
            pruned.is_pending = true;
        } else if errors::if_permitted(executor.run([&one.step(Stage::Cleanup)]).await)?.is_none() {
            one.fate = Fate::Keep("you may not delete it".to_owned());
        }
    }
    Ok(())
}

async fn update_list(record: &mut Record<'_>, dropped: &[Dropped]) -> anyhow::Result<()> {
    let change = |spec: &mut skep_api::ApplicationSpec| {
        for Dropped {
            listed: target, fate, ..
        } in dropped
        {
            let stays = matches!(fate, Fate::Keep(_) | Fate::Postpone);
            match target {
                Listed::Object(object) => match spec.position(object.identity()) {
                    Ok(index) if stays => spec.objects[index].dropped = true,
                    Ok(index) => drop(spec.objects.remove(index)),
                    Err(_) => {}
                },
                Listed::Chart(chart) if stays => {
                    spec.objects
                        .iter_mut()
                        .filter(|object| object.chart == *chart)
                        .for_each(|object| object.dropped = true);
                }
                Listed::Chart(chart) => {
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
