//! `skep app sync`, `rollback` and `rm`, and the flags that they share with the installing commands.

use anyhow::ensure;
use clap::{ArgAction, Args};
use skep_client::Context;
use skep_deploy::{
    app::{self, Pruning},
    authority::Consent,
    release::InstallOptions,
};

use super::locate::{check_is_not_elsewhere, own_namespace};
use crate::args::{consent::ConsentArgs, wait::WaitArgs, write::DryRunArgs};

/// The flags for pruning the objects that a release drops; to be flattened into a command's arguments.
#[derive(Args, Debug)]
pub(crate) struct PruneArgs {
    /// Delete the objects that the release no longer has; --prune=false keeps them
    #[arg(long, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true",
          action = ArgAction::Set, hide_default_value = true)]
    prune: bool,
    #[command(flatten)]
    data: DataArgs,
}

#[derive(Args, Debug)]
struct DataArgs {
    /// Also delete the claims and namespaces that are dropped, with their data
    #[arg(long)]
    delete_claims: bool,
    /// Also delete the CustomResourceDefinitions that are dropped, with all their objects
    #[arg(long)]
    delete_definitions: bool,
}

/// How a release is waited for; to be flattened into a command's arguments.
#[derive(Args, Debug)]
#[command(mut_arg("wait", |arg| arg.help("Wait until workloads are ready and jobs complete [default: true]")))]
#[command(mut_arg("timeout", |arg| arg.default_value("10m").help("How long to wait for each workload, and for a lost connection; 0 for no limit")))]
pub(crate) struct ProgressArgs {
    #[command(flatten)]
    wait: WaitArgs,
    /// Print only progress, warnings and errors
    #[arg(short, long)]
    quiet: bool,
}

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Only show what would change")))]
pub(super) struct SyncArgs {
    /// The application
    name: String,
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    wait: ProgressArgs,
    #[command(flatten)]
    prune: PruneArgs,
    #[command(flatten)]
    consent: ConsentArgs,
}

#[derive(Args, Debug)]
pub(super) struct RollbackArgs {
    #[command(flatten)]
    common: SyncArgs,
    /// The number of the release [default: the last one that was deployed before the present one]
    release: Option<i32>,
}

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Only show what would be deleted")))]
#[command(mut_arg("delete_claims", |arg| arg.visible_alias("volumes")))]
pub(super) struct RemoveArgs {
    /// The application
    name: String,
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    data: DataArgs,
    #[command(flatten)]
    consent: ConsentArgs,
}

impl SyncArgs {
    fn options(&self) -> InstallOptions {
        InstallOptions {
            consent: self.consent.consent(),
            ..self.wait.options(&self.prune, self.dry_run.is_on())
        }
    }
}

impl PruneArgs {
    pub(crate) fn pruning(&self) -> Pruning {
        Pruning {
            is_off: !self.prune,
            ..self.data.pruning()
        }
    }
}

impl DataArgs {
    fn pruning(&self) -> Pruning {
        Pruning {
            is_off: false,
            delete_claims: self.delete_claims,
            delete_definitions: self.delete_definitions,
        }
    }
}

impl ProgressArgs {
    pub(crate) fn options(&self, prune: &PruneArgs, dry_run: bool) -> InstallOptions {
        InstallOptions {
            dry_run,
            wait: self.wait.is_on_or(true),
            timeout: self.wait.timeout.duration(),
            pruning: prune.pruning(),
            is_pull: false,
            skips_unchanged: false,
            roll_back: false,
            quiet: self.quiet,
            consent: Consent::Refused,
        }
    }
}

pub(super) async fn sync(args: &SyncArgs, ctx: &Context) -> anyhow::Result<()> {
    let own = own_namespace(ctx, &args.name).await?;
    let ctx = own.as_ref().unwrap_or(ctx);
    let app = app::get(ctx, &args.name).await?;
    let options = args.options();
    if app.spec.source.is_none() {
        return app::sync(ctx, &app, &options).await;
    }
    ensure!(
        !args.dry_run.is_on(),
        "the cluster pulls {}, and a pull has no dry run: {} shows its drift",
        args.name,
        app.command("diff")
    );
    ensure!(
        options.pruning == Pruning::default(),
        "the cluster pulls {}: set keepDropped, deleteClaims or deleteDefinitions in its spec.source",
        args.name
    );
    app::pull_now(ctx, &app, &options).await
}

pub(super) async fn roll_back(
    RollbackArgs { common, release }: &RollbackArgs,
    ctx: &Context,
) -> anyhow::Result<()> {
    let own = own_namespace(ctx, &common.name).await?;
    let ctx = own.as_ref().unwrap_or(ctx);
    let app = app::get(ctx, &common.name).await?;
    let options = common.options();
    if app.spec.source.is_some() && !common.dry_run.is_on() {
        return app::roll_back_pulled(ctx, &app, *release, &options).await;
    }
    app::roll_back(ctx, &app, *release, &options).await
}

pub(super) async fn remove(args: &RemoveArgs, ctx: &Context) -> anyhow::Result<()> {
    check_is_not_elsewhere(ctx, &args.name).await?;
    let app = app::get(ctx, &args.name).await?;
    let pruning = args.data.pruning();
    if args.dry_run.is_on() {
        return ctx
            .print(&(app::removal_text(ctx, &app, pruning).await? + "Nothing was changed (dry run)\n"));
    }
    app::remove(ctx, &app, pruning, args.consent.consent()).await
}
