//! Removes an application: its source and account, its objects, and its record.

use anyhow::bail;
use serde_json::json;
use skep_api::{Application, Kind, ReleaseMethod};
use skep_client::{
    Context, ResourceId, errors, live, reads,
    writes::{delete_if_present, deletion},
};

use super::{Origin, Pruning, Record, account_name, binding_name, preview_pruning, prune, pulled};
use crate::stack::{self, RemoveOptions};

/// Deletes the application's objects as if a release had dropped them all, and then its record.
///
/// # Errors
/// If the server or Helm refuses.
pub async fn remove(ctx: &Context, app: &Application, pruning: Pruning) -> anyhow::Result<()> {
    let meta = &app.metadata;
    let method = app
        .spec
        .releases
        .last()
        .map(|release| release.method)
        .unwrap_or_default();
    removable(ctx, app, pruning).await?;
    pulled::withdraw(ctx, app).await?;
    delete_account(ctx, app).await?;
    if method == ReleaseMethod::Stack {
        let options = RemoveOptions {
            volumes: pruning.delete_claims,
            ..RemoveOptions::default()
        };
        stack::remove(ctx, &meta.namespace, options).await?;
    }
    let origin = Origin::next_of(app, method, String::new());
    let mut record = Record::find(ctx, &meta.namespace, &origin, (&[], &[]), true).await?;
    if method != ReleaseMethod::Stack {
        prune(&mut record, (&[], &[]), pruning, |line| {
            ctx.print(&format!("{line}\n"))
        })
        .await?;
    }
    if let (Some(chart), true) = (
        record.app.spec.charts.first(),
        reads::find(ctx, &record.id()).await?.is_some(),
    ) {
        bail!("{} stays, as its Helm release {chart} does", meta.name);
    }
    delete_if_present(ctx, deletion(&record.id())).await?;
    if method != ReleaseMethod::Stack && record.app.spec.objects.iter().any(|object| object.dropped) {
        ctx.note("What was kept belongs to no application now: `skep delete` removes it.");
    }
    ctx.print(&format!("application {} removed\n", meta.name))
}

/// A line for each object that [`remove`] would delete or keep.
///
/// # Errors
/// If the objects cannot be read.
pub async fn removal_text(ctx: &Context, app: &Application, pruning: Pruning) -> anyhow::Result<String> {
    let record = removable(ctx, app, pruning).await?;
    Ok(preview_pruning(&record, (&[], &[]), pruning).await?.text)
}

/// Fails if a Helm release would stay: its record has to stay too, and so nothing of it may change.
async fn removable<'a>(ctx: &'a Context, app: &Application, pruning: Pruning) -> anyhow::Result<Record<'a>> {
    let meta = &app.metadata;
    let origin = Origin::next_of(app, ReleaseMethod::default(), String::new());
    let record = Record::find(ctx, &meta.namespace, &origin, (&[], &[]), true).await?;
    match super::prune::kept_chart(&record, pruning).await? {
        Some(why) => bail!(
            "nothing was removed, as {why}; `skep delete applications.skep.io {} -n {}` only forgets the application",
            meta.name,
            meta.namespace
        ),
        None => Ok(record),
    }
}

/// Deletes the account that `skep app add` has created, which is known by its binding, as far as the user may. It stays if another
/// application uses it.
async fn delete_account(ctx: &Context, app: &Application) -> anyhow::Result<()> {
    let namespace = &app.metadata.namespace;
    let name = &app.metadata.name;
    let account = account_name(name);
    let apps = live::list_as::<Application>(ctx, namespace, "").await?;
    let mut sources = apps.iter().filter_map(|other| other.spec.source.as_ref());
    if sources.any(|source| source.service_account_name == account) {
        return Ok(());
    }
    let binding = ResourceId::new(Kind::ClusterRoleBinding, "", binding_name(namespace, name));
    let mut has_binding = false;
    for id in [binding, ResourceId::new(Kind::RoleBinding, namespace, &account)] {
        let found = errors::if_permitted(reads::find(ctx, &id).await)?
            .flatten()
            .unwrap_or_default();
        let subjects = found["subjects"].as_array().into_iter().flatten();
        let (own, others): (Vec<_>, Vec<_>) = subjects.partition(|subject| {
            subject["kind"] == "ServiceAccount"
                && subject["name"] == account
                && subject["namespace"] == *namespace
        });
        if own.is_empty() {
            continue;
        }
        has_binding = true;
        let removed = if others.is_empty() {
            delete_if_present(ctx, deletion(&id)).await
        } else {
            ctx.warn(format_args!(
                "{id} stays for the subjects that somebody has added to it"
            ));
            live::merge(ctx, &id, "", json!({ "subjects": others }))
                .await
                .map(drop)
        };
        if errors::if_permitted(removed)?.is_none() {
            ctx.warn(format_args!(
                "{id} still names the account {account}, as you may not change it"
            ));
        }
    }
    if has_binding {
        let id = ResourceId::new(Kind::ServiceAccount, namespace, &account);
        errors::if_permitted(delete_if_present(ctx, deletion(&id)).await)?;
    }
    Ok(())
}
