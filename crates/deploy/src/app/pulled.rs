//! Applications with a source, as a client sees them: asking for a pull, waiting for it, and taking the source away.

use anyhow::{Context as _, anyhow, bail, ensure};
use serde_json::{Value, json};
use skep_api::{Application, ApplicationSource, Condition, Kind, ReleasePhase};
use skep_client::{Context, ResourceId, live, writes::request_id};
use skep_deploy_pull_plan::{Reason, open_request};

use super::descendants;
use crate::release::{InstallOptions, Session};

const UNDER_WAY: [Reason; 3] = [Reason::Upgrading, Reason::Progressing, Reason::DependencyNotReady];

/// How long a server has to stop a pull.
const WITHDRAWAL_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(15);

/// Has the cluster install the source's revision now, and waits for that and for its descendants. A suspended source is resumed.
///
/// # Errors
/// If the pull fails.
pub async fn pull_now(ctx: &Context, app: &Application, options: &InstallOptions) -> anyhow::Result<()> {
    let request = request_id();
    live::merge(
        ctx,
        &id(app),
        "",
        json!({ "metadata": { "annotations": { ApplicationSource::SYNC: request } }, "spec": { "source": { "suspend": null } } }),
    )
    .await?;
    if !options.wait {
        return Ok(());
    }
    let is_answered = |app: &Application| {
        app.status
            .source
            .as_ref()
            .is_some_and(|status| status.request == request)
    };
    let app = until(ctx, app, options, is_answered).await?;
    let mut fine = [Reason::Unknown, Reason::Synced].iter().chain(&UNDER_WAY);
    let has_failed = !fine.any(|reason| reason.as_str() == app.sync_reason());
    let app = if has_failed || app.children().next().is_none() {
        await_progress(ctx, app, options).await?
    } else {
        Box::pin(descendants::sync(&Session { ctx, options }, &app.metadata.key())).await?
    };
    conclude(ctx, &app, options, &[Reason::Synced]).await
}

/// Waits until a server has acted on the application's present source.
///
/// # Errors
/// If the pull fails.
pub async fn await_source(ctx: &Context, app: &Application, options: &InstallOptions) -> anyhow::Result<()> {
    // The source is as before, but the rights of its account may be new.
    if matches!(app.sync_reason(), "Failed" | "Misconfigured" | "Unreachable") {
        descendants::request_poll(ctx, app).await?;
    }
    let generation = app.metadata.generation;
    let is_answered = |app: &Application| {
        let wanted = app.spec.source.as_ref().map(ApplicationSource::fingerprint);
        app.metadata.generation >= generation
            && open_request(app).is_none()
            && app.status.source.as_ref().map(|status| &status.observed) == wanted.as_ref()
    };
    let app = until(ctx, app, options, is_answered).await?;
    let app = await_progress(ctx, app, options).await?;
    conclude(
        ctx,
        &app,
        options,
        &[Reason::Synced, Reason::Drifted, Reason::Waiting, Reason::Absent],
    )
    .await
}

/// Waits for the dependencies and the waves of a pull, and for an upgrade of skep that it has started, during which the servers restart.
async fn await_progress(
    ctx: &Context,
    app: Application,
    options: &InstallOptions,
) -> anyhow::Result<Application> {
    let progress = |app: &Application| {
        let synced = Condition::find(&app.status.conditions, Application::SYNCED);
        synced
            .filter(|synced| UNDER_WAY.iter().any(|reason| reason.is_in(synced)))
            .map(|synced| format!("{}: {}", synced.reason, synced.message))
    };
    let (Some(message), session) = (progress(&app), Session { ctx, options }) else {
        return Ok(app);
    };
    session.print_line(&message)?;
    session
        .retry(async || until(ctx, &app, options, |app| progress(app).is_none()).await)
        .await
}

/// Rolls back while the source is suspended, which ends a pull that is under way: two installations would undo each other. It stays
/// suspended if its last release is unfinished, as the cluster would try that again at once.
///
/// # Errors
/// As [`super::roll_back`].
pub async fn roll_back_pulled(
    ctx: &Context,
    app: &Application,
    number: Option<i32>,
    options: &InstallOptions,
) -> anyhow::Result<()> {
    let was_suspended = app.spec.source.as_ref().is_some_and(|source| source.suspend);
    let suspend = async |value: Value| {
        live::merge(
            ctx,
            &id(app),
            "",
            json!({ "spec": { "source": { "suspend": value } } }),
        )
        .await
    };
    suspend(true.into()).await?;
    let is_stopped = |app: &Application| {
        let wanted = app.spec.source.as_ref().map(ApplicationSource::fingerprint);
        app.status.source.as_ref().map(|status| &status.observed) == wanted.as_ref()
    };
    await_stop(ctx, app, is_stopped).await;
    let app = super::get(ctx, &app.metadata.name).await?;
    let is_settled = app
        .spec
        .releases
        .last()
        .is_none_or(|last| last.phase == ReleasePhase::Deployed);
    let rolled = super::roll_back(ctx, &app, number, options).await;
    if was_suspended || !is_settled {
        ctx.note(format_args!(
            "The source is suspended until {}.",
            app.command("sync")
        ));
        return rolled;
    }
    suspend(Value::Null).await?;
    rolled.inspect(|()| {
        ctx.note(format_args!(
            "This lasts until the source has a new revision, or {}.",
            app.command("sync")
        ));
    })
}

/// A server that is off pulls nothing, so its silence is no error.
pub(super) async fn await_stop(ctx: &Context, app: &Application, is_stopped: impl Fn(&Application) -> bool) {
    let options = InstallOptions {
        timeout: WITHDRAWAL_TIMEOUT,
        ..InstallOptions::default()
    };
    until(ctx, app, &options, is_stopped).await.ok();
}

/// Takes the source away, so that no pull brings back what is deleted next.
pub(super) async fn withdraw(ctx: &Context, app: &Application) -> anyhow::Result<()> {
    if app.spec.source.is_none() {
        return Ok(());
    }
    live::merge(ctx, &id(app), "", json!({ "spec": { "source": null } })).await?;
    await_stop(ctx, app, |app| app.status.source.is_none()).await;
    Ok(())
}

/// Reports the result of a pull, and waits until the release is healthy.
async fn conclude(
    ctx: &Context,
    app: &Application,
    options: &InstallOptions,
    accepted: &[Reason],
) -> anyhow::Result<()> {
    let synced =
        Condition::find(&app.status.conditions, Application::SYNCED).context("the source is gone")?;
    let name = &app.metadata.name;
    let session = Session { ctx, options };
    ensure!(
        accepted.iter().any(|reason| reason.is_in(synced)),
        "{name} is not synced ({}): {}",
        synced.reason,
        synced.message
    );
    session.print_line(&format!("{}: {}", synced.reason, synced.message))?;
    if !Reason::Synced.is_in(synced) {
        return Ok(());
    }
    let shown = std::cell::RefCell::new(String::new());
    let is_settled = |app: &Application| match app.health() {
        Some(health) if health.reason == "Progressing" => {
            if shown.replace(health.message.clone()) != health.message {
                session.print_line(&format!("waiting: {}", health.message)).ok();
            }
            false
        }
        health => health.is_some() && !app.is_pruning_due(),
    };
    let app = until(ctx, app, options, is_settled).await?;
    // A source may bring only skep's programs.
    match app
        .health()
        .filter(|health| !matches!(&*health.reason, "Healthy" | "Empty"))
    {
        Some(health) => bail!("{name} is not healthy: {}", health.message),
        None => session.print_line(&format!("application {name} is healthy")),
    }
}

pub(super) async fn until(
    ctx: &Context,
    app: &Application,
    options: &InstallOptions,
    holds: impl Fn(&Application) -> bool,
) -> anyhow::Result<Application> {
    let id = id(app);
    let name = &app.metadata.name;
    let reached = live::follow(ctx, &id, async |document: Option<&Value>| {
        let app: Application = live::typed(document.with_context(|| format!("{name} was deleted"))?.clone())?;
        Ok(Some(app).filter(&holds))
    });
    // The server waits as long for the workloads, and then goes back.
    let waits_too = app
        .spec
        .source
        .as_ref()
        .is_some_and(|source| source.rollback_on_failure)
        && options.wait;
    match options.timeout * if waits_too { 3 } else { 1 }
        + if waits_too {
            WITHDRAWAL_TIMEOUT
        } else {
            std::time::Duration::ZERO
        } {
        _ if options.timeout.is_zero() => reached.await,
        limit => tokio::time::timeout(limit, reached)
            .await
            .map_err(|_| anyhow!("timed out waiting for {name}: see {}", app.command("status")))?,
    }
}

pub(super) fn id(app: &Application) -> ResourceId {
    ResourceId::new(Kind::Application, &app.metadata.namespace, &app.metadata.name)
}
