//! `skep bundle install`: plan, images, manifests, charts. Every step is idempotent, so running it again resumes.

mod delays;
mod images;
mod objects;
mod releases;
mod room;
mod session;

use std::{
    io::{self, IsTerminal},
    path::PathBuf,
    time::Duration,
};

use anyhow::ensure;
use clap::Args;
use skep_bundle::Bundle;

pub(crate) use self::objects::{deferred_documents, documents};
use skep_client::Context;

use self::{images::Images, objects::Objects, releases::Release, room::Room, session::Session};
use super::TrustArgs;
use crate::{commands::image::running::warn_of_outdated, duration};

#[derive(Args, Debug)]
pub(super) struct InstallArgs {
    /// The bundle's file
    bundle: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    #[command(flatten)]
    options: InstallOptions,
    #[command(flatten)]
    site: SiteArgs,
    /// Do not ask before the installation; only a terminal is asked
    #[arg(short, long)]
    yes: bool,
}

/// How [`install`] works.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct InstallOptions {
    /// Only show what would change, and whether the disks have room
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Wait until workloads are ready and jobs complete; --wait=false does not
    #[arg(long, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true",
          action = clap::ArgAction::Set, hide_default_value = true)]
    pub(crate) wait: bool,
    /// How long to wait for each workload, and for a lost connection; 0 for no limit
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "10m")]
    pub(crate) timeout: Duration,
    /// Delete the claims that a chart's new revision no longer has, with their data
    #[arg(long)]
    pub(crate) delete_claims: bool,
    /// Print only progress, warnings and errors
    #[arg(short, long)]
    pub(crate) quiet: bool,
}

/// The choices that differ from cluster to cluster.
#[derive(Args, Debug, Default)]
struct SiteArgs {
    /// Bring the images only to this node now; others fetch them when a pod needs them. Can be repeated
    #[arg(long = "node", value_name = "NAME", value_delimiter = ',')]
    nodes: Vec<String>,
    /// A values file that overrides those of a chart in the bundle; can be repeated
    #[arg(long, value_name = "[RELEASE:]FILE")]
    values: Vec<String>,
}

/// A plan that has been shown, and for which the disks have room.
struct Installation {
    images: Images,
    objects: Objects,
    releases: Vec<Release>,
}

pub(super) async fn run(args: &InstallArgs, ctx: &Context) -> anyhow::Result<()> {
    let bundle = args.trust.open(ctx, &args.bundle)?;
    let session = Session::open(ctx, &bundle, &args.options).await?;
    let installation = Installation::plan(&session, &args.site).await?;
    if !args.yes && !args.options.dry_run && io::stdin().is_terminal() {
        confirm().await?;
    }
    installation.execute(&session, &args.site).await
}

/// Installs a bundle on all nodes, without asking.
///
/// # Errors
/// If the plan cannot be carried out, or a step fails.
pub(crate) async fn install(ctx: &Context, bundle: &Bundle, options: &InstallOptions) -> anyhow::Result<()> {
    let (session, site) = (Session::open(ctx, bundle, options).await?, SiteArgs::default());
    Installation::plan(&session, &site)
        .await?
        .execute(&session, &site)
        .await
}

/// Uploads a bundle's images; nodes fetch them when pods need them.
///
/// # Errors
/// If the cluster lacks a delta's base, or refuses an image.
pub(crate) async fn upload_images(ctx: &Context, bundle: &Bundle) -> anyhow::Result<()> {
    let options = InstallOptions {
        timeout: Duration::from_mins(10),
        quiet: true,
        ..InstallOptions::default()
    };
    let session = Session::open(ctx, bundle, &options).await?;
    Images::plan(&session).await?.upload(&session).await
}

/// A line for each image and chart that an installation would change.
///
/// # Errors
/// If the cluster's images or releases cannot be read.
pub(crate) async fn outdated_parts(ctx: &Context, bundle: &Bundle) -> anyhow::Result<String> {
    let options = InstallOptions::default();
    let session = Session::open(ctx, bundle, &options).await?;
    let mut text = images::outdated(&session).await?;
    for release in Release::all(&session, &[])? {
        text.extend(release.changes(&session).await?);
    }
    Ok(text)
}

impl Installation {
    async fn plan(session: &Session<'_>, site: &SiteArgs) -> anyhow::Result<Self> {
        let images = session.retry(async || Images::plan(session).await).await?;
        let room = session
            .retry(async || Room::survey(session, &images, &site.nodes).await)
            .await?;
        let objects = session.retry(async || Objects::plan(session).await).await?;
        let releases = Release::all(session, &site.values)?;
        let mut text = images.text() + &objects.text();
        for release in &releases {
            let changes = session.retry(async || release.changes(session).await).await?;
            text += "\n";
            text += &changes.unwrap_or_else(|| format!("= {} is unchanged\n", release.title()));
        }
        session.say(&(text + &room.text()))?;
        room.check()?;
        for release in &releases {
            session
                .retry(async || release.check_claims(session).await)
                .await?;
        }
        // An image policy can only admit an image once the cluster has its signature.
        if session.options.dry_run || images.are_all_present() {
            objects.check()?;
        }
        Ok(Self {
            images,
            objects,
            releases,
        })
    }

    async fn execute(mut self, session: &Session<'_>, site: &SiteArgs) -> anyhow::Result<()> {
        if session.options.dry_run {
            return session.say("Nothing was changed (dry run)");
        }
        self.images.upload(session).await?;
        if self.objects.check().is_err() {
            self.objects = session.retry(async || Objects::plan(session).await).await?;
            self.objects.check()?;
        }
        self.images.distribute(session, &site.nodes).await?;
        self.objects.apply(session).await?;
        for release in &self.releases {
            session.retry(async || release.deploy(session).await).await?;
        }
        self.objects.apply_deferred(session).await?;
        if session.options.wait {
            self.objects.wait(session).await?;
        }
        warn_of_outdated(session.ctx, &session.cluster, &images::names(session)).await;
        session.say(&format!("bundle {} is installed", session.bundle.contents().name))
    }
}

async fn confirm() -> anyhow::Result<()> {
    eprint!("Install? [y/N] ");
    let answer = tokio::task::spawn_blocking(|| io::stdin().lines().next().transpose()).await??;
    ensure!(
        matches!(
            answer.unwrap_or_default().trim().to_lowercase().as_str(),
            "y" | "yes"
        ),
        "nothing was installed"
    );
    Ok(())
}
