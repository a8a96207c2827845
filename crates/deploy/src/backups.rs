//! Sets up a BackupSchedule, requests its backups, and opens its repository.

use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use serde_json::json;
use skep_api::{BackupAttempt, BackupSchedule, Kind, PersistentVolumeClaim, Secret, names};
use skep_client::{
    Context, ResourceId, errors, live, reads,
    writes::{self, request_id, write_options},
};
pub use skep_deploy_plan::Vocabulary;
use skep_grpc::members_client::MembersClient;
use skep_proto::{InfoRequest, ListMembersRequest, Validation};
pub use skep_volume_backup::PASSWORD;
use skep_volume_backup::{Backup, DROPPED_KEPT_DAYS, Repository};

/// The namespace of the schedules' Secrets.
pub const SECRETS_NAMESPACE: &str = "kube-system";

const NIGHTLY: &str = "nightly";

/// The schedule of this name.
pub fn schedule_id(name: &str) -> ResourceId {
    ResourceId::new(Kind::BackupSchedule, "", name)
}

/// Creates a schedule for 3:00 and its Secret, and returns the schedule's name. It overwrites neither: the password opens earlier backups.
///
/// # Errors
/// If the nightly backup goes elsewhere or is suspended, the password is empty, or the server refuses.
pub async fn set_up_nightly(
    ctx: &Context,
    directory: &str,
    new_password: impl FnOnce() -> anyhow::Result<String>,
) -> anyhow::Result<String> {
    ensure!(
        directory.starts_with('/'),
        "the directory of the backups is `{directory}`: write its whole path, which begins with /"
    );
    let all = live::list_as::<BackupSchedule>(ctx, "", "").await?;
    let server = own_server(ctx).await?;
    let real = |path: &str| Path::new(path).canonicalize().unwrap_or_else(|_| path.into());
    if let Some(known) = all
        .iter()
        .find(|one| real(&one.spec.repository) == real(directory))
    {
        let name = &known.metadata.name;
        ensure!(
            !known.spec.suspend,
            "the schedule {name} of {directory} is suspended, and makes no backup at night: remove `suspend` with `skep edit backupschedule {name}`"
        );
        assign(ctx, known, &server).await?;
        return Ok(name.clone());
    }
    if let Some(other) = all.iter().find(|one| one.metadata.name == NIGHTLY) {
        bail!(
            "the nightly backup goes to {} already: change that with `skep edit backupschedule {NIGHTLY}`",
            other.spec.repository
        );
    }
    let secret = ResourceId::new(Kind::Secret, SECRETS_NAMESPACE, "nightly-backup");
    let options = || write_options(Validation::Strict, false);
    if reads::find(ctx, &secret).await?.is_some() {
        ctx.note(format_args!(
            "The password is that of the earlier set-up, in {secret} of {SECRETS_NAMESPACE}."
        ));
    } else {
        let metadata = json!({"name": secret.name, "namespace": secret.namespace});
        let password = new_password()?;
        ensure!(!password.is_empty(), "the password is empty: nothing was changed");
        let data = json!({PASSWORD: password});
        let document =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data});
        writes::create(ctx, document, options()).await?;
    }
    let kind = Kind::BackupSchedule;
    let spec = json!({"schedule": "0 3 * * *", "repository": directory, "secretName": secret.name, "server": server});
    let document = json!({"apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": {"name": NIGHTLY}, "spec": spec});
    writes::create(ctx, document, options()).await?;
    ctx.print(&format!(
        "all stacks are backed up to {directory} at 3:00; keep the password away from this machine, as nobody can read them without it\n"
    ))?;
    Ok(NIGHTLY.to_owned())
}

/// Before further servers join the only one: names it in each schedule with a directory, which they would make ambiguous.
///
/// # Errors
/// If the server fails. A user who may not change schedules changes none.
pub async fn keep_on_server(ctx: &Context, server: &str) -> anyhow::Result<()> {
    let all = errors::if_permitted(live::list_as::<BackupSchedule>(ctx, "", "").await)?;
    for schedule in all.iter().flatten() {
        errors::if_permitted(assign(ctx, schedule, server).await)?;
    }
    Ok(())
}

/// Names the server of a directory, unless the schedule has one.
async fn assign(ctx: &Context, schedule: &BackupSchedule, server: &str) -> anyhow::Result<()> {
    let BackupSchedule { metadata, spec, .. } = schedule;
    if spec.has_directory() && spec.server.is_empty() && !server.is_empty() {
        live::merge(
            ctx,
            &schedule_id(&metadata.name),
            "",
            json!({"spec": {"server": server}}),
        )
        .await?;
        ctx.note(format_args!(
            "the backups in {} are made by server {server}",
            spec.repository
        ));
    }
    Ok(())
}

/// The server that answers; empty if it is the only one, so that its schedules survive a recovery under another name.
async fn own_server(ctx: &Context) -> anyhow::Result<String> {
    let id = ctx
        .client()
        .await?
        .info(InfoRequest {})
        .await?
        .into_inner()
        .server_id;
    let listed = MembersClient::new(ctx.connection().await?)
        .list(ListMembersRequest {})
        .await?;
    let members = listed.into_inner().members;
    let own = members.iter().find(|member| member.id == id && members.len() > 1);
    Ok(own.map_or_default(|member| member.name.clone()))
}

/// A schedule's repository, and its backups there, oldest first. Runs `restic` on this machine.
///
/// # Errors
/// If the user may not read the schedule's Secret, or this machine does not reach the repository.
pub async fn open(ctx: &Context, name: &str) -> anyhow::Result<(Repository, Vec<Backup>)> {
    let spec = live::get_as::<BackupSchedule>(ctx, &schedule_id(name))
        .await?
        .spec;
    let id = ResourceId::new(Kind::Secret, SECRETS_NAMESPACE, &spec.secret_name);
    let secret = live::get_as::<Secret>(ctx, &id).await?;
    ensure!(
        !spec.has_directory() || Path::new(&spec.repository).is_dir(),
        "this machine has no directory {}: run the command on the server that makes the backups{}",
        spec.repository,
        if spec.server.is_empty() {
            String::new()
        } else {
            format!(", {}", spec.server)
        }
    );
    let repository = Repository::new(&spec.repository, |key| secret.text(key))?;
    let mut backups = repository.open().await?;
    backups.retain(|backup| name == backup.label.schedule);
    Ok((repository, backups))
}

/// Before a backup that is made for the sake of one namespace.
///
/// # Errors
/// If the schedule saves none of its data.
pub async fn check_saves(ctx: &Context, name: &str, namespace: &str) -> anyhow::Result<()> {
    let schedule = live::get_as::<BackupSchedule>(ctx, &schedule_id(name)).await?;
    let claims = live::list_as::<PersistentVolumeClaim>(ctx, namespace, "").await?;
    let field = if !names::is_selected(&schedule.spec.namespaces, namespace) {
        "namespaces"
    } else if !claims.is_empty() && !claims.iter().any(|claim| schedule.spec.covers(claim)) {
        "claimSelector"
    } else {
        return Ok(());
    };
    bail!(
        "the schedule {name} saves no data of {namespace}: change `{field}` with `skep edit backupschedule {name}`"
    )
}

/// Has a backup made now, reports its steps, and returns its outcome.
///
/// # Errors
/// If the server refuses, or the schedule is deleted.
pub async fn request(ctx: &Context, name: &str, takes_over: bool) -> anyhow::Result<BackupAttempt> {
    let id = schedule_id(name);
    let mut shown = String::new();
    let mut request = request_id();
    let mut annotations = json!({BackupSchedule::REQUEST: request});
    if takes_over {
        annotations[BackupSchedule::FOLLOWS] = json!(request);
    }
    live::merge(ctx, &id, "", json!({"metadata": {"annotations": annotations}})).await?;
    live::follow(ctx, &id, async |document| {
        let schedule: BackupSchedule =
            live::typed(document.cloned().context("the schedule was deleted meanwhile")?)?;
        // A later request replaces one whose backup has not begun.
        if schedule
            .status
            .last_attempt
            .as_ref()
            .is_none_or(|last| last.request != request)
        {
            schedule.request().clone_into(&mut request);
        }
        let status = schedule.status;
        let step = match status.stalled_since {
            Some(since) => format!(
                "{}: no data has moved since {since}; `skep backup cancel {name}` ends it",
                status.progress
            ),
            None => status.progress,
        };
        if step != shown && !step.is_empty() {
            ctx.note(&step);
        }
        shown = step;
        Ok(status.last_attempt.filter(|last| last.request == request))
    })
    .await
}

/// A line on a good backup, after warnings of what it leaves out.
///
/// # Errors
/// If it is not good.
pub fn summary(ctx: &Context, attempt: &BackupAttempt, words: Vocabulary) -> anyhow::Result<String> {
    for workload in &attempt.saved_apart {
        ctx.warn(skep_volume_backup::inventory::apart_warning(workload));
    }
    for line in &attempt.left_out {
        ctx.warn(format_args!("not saved: {line}"));
    }
    if !attempt.dropped.is_empty() {
        ctx.warn(format_args!("it covers less than the good backup before it, which stays until it is {DROPPED_KEPT_DAYS} days old: {}", attempt.dropped.join(", ")));
    }
    let more = [(attempt.paths, "paths"), (attempt.images, "images")]
        .into_iter()
        .filter(|(count, _)| *count > 0);
    let more = String::from_iter(more.map(|(count, noun)| format!(", {count} {noun}")));
    let claims = match words {
        Vocabulary::Compose => "volumes",
        Vocabulary::Kubernetes => "claims",
    };
    match (&attempt.backup[..], &attempt.error[..]) {
        ("", error) => bail!("no backup was made: {error}"),
        (backup, "") => Ok(format!(
            "backup {backup} made and checked: {} {claims}{more}; {} were read, of which {} are new\n",
            attempt.claims,
            skep_client::format::size(attempt.bytes.unsigned_abs()),
            skep_client::format::size(attempt.new_bytes.min(attempt.bytes).unsigned_abs())
        )),
        (backup, error) => bail!("backup {backup} was made, but: {error}"),
    }
}
