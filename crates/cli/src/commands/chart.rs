//! `skep chart`: Helm with skep's context, on charts from files and bundles.

use std::{ffi::OsString, path::PathBuf, process::ExitCode};

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use serde_json::Value;
use skep_api::yaml;
use skep_client::{Context, errors};
use skep_deploy::{
    app::record_revisions,
    bundle::upload_images,
    chart::{
        claims::{DataHolders, Operation},
        helm::{Helm, capture},
        unpacked::Unpacked,
    },
};
use tokio::process::Command;

use super::bundle::TrustArgs;

/// The flags of `helm rollback` that do not take the next word as their value, in Helm 3 and 4.
const ROLLBACK_SWITCHES: [&str; 11] = [
    "--cleanup-on-fail",
    "--debug",
    "--dry-run",
    "--force",
    "--force-conflicts",
    "--force-replace",
    "--kube-insecure-skip-tls-verify",
    "--no-hooks",
    "--recreate-pods",
    "--wait",
    "--wait-for-jobs",
];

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
    Test(ReleaseArgs),
    /// Remove a release
    #[command(visible_aliases = ["rm", "remove"])]
    Uninstall(ReleaseArgs),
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
        Action::Install(args) => return deploy("install", args, ctx).await,
        Action::Upgrade(args) => return deploy("upgrade", args, ctx).await,
        Action::Rollback(mut args) => {
            args.delete_claims |= args.helm.take_delete_claims();
            check_rollback(&args, ctx).await?;
            ("rollback", Some(args.release), args.helm)
        }
        Action::History(args) => ("history", Some(args.release), args.helm),
        Action::Test(args) => ("test", Some(args.release), args.helm),
        Action::Uninstall(args) => {
            warn_of_claims(&args, ctx).await;
            ("uninstall", Some(args.release), args.helm)
        }
        Action::List(helm) => ("list", None, helm),
    };
    let mut command = Helm::find(ctx, None)?.connected(ctx, ctx.namespace()).await?;
    let code = exit_code(command.arg(verb).args(&release).args(&helm.words)).await?;
    if let Some(release) = release.filter(|_| matches!(verb, "rollback" | "uninstall")) {
        record(ctx, ctx.namespace(), &release, &helm).await;
    }
    Ok(code)
}

async fn deploy(verb: &str, mut args: DeployArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    args.delete_claims |= args.helm.take_delete_claims();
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
    if path.is_dir()
        || path
            .extension()
            .is_some_and(|extension| extension == "tgz" || extension == "gz")
    {
        let program = Helm::find(ctx, None)?;
        let chart = [release.into(), path.into()];
        check_claims(verb, args, (&program, ctx.namespace()), &chart, ctx).await?;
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
    check_claims(verb, args, (&program, namespace), &unpacked.args, ctx).await?;
    if !helm.is_dry_run() {
        upload_images(ctx, &bundle, false).await?;
    }
    let code = exit_code(command.arg(verb).args(&unpacked.args).args(&helm.words)).await?;
    record(ctx, namespace, release, helm).await;
    Ok(code)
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
async fn warn_of_claims(args: &ReleaseArgs, ctx: &Context) {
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

impl HelmArgs {
    fn texts(&self) -> impl Iterator<Item = &str> {
        self.words.iter().filter_map(|word| word.to_str())
    }

    fn is_dry_run(&self) -> bool {
        let last = self
            .texts()
            .filter_map(|word| word.strip_prefix("--dry-run"))
            .last();
        last.is_some_and(|value| !matches!(value, "=none" | "=false"))
    }

    /// Removes `--delete-claims`, which ends up here when it follows a revision or a flag of Helm; true if it was there.
    fn take_delete_claims(&mut self) -> bool {
        let count = self.words.len();
        self.words.retain(|word| word != "--delete-claims");
        self.words.len() < count
    }

    /// The revision of a rollback; `None` for the previous one.
    fn revision(&self) -> Option<u32> {
        let mut words = self.texts();
        while let Some(word) = words.next() {
            if !word.starts_with('-') {
                return word.parse().ok().filter(|revision| *revision > 0);
            }
            let is_flag = word == "-n" || word.starts_with("--") && word != "--";
            if is_flag && !word.contains('=') && !ROLLBACK_SWITCHES.contains(&word) {
                words.next();
            }
        }
        None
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
        let mut words = self.texts();
        let mut namespace = None;
        while let Some(word) = words.next() {
            namespace = match word {
                "-n" | "--namespace" => words.next(),
                _ => word
                    .strip_prefix("--namespace=")
                    .or_else(|| word.strip_prefix("-n="))
                    .or_else(|| word.strip_prefix("-n"))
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

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> HelmArgs {
        HelmArgs {
            words: line.split_whitespace().map(OsString::from).collect(),
        }
    }

    #[test]
    fn the_revision_of_a_rollback_is_not_the_value_of_a_flag() {
        for line in [
            "2",
            "2 -n 7",
            "-n 7 2",
            "-nshop 2",
            "--wait 2",
            "--history-max 5 2",
            "--timeout=1m 2",
        ] {
            assert_eq!(words(line).revision(), Some(2), "{line}");
        }
        for line in ["", "0", "--history-max 5", "--wait -n 7"] {
            assert_eq!(words(line).revision(), None, "{line}");
        }
    }

    #[test]
    fn a_dry_run_that_is_switched_off_is_checked_for_claims() {
        assert!(words("--dry-run").is_dry_run() && words("--dry-run=server").is_dry_run());
        for line in ["", "--dry-run=none", "--dry-run --dry-run=false"] {
            assert!(!words(line).is_dry_run(), "{line}");
        }
    }
}
