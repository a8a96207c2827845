//! The work in the cluster: pulling a revision, or comparing the objects with the last release.

use anyhow::{Context as _, ensure};
use skep_api::{Application, ApplicationRelease, ReleasePhase, Time};
use skep_client::{
    Context,
    errors::{self, one_line},
};
use skep_deploy::{
    app::{self, Pruning, Recovery},
    release::{InstallOptions, is_transient},
};
use skep_deploy_pull_plan::{Outcome, PullSpec, Work, short_revision};

use crate::{
    install::Pull,
    source::{self, Fetched, Fetcher, Store, Unacceptable},
    upgrade::upgrade_to,
};

/// More objects with drift are not named.
const DRIFT_NAMED_MAX: usize = 10;

pub(crate) async fn work_in_cluster(ctx: &Context, spec: &PullSpec, work: &Work) -> anyhow::Result<Outcome> {
    let source = &spec.source;
    let account = &source.service_account_name;
    let app = errors::if_permitted(app::get(ctx, &spec.name).await)?.with_context(|| {
        format!(
            "the ServiceAccount {account} needs at least the role `edit` in {}",
            spec.namespace
        )
    })?;
    let options = InstallOptions {
        wait: source.rollback_on_failure,
        timeout: source.time_limit(),
        pruning: Pruning {
            is_off: source.keep_dropped,
            delete_claims: source.delete_claims,
            delete_definitions: source.delete_definitions,
        },
        postpones_pruning: true,
        roll_back: source.rollback_on_failure,
        quiet: true,
        dry_run: false,
    };
    let (revision, may_switch, not_before) = match work {
        Work::Compare { self_heal } => {
            app::finish_pruning(ctx, &app, &options).await?;
            return compare(ctx, &app, self_heal.then_some(options)).await;
        }
        Work::Pull {
            revision,
            may_switch,
            not_before,
        } => (revision, *may_switch, *not_before),
    };
    let sync = app.metadata.annotations.get(skep_api::ApplicationSource::SYNC);
    let store = Store::open(&spec.directory, revision, sync.map_or("", String::as_str))?;
    let fetcher = &Fetcher::new(spec, &store, Some(revision));
    let (fetched, signed_at) = match source::fetch(fetcher, revision, &app).await {
        Err(error) if error.is::<Unacceptable>() => {
            return Ok(Outcome::Rejected(error.root_cause().to_string()));
        }
        fetched => fetched?,
    };
    if let Err(error) = check_age(signed_at, not_before, &app) {
        return Ok(Outcome::Unapplied(one_line(&error)));
    }
    if let Fetched::Bundles(chain) = &fetched
        && source.upgrade_skep
        && may_switch
        && let Some(outcome) = upgrade_to(ctx, chain).await?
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
        Fetched::Tree(root, _) => pull.tree(root, may_switch).await.map(drop),
        Fetched::Bundles(chain) => pull.bundles(chain, may_switch).await,
    };
    match installed {
        Err(error) if error.is::<Recovery>() => Ok(Outcome::Rejected(one_line(&error))),
        Err(error) if is_transient(&error) => Err(error),
        Err(error) => Ok(Outcome::Unapplied(one_line(&error))),
        Ok(()) if may_switch => Ok(Outcome::Installed(signed_at)),
        Ok(()) => Ok(Outcome::Fetched),
    }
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
    self_heal: Option<InstallOptions>,
) -> anyhow::Result<Outcome> {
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
        });
    }
    let drifted = async || {
        let found = app::drifted(ctx, app::documents(ctx, app, None).await?.0).await?;
        let names = found
            .iter()
            .take(DRIFT_NAMED_MAX)
            .map(|(document, _)| document.id.to_string());
        anyhow::Ok(Vec::from_iter(names))
    };
    let mut drift = drifted().await?;
    if let Some(options) = self_heal.filter(|_| !drift.is_empty()) {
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
    Ok(Outcome::Compared { drift, healed })
}
