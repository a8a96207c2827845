//! Removes an application: its source and account, its children, its objects, and its record.

use anyhow::bail;
use serde_json::json;
use skep_api::{Application, Kind, ReleaseMethod, Resource};
use skep_client::{
    Context, ResourceId, errors, live, reads,
    writes::{delete_if_present, deletion},
};

use super::{
    Origin, Pruning, Record, account_name, audit_pruning, binding_name, entry, plan_pruning, prune, pulled,
};
use crate::{
    authority::{Audit, Consent},
    stack::{self, RemoveOptions},
};

/// Deletes the application's objects as if a release had dropped them all, and then its record.
///
/// # Errors
/// If the server or Helm refuses, or the removal needs a consent that it does not get.
pub async fn remove(
    ctx: &Context,
    app: &Application,
    pruning: Pruning,
    consent: Consent,
) -> anyhow::Result<()> {
    let meta = &app.metadata;
    let method = app.spec.releases.last().map_or_default(|release| release.method);
    let record = removable(ctx, app, pruning).await?;
    audit(&record, pruning, consent).await?.conclude(false)?;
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
    record.is_removed_by_hand = true;
    record.consent = consent;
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
    // Its children may have used the account.
    if app.children().next().is_some() {
        delete_account(ctx, app).await?;
    }
    delete_if_present(ctx, deletion(&record.id())).await?;
    if method != ReleaseMethod::Stack && record.app.spec.objects.iter().any(|object| object.dropped) {
        ctx.note("What was kept belongs to no application now: `skep delete` removes it.");
    }
    ctx.print(&format!("application {} removed\n", meta.name))
}

/// Prints the plan of [`remove`].
///
/// # Errors
/// If the objects cannot be read.
pub async fn print_removal(ctx: &Context, app: &Application, pruning: Pruning) -> anyhow::Result<()> {
    let record = removable(ctx, app, pruning).await?;
    audit(&record, pruning, Consent::Refused).await?.conclude(true)?;
    // A stack's own plan also names the claims that no release lists, such as those for the volumes of its images.
    if app
        .spec
        .releases
        .last()
        .is_some_and(|last| last.method == ReleaseMethod::Stack)
    {
        let options = RemoveOptions {
            volumes: pruning.delete_claims,
            dry_run: true,
            ..RemoveOptions::default()
        };
        return stack::remove(ctx, &app.metadata.namespace, options).await;
    }
    crate::plan::print(ctx, &plan_pruning(&record, (&[], &[]), pruning).await?)
}

async fn audit<'a>(record: &Record<'a>, pruning: Pruning, consent: Consent) -> anyhow::Result<Audit<'a>> {
    let mut audit = Audit::new(record.ctx, consent);
    Box::pin(audit_pruning(&mut audit, record, (&[], &[]), pruning)).await?;
    Ok(audit)
}

/// Fails if a Helm release would stay: its record has to stay too, and so nothing of it may change.
async fn removable<'a>(ctx: &'a Context, app: &Application, pruning: Pruning) -> anyhow::Result<Record<'a>> {
    let meta = &app.metadata;
    let origin = Origin::next_of(app, ReleaseMethod::default(), String::new());
    let mut record = Record::find(ctx, &meta.namespace, &origin, (&[], &[]), true).await?;
    record.is_removed_by_hand = true;
    if let Some(parent) = record.sharer(&entry(&record.id()))
        && parent
            .spec
            .source
            .as_ref()
            .is_some_and(|source| source.mend_drift && !source.suspend)
    {
        bail!(
            "nothing was removed, as the application {} would create {} again: remove it from that source",
            parent.key(),
            meta.name
        );
    }
    match super::prune::kept_chart(&record, pruning).await? {
        Some(why) => bail!(
            "nothing was removed, as {why}; `skep delete applications.skep.io {} -n {}` only forgets the application",
            meta.name,
            meta.namespace
        ),
        None => Ok(record),
    }
}

/// The pruning of a parent comes back here for each child, so these futures are boxed.
impl Record<'_> {
    /// Removes a child with its objects, or returns why it stays.
    pub(super) async fn remove_child(
        &self,
        child: &Application,
        pruning: Pruning,
        print_line: &dyn Fn(&str) -> anyhow::Result<()>,
    ) -> anyhow::Result<Option<String>> {
        let ctx = self.ctx;
        if let Some(why) = self.obstacle_to_removing(child, pruning).await? {
            return Ok(Some(why));
        }
        if !self.set_dropped(child, true).await? {
            return Ok(Some("you may not change it".to_owned()));
        }
        let is_stopped =
            |child: &Application| child.spec.source.is_none() || child.sync_reason() == "Suspended";
        pulled::await_stop(ctx, child, is_stopped).await;
        let pruning = self.pruning_of(child, pruning);
        let mut record = self.of_child(child).await?;
        let is_taken_over = record
            .app
            .spec
            .objects
            .iter()
            .any(|object| record.sharer(object).is_some());
        if record.origin.method == ReleaseMethod::Stack && !is_taken_over && !pruning.is_off {
            let options = RemoveOptions {
                volumes: pruning.delete_claims,
                may_be_absent: true,
                ..RemoveOptions::default()
            };
            Box::pin(stack::remove(ctx, &child.metadata.namespace, options)).await?;
        } else {
            Box::pin(prune(&mut record, (&[], &[]), pruning, print_line)).await?;
        }
        delete_if_present(ctx, deletion(&record.id()))
            .await
            .map(|()| None)
    }

    pub(super) async fn obstacle_to_removing(
        &self,
        child: &Application,
        pruning: Pruning,
    ) -> anyhow::Result<Option<String>> {
        let pruning = self.pruning_of(child, pruning);
        if pruning.is_off {
            return Ok(None);
        }
        Box::pin(super::prune::kept_chart(&self.of_child(child).await?, pruning)).await
    }

    pub(super) async fn preview_removing(
        &self,
        child: &Application,
        pruning: Pruning,
    ) -> anyhow::Result<String> {
        let record = self.of_child(child).await?;
        let preview = plan_pruning(&record, (&[], &[]), self.pruning_of(child, pruning));
        Ok(Box::pin(preview).await?.text())
    }

    /// A release deletes only as much as both the parent and the child allow.
    pub(super) fn pruning_of(&self, child: &Application, own: Pruning) -> Pruning {
        match child.spec.source.as_ref().filter(|_| !self.is_removed_by_hand) {
            None => own,
            Some(source) => Pruning {
                is_off: source.keep_dropped,
                delete_claims: own.delete_claims && source.delete_claims,
                delete_definitions: own.delete_definitions && source.delete_definitions,
            },
        }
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
