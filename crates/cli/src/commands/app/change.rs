//! `skep app sync`, `rollback` and `rm`, and the flags that they share with the installing commands.

use anyhow::ensure;
use clap::{ArgAction, Args};
use skep_client::Context;
use skep_deploy::{
    app::{self, Pruning, SavedData},
    authority::Consent,
    release::InstallOptions,
};

use super::locate::{check_is_not_elsewhere, own_namespace};
use crate::args::{consent::ConsentArgs, plan::PlanOutput, wait::WaitArgs, write::DryRunArgs};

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
pub(super) struct SyncArgs {
    /// The application
    name: String,
    #[command(flatten)]
    how: ApplyArgs,
}

/// How a stored release is applied.
#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Only show what would change")))]
struct ApplyArgs {
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    output: PlanOutput,
    #[command(flatten)]
    wait: ProgressArgs,
    #[command(flatten)]
    prune: PruneArgs,
    #[command(flatten)]
    consent: ConsentArgs,
}

#[derive(Args, Debug)]
pub(super) struct RollbackArgs {
    /// The application
    name: String,
    /// The number of the release [default: the last one that was deployed before the present one]
    release: Option<i32>,
    #[command(flatten)]
    how: RollbackOptions,
}

/// The flags of `skep app rollback` and `skep stack rollback`.
#[derive(Args, Debug)]
pub(crate) struct RollbackOptions {
    #[command(flatten)]
    common: ApplyArgs,
    /// Also revert the data to the backup that was made at that release's end; the present data is kept beside it
    #[arg(long)]
    with_data: bool,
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
    output: PlanOutput,
    #[command(flatten)]
    data: DataArgs,
    #[command(flatten)]
    consent: ConsentArgs,
}

impl ApplyArgs {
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
            restores_data: false,
            quiet: self.quiet,
            consent: Consent::Refused,
        }
    }
}

pub(super) async fn sync(SyncArgs { name, how: args }: &SyncArgs, ctx: &Context) -> anyhow::Result<()> {
    let own = own_namespace(ctx, name).await?;
    let ctx = own.as_ref().unwrap_or(ctx);
    let app = app::get(ctx, name).await?;
    let json = args.output.context(ctx, args.dry_run)?;
    let ctx = json.as_ref().unwrap_or(ctx);
    let options = args.options();
    if app.spec.source.is_none() {
        return app::sync(ctx, &app, &options).await;
    }
    ensure!(
        !args.dry_run.is_on(),
        "the cluster pulls {name}, and a pull has no dry run: {} shows its drift",
        app.command("diff")
    );
    ensure!(
        options.pruning == Pruning::default(),
        "the cluster pulls {name}: set keepDropped, deleteClaims or deleteDefinitions in its spec.source"
    );
    app::pull_now(ctx, &app, &options).await
}

pub(super) async fn roll_back(args: &RollbackArgs, ctx: &Context) -> anyhow::Result<()> {
    let own = own_namespace(ctx, &args.name).await?;
    args.how
        .run(own.as_ref().unwrap_or(ctx), &args.name, args.release)
        .await
}

impl RollbackOptions {
    /// The old programs come first: the new ones would migrate the old data again.
    pub(crate) async fn run(&self, ctx: &Context, name: &str, release: Option<i32>) -> anyhow::Result<()> {
        let common = &self.common;
        let app = app::get(ctx, name).await?;
        let json = common.output.context(ctx, common.dry_run)?;
        let ctx = json.as_ref().unwrap_or(ctx);
        let mut options = common.options();
        let waits = options.wait && !options.dry_run;
        let mut data = None;
        if self.with_data {
            data = Some(SavedData::find(ctx, &app, app::rollback_target(&app, release)?).await?);
            // They may not get healthy on the newer data.
            options.wait = false;
            options.restores_data = true;
        }
        if app.spec.source.is_some() && !options.dry_run {
            app::roll_back_pulled(ctx, &app, release, &options).await?;
        } else {
            app::roll_back(ctx, &app, release, &options).await?;
        }
        let Some(data) = data else { return Ok(()) };
        options.wait = waits;
        Box::pin(data.restore(ctx, &app::get(ctx, name).await?, &options)).await
    }
}

pub(super) async fn remove(args: &RemoveArgs, ctx: &Context) -> anyhow::Result<()> {
    check_is_not_elsewhere(ctx, &args.name).await?;
    let app = app::get(ctx, &args.name).await?;
    let json = args.output.context(ctx, args.dry_run)?;
    let ctx = json.as_ref().unwrap_or(ctx);
    let pruning = args.data.pruning();
    if args.dry_run.is_on() {
        app::print_removal(ctx, &app, pruning).await?;
        return ctx.print("Nothing was changed (dry run)\n");
    }
    app::remove(ctx, &app, pruning, args.consent.consent()).await
}
