//! Installs a bundle: plan, images, manifests, charts. Every step is idempotent, so running it again resumes.

mod definitions;
mod delays;
mod images;
mod objects;
mod releases;
mod room;
mod session;
mod values;

use std::time::Duration;

use skep_bundle::{Bundle, MANIFESTS};
use skep_client::Context;

pub use self::objects::{deferred_documents, documents};
use self::{images::Images, objects::Objects, releases::Release, room::Room, session::Session};
use crate::running::warn_of_outdated;

/// How [`install`] works.
#[derive(Clone, Debug, Default)]
pub struct InstallOptions {
    /// Only reports the plan.
    pub dry_run: bool,
    /// Waits until workloads are ready and jobs complete.
    pub wait: bool,
    /// For each workload, and for a lost connection; zero for no limit.
    pub timeout: Duration,
    /// Allows a chart's new revision to delete claims, with their data.
    pub delete_claims: bool,
    /// Reports only progress and warnings.
    pub quiet: bool,
    /// The nodes that get the images at once; empty for all.
    pub nodes: Vec<String>,
    /// Values files that override those in the bundle, as `[RELEASE:]FILE`. The cluster remembers them for later bundles.
    pub values: Vec<String>,
    /// Forgets the remembered values of releases that get none.
    pub reset_values: bool,
}

/// A plan that has been shown, and for which the disks have room.
struct Installation {
    images: Images,
    objects: Objects,
    releases: Vec<Release>,
}

/// Reports the plan, awaits `confirmation`, and installs the bundle.
///
/// # Errors
/// If the plan cannot be carried out or is not confirmed, or a step fails.
pub async fn install(
    ctx: &Context,
    bundle: &Bundle,
    options: &InstallOptions,
    confirmation: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let session = Session::open(ctx, bundle, options).await?;
    let installation = Installation::plan(&session).await?;
    confirmation.await?;
    installation.execute(&session).await
}

/// Uploads a bundle's images; nodes fetch them when pods need them.
///
/// # Errors
/// If the cluster lacks a delta's base, or refuses an image.
pub async fn upload_images(ctx: &Context, bundle: &Bundle) -> anyhow::Result<()> {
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
pub async fn outdated_parts(ctx: &Context, bundle: &Bundle) -> anyhow::Result<String> {
    let options = InstallOptions::default();
    let session = Session::open(ctx, bundle, &options).await?;
    let mut text = images::outdated(&session).await?;
    for release in Release::all(&session).await? {
        text.extend(release.changes(&session).await?);
    }
    Ok(text)
}

impl Installation {
    async fn plan(session: &Session<'_>) -> anyhow::Result<Self> {
        let images = session.retry(async || Images::plan(session).await).await?;
        let room = session
            .retry(async || Room::survey(session, &images, &session.options.nodes).await)
            .await?;
        let objects = session.retry(async || Objects::plan(session).await).await?;
        let releases = Release::all(session).await?;
        let mut text = images.text() + &objects.text();
        let mut all: Vec<serde_json::Value> = session.bundle.json(MANIFESTS)?;
        for release in &releases {
            all.extend(session.retry(async || release.objects(session).await).await?);
            let changes = session.retry(async || release.changes(session).await).await?;
            text += "\n";
            text += &changes.unwrap_or_else(|| format!("= {} is unchanged\n", release.title()));
        }
        session.say(&(text + &room.text()))?;
        let absent = session
            .retry(async || images::absent(session, &all).await)
            .await?;
        absent
            .lines()
            .for_each(|line| session.ctx.warn(format_args!("{line}")));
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

    async fn execute(mut self, session: &Session<'_>) -> anyhow::Result<()> {
        if session.options.dry_run {
            return session.say("Nothing was changed (dry run)");
        }
        self.images.upload(session).await?;
        if self.objects.check().is_err() {
            self.objects = session.retry(async || Objects::plan(session).await).await?;
            self.objects.check()?;
        }
        self.images.distribute(session, &session.options.nodes).await?;
        self.objects.apply(session).await?;
        for (index, release) in self.releases.iter().enumerate() {
            session.retry(async || release.deploy(session).await).await?;
            self.objects.apply_deferred(session, index).await?;
        }
        if session.options.wait {
            self.objects.wait(session).await?;
        }
        warn_of_outdated(session.ctx, &session.cluster, &images::names(session)).await;
        session.say(&format!("bundle {} is installed", session.bundle.contents().name))
    }
}
