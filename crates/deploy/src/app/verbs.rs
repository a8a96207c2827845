//! Operations on an installed application: applying its stored releases, and reading their objects.

use anyhow::Context as _;
use skep_api::{Application, ApplicationRelease, Kind, ReleaseMethod, ReleasePhase, duration};
use skep_client::{Context, ResourceId, documents::Document, live, reads};

use super::{
    Content, Origin, Pruning, Record, heal_chart, plan_pruning, record_revisions, saved_data, store,
};
use crate::{
    authority::{Audit, HelmVerb, RecordRef, check_helm, disown_last_revision},
    bundle,
    chart::{
        claims::{DataHolders, Operation},
        helm::{Helm, UNLIMITED, capture},
        revision::{self, Revision},
    },
    release::{self, InstallOptions, Installation, Request, Reuse, Session},
    stack::{self, DeployOptions},
};

/// The context of a release's failure, if a rollback was requested: the rollback's result.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Recovery(String);

/// An application in the context's namespace. That of a chart is first brought up to date, since Helm may have run without skep.
///
/// # Errors
/// If there is none.
pub async fn get(ctx: &Context, name: &str) -> anyhow::Result<Application> {
    let id = ResourceId::new(Kind::Application, ctx.namespace(), name);
    let missing = || {
        format!(
            "there is no application {name} in {}: `skep app ls -A` lists them",
            ctx.namespace()
        )
    };
    let app: Application = live::typed(reads::find(ctx, &id).await?.with_context(missing)?)?;
    let Some(release) = helm_release(&app) else {
        return Ok(app);
    };
    // A reader cannot see Helm's Secrets.
    skep_client::errors::if_permitted(record_revisions(ctx, ctx.namespace(), release).await)?;
    live::typed(reads::find(ctx, &id).await?.with_context(missing)?)
}

/// Installs the content of the deployed release with other values of the site, which `set_values` puts into it.
///
/// # Errors
/// If there is no such release, or the new one fails.
pub async fn change_values(
    ctx: &Context,
    app: &Application,
    set_values: impl FnOnce(&mut Content) -> anyhow::Result<()>,
    options: &InstallOptions,
) -> anyhow::Result<()> {
    let release = app.spec.deployed().context("no release is deployed")?;
    let mut content = store::read(ctx, app, release).await?;
    set_values(&mut content)?;
    content.refuse_bare_ciphertext()?;
    let origin = Origin::next_of(app, release.method, release.rollback_source());
    release::install(ctx, Request::stored(origin, content), options).await
}

/// Applies an earlier release as a new one; by default the last one that was deployed before the present one.
///
/// # Errors
/// As [`super::sync`], and if there is no such release.
pub async fn roll_back(
    ctx: &Context,
    app: &Application,
    number: Option<i32>,
    options: &InstallOptions,
) -> anyhow::Result<()> {
    let release = rollback_target(app, number)?;
    apply(ctx, app, (release, release.rollback_source()), options).await?;
    if let Some(advice) = saved_data::advice(app, release.number).filter(|_| !options.restores_data) {
        ctx.note(advice);
    }
    Ok(())
}

/// The release with this number; by default the last one that was deployed before the present one.
///
/// # Errors
/// If there is none.
pub fn rollback_target(app: &Application, number: Option<i32>) -> anyhow::Result<&ApplicationRelease> {
    if number.is_some() {
        return release_of(app, number);
    }
    let has_worked = [ReleasePhase::Deployed, ReleasePhase::Superseded];
    let mut earlier = app.spec.releases.iter().rev().skip(1);
    earlier
        .find(|release| has_worked.contains(&release.phase))
        .with_context(|| {
            format!(
                "{} has no earlier release that was deployed: {} lists its releases, and {} removes it",
                app.metadata.name,
                app.command("history"),
                app.command("rm")
            )
        })
}

/// Goes back to the deployed release after a failure; returns the failure, with what became of it.
pub(crate) async fn recover(
    record: &Record<'_>,
    failure: anyhow::Error,
    options: &InstallOptions,
) -> anyhow::Error {
    let ctx = record.ctx;
    let app = record.app();
    // Nothing has changed, or only what the deployed release has too.
    if record
        .number()
        .is_none_or(|own| app.spec.deployed().is_some_and(|deployed| deployed.number == own))
    {
        return failure;
    }
    let deployed = app.spec.deployed().map(|release| release.number);
    let Some(number) = deployed else {
        return failure.context(Recovery("there is no earlier release to go back to".to_owned()));
    };
    ctx.note(format_args!(
        "going back to release {number} of {}",
        app.metadata.name
    ));
    // The objects that the failed release has added hold no data that anybody has agreed to delete.
    let options = InstallOptions {
        wait: true,
        is_pull: options.is_pull,
        consent: options.consent,
        timeout: options.timeout,
        quiet: options.quiet,
        pruning: Pruning {
            is_off: options.pruning.is_off,
            ..Pruning::default()
        },
        ..InstallOptions::default()
    };
    match Box::pin(roll_back(ctx, app, Some(number), &options)).await {
        Ok(()) => failure.context(Recovery(format!("rolled back to release {number}"))),
        Err(error) => failure.context(Recovery(format!(
            "going back to release {number} has failed too ({error:#})"
        ))),
    }
}

/// A release as it would be applied.
pub(super) struct Stored {
    pub documents: Vec<Document>,
    /// The records that they were read from.
    pub records: Vec<RecordRef>,
    /// A line for each object that it would delete.
    pub deletions: String,
}

/// The objects of a release, by default the last.
///
/// # Errors
/// If there is no such release, or its content is lost.
pub(super) async fn documents(
    ctx: &Context,
    app: &Application,
    number: Option<i32>,
) -> anyhow::Result<Stored> {
    let release = release_of(app, number)?;
    let namespace = &app.metadata.namespace;
    let ctx = &ctx.with_default_namespace(namespace);
    let origin = Origin::next_of(app, release.method, String::new());
    let options = InstallOptions::default();
    if let Some(name) = helm_release(app) {
        let mut revisions = Revision::all(ctx, namespace, name, usize::MAX).await?.into_iter();
        let found = revisions.find(|revision| revision.number == release.number);
        let found = found.context("Helm no longer has this revision")?;
        let documents = revision::documents(ctx, namespace, found.objects).await?;
        let objects = Vec::from_iter(documents.iter().map(|document| super::entry(&document.id)));
        let mut record = Record::find(ctx, namespace, &origin, (&[], &[]), true).await?;
        record
            .app
            .spec
            .objects
            .iter_mut()
            .for_each(|object| object.chart.clear());
        let dropped = plan_pruning(&record, (&objects, &app.spec.charts), Pruning::default()).await?;
        return Ok(Stored {
            documents,
            records: vec![found.record],
            deletions: dropped.text(),
        });
    }
    let session = Session {
        ctx,
        options: &options,
    };
    let request = Request::stored(origin, store::read(ctx, app, release).await?);
    let installation = Installation::prepare(&session, request).await?;
    let (documents, records, deletions) = installation.documents().await?;
    Ok(Stored {
        documents,
        records,
        deletions,
    })
}

/// The site's variables of a stack.
///
/// # Errors
/// If they are recorded, and cannot be read.
pub async fn site_variables(ctx: &Context, stack: &str) -> anyhow::Result<String> {
    let apps: Vec<Application> = match live::list_as(ctx, stack, "").await {
        Err(error) if release::is_transient(&error) => return Err(error),
        // The deployment warns of this.
        listed => listed.unwrap_or_default(),
    };
    let origin = Origin::stack(stack);
    let app = apps.iter().find(|app| app.spec.origin == origin.series);
    match app.and_then(|app| {
        Some((
            app,
            app.spec.deployed().filter(|release| release.has_site_values)?,
        ))
    }) {
        Some((app, release)) => {
            let content = store::read(ctx, app, release).await;
            Ok(content
                .context("cannot read the site's variables: pass --values or --reset-values")?
                .variables)
        }
        None => Ok(String::new()),
    }
}

/// The content of a stack's last release, whose objects are the ones in the cluster; `None` if the user sees no release.
pub(crate) async fn stack_content(ctx: &Context, stack: &str) -> anyhow::Result<Option<Content>> {
    let apps = skep_client::errors::if_permitted(live::list_as::<Application>(ctx, stack, "").await)?;
    for app in apps.iter().flatten() {
        if let Some(release) = app
            .spec
            .releases
            .last()
            .filter(|release| release.method == ReleaseMethod::Stack)
        {
            return store::read(ctx, app, release).await.map(Some);
        }
    }
    Ok(None)
}

pub(super) fn release_of(app: &Application, number: Option<i32>) -> anyhow::Result<&ApplicationRelease> {
    let name = &app.metadata.name;
    let found = app
        .spec
        .releases
        .iter()
        .rfind(|release| number.is_none_or(|number| release.number == number));
    found.with_context(|| match number {
        Some(number) => {
            format!(
                "{name} has no release {number}: {} lists those that are kept",
                app.command("history")
            )
        }
        None => format!("{name} has no release"),
    })
}

/// The release of an application that Helm alone installs.
fn helm_release(app: &Application) -> Option<&str> {
    app.spec
        .releases
        .last()
        .filter(|release| release.method == ReleaseMethod::Helm)?;
    Some(app.spec.charts.first()?.split_once('/')?.1)
}

pub(super) async fn apply(
    ctx: &Context,
    app: &Application,
    (release, source): (&ApplicationRelease, String),
    options: &InstallOptions,
) -> anyhow::Result<()> {
    let ctx = &ctx.with_default_namespace(&app.metadata.namespace);
    let origin = Origin::next_of(app, release.method, source);
    if release.method == ReleaseMethod::Helm {
        let name = helm_release(app).context(
            "this revision is from before the application had a bundle: use `skep chart rollback`",
        )?;
        if release.phase == ReleasePhase::Deployed
            && app.spec.releases.last() == Some(release)
            && !options.dry_run
        {
            let Stored {
                documents, records, ..
            } = documents(ctx, app, None).await?;
            let healed =
                heal_chart(ctx, &app.spec.charts[0], (documents, records), options.consent()).await?;
            return Session { ctx, options }.print_line(&format!(
                "{healed}release {name} is as revision {}",
                release.number
            ));
        }
        return helm_rollback(ctx, name, release.number, options).await;
    }
    let content: Content = store::read(ctx, app, release).await?;
    let reuse = match app.spec.releases.last() {
        Some(last) if last != release => Reuse::RollBack,
        _ if release.phase == ReleasePhase::Deployed => Reuse::Repeat,
        // The next attempt of a rollback is one too.
        _ if release.is_rollback() => Reuse::RollBack,
        _ => Reuse::Restore,
    };
    if release.method == ReleaseMethod::Stack {
        let options = DeployOptions {
            reuse,
            restores_data: options.restores_data,
            prune: !options.pruning.is_off && app.spec.releases.last() != Some(release),
            quiet: options.quiet,
            consent: options.consent(),
            dry_run: options.dry_run,
            wait: options.wait.then_some(options.timeout),
            ..DeployOptions::default()
        };
        return stack::redeploy(ctx, &app.metadata.namespace, (origin, content), options).await;
    }
    let mut audit = Audit::new(ctx, options.consent());
    audit
        .check(
            &content.records,
            &bundle::image_intents(ctx, &content.images).await?,
        )
        .await?;
    audit.conclude(options.dry_run)?;
    if !options.dry_run {
        bundle::restore_images(ctx, &content.images, &release.source).await?;
    }
    release::install(
        ctx,
        Request {
            reuse,
            ..Request::stored(origin, content)
        },
        options,
    )
    .await
}

/// Helm applies a revision again by rolling back to it.
async fn helm_rollback(
    ctx: &Context,
    name: &str,
    revision: i32,
    options: &InstallOptions,
) -> anyhow::Result<()> {
    let namespace = ctx.namespace();
    let helm = Helm::find(ctx, None)?;
    if !options.pruning.delete_claims {
        let holders = DataHolders::of(ctx, &helm, namespace, name, Operation::Rollback).await?;
        holders
            .check_revision(ctx, &helm, Some(revision.unsigned_abs()))
            .await?;
    }
    let verb = HelmVerb::Rollback(Some(revision.unsigned_abs()));
    let is_trusted = check_helm(ctx, (namespace, name), verb, options.consent(), options.dry_run).await?;
    if options.dry_run {
        return ctx.print(&format!(
            "Helm would roll {name} back to revision {revision} (dry run)\n"
        ));
    }
    let timeout = Some(options.timeout)
        .filter(|timeout| !timeout.is_zero())
        .unwrap_or(UNLIMITED);
    let mut command = helm.connected(ctx, namespace).await?;
    command.args([
        "rollback",
        name,
        &revision.to_string(),
        &format!("--timeout={}ms", timeout.as_millis()),
    ]);
    command.args(helm.overwriting(ctx, namespace, name).await?);
    if options.wait {
        ctx.note(format_args!(
            "waiting for release {name}, at most {}",
            duration::human(timeout)
        ));
        command.args(["--wait", "--wait-for-jobs"]);
    }
    let rolled = capture(&mut command).await;
    if !is_trusted {
        disown_last_revision(ctx, namespace, name).await?;
    }
    record_revisions(ctx, namespace, name).await?;
    rolled.with_context(|| format!("cannot roll the release {name} back"))?;
    Session { ctx, options }.print_line(&format!("release {name} is as revision {revision}"))
}
