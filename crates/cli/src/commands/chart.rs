//! `skep chart`: Helm with skep's context, on charts from files and bundles.

use std::{ffi::OsString, path::PathBuf, process::ExitCode};

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use serde_json::Value;
use skep_api::yaml;
use skep_client::Context;
use skep_deploy::{
    bundle::upload_images,
    chart::{
        claims::DataHolders,
        helm::{Helm, capture},
        unpacked::Unpacked,
    },
};
use tokio::process::Command;

use super::bundle::TrustArgs;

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
    Rollback(ReleaseArgs),
    /// List the revisions of a release
    History(ReleaseArgs),
    /// Run the tests of a release
    Test(ReleaseArgs),
    /// Remove a release
    Uninstall(ReleaseArgs),
    /// List the releases
    List(HelmArgs),
}

#[derive(Args, Debug)]
struct DeployArgs {
    /// The release's name
    release: String,
    /// A chart's folder or .tgz, or a bundle, whose images and values for this release are used as well
    chart: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    /// Delete the claims that the new revision no longer has, with their data
    #[arg(long)]
    delete_claims: bool,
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
struct HelmArgs {
    /// Passed on to Helm
    #[arg(value_name = "HELM-ARGUMENT", allow_hyphen_values = true)]
    words: Vec<OsString>,
}

/// Runs Helm, which prints its own results and errors.
///
/// # Errors
/// If there is no Helm, chart or context.
pub(crate) async fn run(args: ChartArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let (verb, release, helm) = match args.action {
        Action::Install(args) => return deploy("install", &args, ctx).await,
        Action::Upgrade(args) => return deploy("upgrade", &args, ctx).await,
        Action::Rollback(args) => ("rollback", Some(args.release), args.helm),
        Action::History(args) => ("history", Some(args.release), args.helm),
        Action::Test(args) => ("test", Some(args.release), args.helm),
        Action::Uninstall(args) => ("uninstall", Some(args.release), args.helm),
        Action::List(helm) => ("list", None, helm),
    };
    let mut command = Helm::find(ctx, None)?.connected(ctx, ctx.namespace()).await?;
    exit_code(command.arg(verb).args(release).args(helm.words)).await
}

async fn deploy(verb: &str, args: &DeployArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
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
    if path.is_dir()
        || path
            .extension()
            .is_some_and(|extension| extension == "tgz" || extension == "gz")
    {
        let (program, chart) = (Helm::find(ctx, None)?, [release.into(), path.into()]);
        check_claims(verb, args, (&program, ctx.namespace()), &chart, ctx).await?;
        let mut command = program.connected(ctx, ctx.namespace()).await?;
        return exit_code(command.arg(verb).args(chart).args(&helm.words)).await;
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
    let (program, namespace) = (
        Helm::find(ctx, Some(&bundle))?,
        namespace.unwrap_or(ctx.namespace()),
    );
    let mut command = program.connected(ctx, namespace).await?;
    let unpacked = Unpacked::from_bundle(&bundle, chart)?;
    check_claims(verb, args, (&program, namespace), &unpacked.args, ctx).await?;
    if !helm.is_dry_run() {
        upload_images(ctx, &bundle).await?;
    }
    exit_code(command.arg(verb).args(&unpacked.args).args(&helm.words)).await
}

/// Refuses an upgrade that would delete a claim, by a dry run with the same words.
async fn check_claims(
    verb: &str,
    args: &DeployArgs,
    (helm, namespace): (&Helm, &str),
    chart: &[OsString],
    ctx: &Context,
) -> anyhow::Result<()> {
    if verb != "upgrade" || args.delete_claims || args.helm.is_dry_run() {
        return Ok(());
    }
    let namespace = args.helm.namespace().unwrap_or(namespace);
    let holders = DataHolders::of(ctx, helm, namespace, &args.release).await?;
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

impl HelmArgs {
    fn texts(&self) -> impl Iterator<Item = &str> {
        self.words.iter().filter_map(|word| word.to_str())
    }

    fn is_dry_run(&self) -> bool {
        self.texts().any(|word| word.starts_with("--dry-run"))
    }

    fn reads_a_pipe(&self) -> bool {
        let mut values = self.texts().flat_map(|word| word.split(['=', ',']));
        values.any(|value| {
            matches!(value, "-" | "-f-")
                || value.starts_with("/dev/fd/")
                || value.starts_with("/proc/")
                || value == "/dev/stdin"
        })
    }

    /// A namespace among the words overrides skep's.
    fn namespace(&self) -> Option<&str> {
        let (mut words, mut namespace) = (self.texts(), None);
        while let Some(word) = words.next() {
            namespace = match word {
                "-n" | "--namespace" => words.next(),
                _ => word
                    .strip_prefix("--namespace=")
                    .or_else(|| word.strip_prefix("-n="))
                    .or(namespace),
            };
        }
        namespace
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
