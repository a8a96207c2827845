//! `skep chart`: Helm with skep's context, on charts from files and bundles.

mod authority;
mod helm_args;

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use serde_json::Value;
use skep_api::yaml;
use skep_client::{Context, errors, text::read_text};
use skep_deploy::{
    app::record_revisions,
    authority::{HelmVerb, disown_last_revision},
    bundle::upload_images,
    chart::{
        claims::{DataHolders, Operation},
        helm::{Helm, capture},
        unpacked::Unpacked,
    },
};
use skep_deploy_render::refuse_bare_ciphertext;
use tokio::process::Command;

use self::helm_args::HelmArgs;
use super::bundle::TrustArgs;
use crate::args::consent::ConsentArgs;

const DELETE_CLAIMS: &str = "--delete-claims";
const TRUST_RECORD: &str = "--trust-record";

/// Arguments of `skep chart`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep chart install shop shop.bundle --set discount=20 --wait
  skep chart upgrade shop ./shop-1.1.0.tgz --reuse-values
  skep chart rollback shop 1

skep's own flags come first: from the first unknown one on, all words go to Helm.
Helm comes from the bundle, else from PATH, else from the last bundle that had it.")]
pub(crate) struct ChartArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Install a release
    Install(DeployArgs),
    /// Change the chart or the values of a release
    Upgrade(DeployArgs),
    /// Return a release to its previous revision, or to the given one
    Rollback(RollbackArgs),
    /// List the revisions of a release
    History(ReleaseArgs),
    /// Run the tests of a release
    Test(ChangeArgs),
    /// Remove a release
    #[command(visible_aliases = ["rm", "remove"])]
    Uninstall(ChangeArgs),
    /// List the releases
    #[command(visible_alias = "ls")]
    List(HelmArgs),
}

#[derive(Args, Debug)]
struct DeployArgs {
    /// The release's name
    release: String,
    /// A chart's directory or .tgz, or a bundle, whose images and values for this release are used as well
    chart: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    /// Delete the claims that the new revision no longer has, with their data
    #[arg(long)]
    delete_claims: bool,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    helm: HelmArgs,
}

#[derive(Args, Debug)]
struct RollbackArgs {
    /// The release's name
    release: String,
    /// Delete the claims that the target revision does not have, with their data
    #[arg(long)]
    delete_claims: bool,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    helm: HelmArgs,
}

#[derive(Args, Debug)]
struct ReleaseArgs {
    /// The release's name
    release: String,
    #[command(flatten)]
    helm: HelmArgs,
}

#[derive(Args, Debug)]
struct ChangeArgs {
    /// The release's name
    release: String,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    helm: HelmArgs,
}

impl ChangeArgs {
    async fn check(&mut self, verb: HelmVerb<'_>, ctx: &Context) -> anyhow::Result<()> {
        self.consent.trust_record |= self.helm.take(TRUST_RECORD);
        let flags = (&self.consent, &self.helm);
        authority::check(ctx, (ctx.namespace(), &self.release), verb, flags)
            .await
            .map(drop)
    }
}

/// Runs Helm, which prints its own results and errors.
///
/// # Errors
/// If there is no Helm, chart or context.
pub(crate) async fn run(args: ChartArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut is_trusted = true;
    let (verb, release, helm) = match args.action {
        Action::Install(args) => return deploy("install", args, ctx).await,
        Action::Upgrade(args) => return deploy("upgrade", args, ctx).await,
        Action::Rollback(mut args) => {
            args.delete_claims |= args.helm.take(DELETE_CLAIMS);
            args.consent.trust_record |= args.helm.take(TRUST_RECORD);
            check_rollback(&args, ctx).await?;
            let verb = HelmVerb::Rollback(args.helm.revision());
            let flags = (&args.consent, &args.helm);
            is_trusted = authority::check(ctx, (ctx.namespace(), &args.release), verb, flags).await?;
            ("rollback", Some(args.release), args.helm)
        }
        Action::History(args) => ("history", Some(args.release), args.helm),
        Action::Test(mut args) => {
            args.check(HelmVerb::Test, ctx).await?;
            ("test", Some(args.release), args.helm)
        }
        Action::Uninstall(mut args) => {
            args.check(HelmVerb::Uninstall, ctx).await?;
            warn_of_claims(&args, ctx).await;
            ("uninstall", Some(args.release), args.helm)
        }
        Action::List(helm) => ("list", None, helm),
    };
    let mut command = Helm::find(ctx, None)?.connected(ctx, ctx.namespace()).await?;
    let code = exit_code(command.arg(verb).args(&release).args(&helm.words)).await?;
    if let Some(release) = release.filter(|_| matches!(verb, "rollback" | "uninstall")) {
        if !is_trusted && !helm.is_dry_run() {
            disown_last_revision(ctx, helm.namespace().unwrap_or(ctx.namespace()), &release).await?;
        }
        record(ctx, ctx.namespace(), &release, &helm).await;
    }
    Ok(code)
}

async fn deploy(verb: &str, mut args: DeployArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    args.delete_claims |= args.helm.take(DELETE_CLAIMS);
    args.consent.trust_record |= args.helm.take(TRUST_RECORD);
    let args = &args;
    let DeployArgs {
        release,
        chart: path,
        trust,
        helm,
        ..
    } = args;
    ensure!(
        path.exists(),
        "there is no chart or bundle at {}: `helm pull` fetches a chart from a repository",
        path.display()
    );
    refuse_encrypted_values(helm)?;
    if path.is_dir()
        || path
            .extension()
            .is_some_and(|extension| extension == "tgz" || extension == "gz")
    {
        let program = Helm::find(ctx, None)?;
        let chart = [release.into(), path.into()];
        check_deployment(verb, args, (&program, ctx.namespace()), &chart, ctx).await?;
        let mut command = program.connected(ctx, ctx.namespace()).await?;
        let code = exit_code(command.arg(verb).args(chart).args(&helm.words)).await?;
        record(ctx, ctx.namespace(), release, helm).await;
        return Ok(code);
    }
    let bundle = trust.open(ctx, path)?;
    let chart = bundle
        .contents()
        .charts
        .iter()
        .find(|chart| chart.release == *release);
    let chart = chart.with_context(|| {
        format!(
            "{} has no release {release:?}: `skep bundle inspect` lists its releases",
            path.display()
        )
    })?;
    let namespace = chart.namespace.as_deref().filter(|_| !ctx.namespace_is_given());
    let program = Helm::find(ctx, Some(&bundle))?;
    let namespace = namespace.unwrap_or(ctx.namespace());
    let mut command = program.connected(ctx, namespace).await?;
    let unpacked = Unpacked::from_bundle(&bundle, chart)?;
    check_deployment(verb, args, (&program, namespace), &unpacked.args, ctx).await?;
    if !helm.is_dry_run() {
        upload_images(ctx, &bundle, false).await?;
    }
    let code = exit_code(command.arg(verb).args(&unpacked.args).args(&helm.words)).await?;
    record(ctx, namespace, release, helm).await;
    Ok(code)
}

/// Pipes, URLs and malformed files are left to Helm.
fn refuse_encrypted_values(helm: &HelmArgs) -> anyhow::Result<()> {
    for file in helm.values_files().filter(|file| Path::new(file).is_file()) {
        let text = read_text(Path::new(file)).unwrap_or_default();
        for values in yaml::chart_documents(&text).unwrap_or_default() {
            refuse_bare_ciphertext(file, &values)?;
        }
    }
    Ok(())
}

/// Also after Helm has failed. A failure of this is a warning: the exit code stays Helm's.
async fn record(ctx: &Context, namespace: &str, release: &str, helm: &HelmArgs) {
    if !helm.is_dry_run()
        && let Err(error) = record_revisions(ctx, helm.namespace().unwrap_or(namespace), release).await
    {
        ctx.warn(format_args!(
            "the application of {release} is not up to date: {}",
            skep_client::errors::one_line(&error)
        ));
    }
}

/// Refuses an upgrade that goes beyond the rights of the last revision's author, or that would delete a claim, by a dry run with the same words.
async fn check_deployment(
    verb: &str,
    args: &DeployArgs,
    (helm, namespace): (&Helm, &str),
    chart: &[OsString],
    ctx: &Context,
) -> anyhow::Result<()> {
    if verb == "upgrade" {
        authority::check_upgrade(ctx, args, (helm, namespace), chart).await?;
    }
    if verb != "upgrade" || args.delete_claims || args.helm.is_dry_run() {
        return Ok(());
    }
    let namespace = args.helm.namespace().unwrap_or(namespace);
    let holders = DataHolders::of(ctx, helm, namespace, &args.release, Operation::Upgrade).await?;
    if holders.is_empty() {
        return Ok(());
    }
    if args.helm.reads_a_pipe() {
        eprintln!(
            "Warning: values from a pipe can be read only once: not checked whether the upgrade deletes claims"
        );
        return Ok(());
    }
    let mut command = helm.connected(ctx, namespace).await?;
    command.arg(verb).args(chart).args(&args.helm.words);
    let release: Value =
        serde_json::from_str(&capture(command.args(["--dry-run=server", "--output=json"])).await?)
            .context("cannot read the result of Helm's dry run")?;
    holders.check(&yaml::manifests(
        release["manifest"].as_str().unwrap_or_default(),
    )?)
}

/// Refuses a rollback that would delete a claim.
async fn check_rollback(args: &RollbackArgs, ctx: &Context) -> anyhow::Result<()> {
    if args.delete_claims || args.helm.is_dry_run() {
        return Ok(());
    }
    let helm = Helm::find(ctx, None)?;
    let namespace = args.helm.namespace().unwrap_or(ctx.namespace());
    let holders = DataHolders::of(ctx, &helm, namespace, &args.release, Operation::Rollback).await?;
    holders.check_revision(ctx, &helm, args.helm.revision()).await
}

/// Names the claims that go with a release. A failure of the check is a warning too: a damaged release must stay removable.
async fn warn_of_claims(args: &ChangeArgs, ctx: &Context) {
    let namespace = args.helm.namespace().unwrap_or(ctx.namespace());
    let holders = async {
        let helm = Helm::find(ctx, None)?;
        DataHolders::of(ctx, &helm, namespace, &args.release, Operation::Uninstall).await
    };
    match holders.await.map(|holders| holders.loss(&[])) {
        Ok(None) => {}
        Ok(Some(loss)) => ctx.warn(format_args!("uninstalling {loss}")),
        Err(error) => ctx.warn(format_args!(
            "cannot tell whether the release has claims: {}",
            errors::describe(&error)
        )),
    }
}

async fn exit_code(command: &mut Command) -> anyhow::Result<ExitCode> {
    let status = command.status().await.context("cannot run Helm")?;
    Ok(if status.success() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
