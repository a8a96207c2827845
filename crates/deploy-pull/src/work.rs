//! The work in the cluster: pulling a revision, or comparing the objects with the last release.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use skep_api::{Application, ApplicationRelease, ApplicationSource, ReleasePhase, Time};
use skep_client::{
    Context,
    errors::{self, one_line},
};
use skep_deploy::{
    app::{self, Pruning, Recovery},
    release::{InstallOptions, WaveNotReady, is_permanent, is_transient},
};
use skep_deploy_pull_plan::{Outcome, PullSpec, PullWork, Work, short_revision};

use crate::{
    install::Pull,
    source::{self, Fetched, Fetcher, Store, Unacceptable, Unusable},
    upgrade::upgrade_to,
};

/// More objects with drift are not named.
const DRIFT_NAMED_MAX: usize = 10;

/// The lines of one event.
const PRUNED_NAMED_MAX: usize = 10;

pub(crate) async fn work_in_cluster(ctx: &Context, spec: &PullSpec, work: &Work) -> anyhow::Result<Outcome> {
    let source = &spec.source;
    let account = &source.service_account_name;
    let app = errors::if_permitted(app::get(ctx, &spec.name).await)?.with_context(|| {
        format!(
            "the ServiceAccount {account} needs at least the role `edit` in {}",
            spec.namespace
        )
    })?;
    match work {
        Work::Compare { self_heal } => Box::pin(compare(ctx, &app, options(source, &app), *self_heal)).await,
        Work::ChangeValues => Box::pin(change_values(ctx, spec, app)).await,
        Work::Pull(work) => {
            let outcome = Box::pin(pull(ctx, spec, work, app.clone())).await;
            if work.supersedes && !matches!(outcome, Ok(Outcome::Installed(..) | Outcome::Progressing(_))) {
                Box::pin(roll_back_superseded(ctx, &app, options(source, &app))).await?;
            }
            outcome
        }
    }
}

fn options(source: &ApplicationSource, app: &Application) -> InstallOptions {
    // With nothing to go back to, the health follows the workloads, however long they take.
    let roll_back = source.rollback_on_failure && app.spec.deployed().is_some();
    InstallOptions {
        wait: roll_back,
        timeout: source.time_limit(),
        pruning: Pruning {
            is_off: source.keep_dropped,
            delete_claims: source.delete_claims,
            delete_definitions: source.delete_definitions,
        },
        is_pull: true,
        roll_back,
        quiet: true,
        ..InstallOptions::default()
    }
}

async fn pull(ctx: &Context, spec: &PullSpec, work: &PullWork, app: Application) -> anyhow::Result<Outcome> {
    let source = &spec.source;
    let PullWork {
        ref revision,
        may_switch,
        not_before,
        ..
    } = *work;
    let options = InstallOptions {
        skips_unchanged: !work.is_forced,
        ..options(source, &app)
    };
    let sync = app.metadata.annotations.get(ApplicationSource::SYNC);
    let store = Store::open(&spec.directory, revision, sync.map_or("", String::as_str))?;
    let fetcher = &Fetcher::new(spec, &store, Some(revision));
    let (fetched, signed_at) = match source::fetch(ctx, fetcher, revision, &app).await {
        Err(error) if error.is::<Unacceptable>() => {
            return Ok(Outcome::Rejected(error.root_cause().to_string()));
        }
        Err(error) if error.is::<Unusable>() => return Ok(Outcome::Unapplied(one_line(&error))),
        fetched => fetched?,
    };
    if let Err(error) = check_age(signed_at, not_before, &app) {
        return Ok(Outcome::Unapplied(one_line(&error)));
    }
    if let Fetched::Bundles(chain) = &fetched
        && source.upgrade_skep
        && may_switch
        && let Some(outcome) = upgrade_to(ctx, chain)
            .await
            .or_else(|error| outcome_of(error).map(Some))?
    {
        return Ok(outcome);
    }
    let title = match &fetched {
        Fetched::Bundles(chain) => String::from_iter(
            chain
                .last()
                .map(|last| ApplicationRelease::bundle_source(&last.contents().name, &last.id().short())),
        ),
        Fetched::Tree(_, revision) => format!(
            "{} {}",
            source.location().0.split('.').next().unwrap_or_default(),
            short_revision(revision)
        ),
    };
    let pull = Pull {
        ctx,
        spec,
        fetcher,
        app,
        options,
        title,
    };
    let installed = match &fetched {
        Fetched::Tree(root, _) => pull.tree(root, work).await.map(Some),
        Fetched::Bundles(chain) => pull.bundles(chain, may_switch).await.map(|()| None),
    };
    for warning in fetcher.warnings.take() {
        ctx.warn(warning);
    }
    match installed {
        Ok(r#type) if may_switch => Ok(Outcome::Installed(signed_at, r#type)),
        Ok(_) => Ok(Outcome::Fetched),
        Err(error) => outcome_of(error),
    }
}

fn outcome_of(error: anyhow::Error) -> anyhow::Result<Outcome> {
    let cause = one_line(&error);
    if error.is::<Recovery>() || is_permanent(&error) {
        Ok(Outcome::Rejected(cause))
    } else if error.is::<WaveNotReady>() {
        Ok(Outcome::Progressing(cause))
    } else if is_transient(&error) {
        Err(error)
    } else {
        Ok(Outcome::Unapplied(cause))
    }
}

async fn change_values(ctx: &Context, spec: &PullSpec, app: Application) -> anyhow::Result<Outcome> {
    let store = Store::open(&spec.directory, "", "")?;
    let pull = Pull {
        ctx,
        spec,
        fetcher: &Fetcher::new(spec, &store, None),
        options: InstallOptions {
            skips_unchanged: true,
            ..options(&spec.source, &app)
        },
        app,
        title: String::new(),
    };
    pull.change_values()
        .await
        .map(|()| Outcome::Installed(None, None))
        .or_else(outcome_of)
}

/// The release that was given up must not stay if its successor could not even begin.
async fn roll_back_superseded(
    ctx: &Context,
    before: &Application,
    options: InstallOptions,
) -> anyhow::Result<()> {
    let app = app::get(ctx, &before.metadata.name).await?;
    let last = app.spec.releases.last();
    let is_left =
        last == before.spec.releases.last() && last.is_some_and(|last| last.phase == ReleasePhase::Pending);
    let Some(deployed) = app.spec.deployed().filter(|_| options.roll_back && is_left) else {
        return Ok(());
    };
    let options = InstallOptions {
        roll_back: false,
        pruning: Pruning {
            is_off: options.pruning.is_off,
            ..Pruning::default()
        },
        ..options
    };
    app::roll_back(ctx, &app, Some(deployed.number), &options).await
}

fn check_age(signed_at: Option<Time>, not_before: Option<Time>, app: &Application) -> anyhow::Result<()> {
    if let Some((own, installed)) = signed_at.zip(not_before) {
        ensure!(
            own >= installed,
            "it is from {own}, and so older than the installed revision: if you mean to go back, run {}",
            app.command("sync")
        );
    }
    Ok(())
}

async fn compare(
    ctx: &Context,
    app: &Application,
    options: InstallOptions,
    self_heal: bool,
) -> anyhow::Result<Outcome> {
    let mut pruned = app::finish_pruning(ctx, app, &options).await?;
    if pruned.len() > PRUNED_NAMED_MAX {
        // The objects that stay are named last, and need attention.
        let more = pruned.drain(..pruned.len() - PRUNED_NAMED_MAX).count();
        pruned.push(format!("and {more} more"));
    }
    let mut healed = Vec::new();
    // Else somebody is installing it, or applying it again would fail again.
    if app
        .spec
        .releases
        .last()
        .is_none_or(|release| release.phase != ReleasePhase::Deployed)
    {
        return Ok(Outcome::Compared {
            drift: Vec::new(),
            healed,
            pruned,
        });
    }
    let drifted = async || {
        let (found, _) = app::differences(ctx, app, None).await?;
        let names = BTreeSet::from_iter(found.iter().map(|(id, _)| id.to_string()));
        anyhow::Ok(Vec::from_iter(names.into_iter().take(DRIFT_NAMED_MAX)))
    };
    let mut drift = drifted().await?;
    if self_heal && !drift.is_empty() {
        let options = InstallOptions {
            wait: false,
            roll_back: false,
            // Only a release decides what goes: it knows what has moved to another application.
            pruning: Pruning {
                is_off: true,
                ..options.pruning
            },
            ..options
        };
        app::sync(ctx, app, &options).await?;
        healed = std::mem::replace(&mut drift, drifted().await?);
        healed.retain(|name| !drift.contains(name));
    }
    Ok(Outcome::Compared {
        drift,
        healed,
        pruned,
    })
}
