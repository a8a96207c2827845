//! Installs a bundle: its images, and then its manifests and charts as a release of an application.

pub mod create;
mod disk_space;
mod images;
mod inventory;
mod upload;

use skep_client::{Context, documents::Document};
use skep_deploy_bundle::Bundle;
use skep_image_transfer::Cluster;

pub(crate) use self::images::{image_intents, restore_images};
pub use self::inventory::Inventory;
use self::{disk_space::DiskSpace, images::Images};
use crate::{
    app::{Content, Origin, read_patches},
    chart::{by_release, read_values},
    release::{InstallOptions, Installation, Request, Session},
    running::warn_of_outdated,
};

/// A site's options for installing a bundle.
#[derive(Clone, Debug, Default)]
pub struct SiteOptions {
    /// The name of the application.
    pub app: Option<String>,
    /// Values files that override those in the bundle, as `[RELEASE:]FILE`. The cluster remembers them for later bundles.
    pub values: Vec<String>,
    /// Files with patches for the manifests, which are remembered too.
    pub patches: Vec<String>,
    /// Forgets the remembered values and patches, where none are given.
    pub reset_values: bool,
}

/// A bundle's way into the cluster's registry.
struct Transfer<'a> {
    session: &'a Session<'a>,
    bundle: &'a Bundle,
    cluster: Cluster,
}

/// A bundle as a release, with the values that a site gives.
///
/// # Errors
/// If a file cannot be read.
pub fn request<'a>(bundle: &'a Bundle, site: &SiteOptions) -> anyhow::Result<Request<'a>> {
    let mut content = Content::of_bundle(bundle)?;
    let names = Vec::from_iter(
        bundle
            .contents()
            .charts
            .iter()
            .map(|chart| chart.release.as_str()),
    );
    for (name, files) in names.iter().zip(by_release("--values", &site.values, &names)?) {
        let texts = files
            .into_iter()
            .map(|file| Ok(String::from_utf8(read_values(file)?)?));
        content
            .values
            .insert((*name).to_owned(), texts.collect::<anyhow::Result<_>>()?);
    }
    content.patches = read_patches(&site.patches)?;
    let mut origin = Origin::bundle(&bundle.contents().name, &bundle.id().short());
    origin.app.clone_from(&site.app);
    Ok(Request {
        forgets_values: site.reset_values,
        bundle: Some(bundle),
        ..Request::new(origin, content)
    })
}

/// Reports the plan, awaits `confirmation`, and installs the bundle of a request. `nodes` get the images at once; none means all.
///
/// # Errors
/// If the plan cannot be carried out or is not confirmed, or a step fails.
pub async fn install(
    ctx: &Context,
    (bundle, request): (&Bundle, Request<'_>),
    (options, nodes): (&InstallOptions, &[String]),
    confirmation: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let session = &Session { ctx, options };
    let transfer = &Transfer::open(session, bundle).await?;
    let images = session.retry(async || Images::plan(transfer).await).await?;
    let disk_space = session
        .retry(async || DiskSpace::survey(transfer, &images, nodes).await)
        .await?;
    let mut installation = Installation::prepare(session, request).await?;
    installation.plan().await?;
    if bundle.file_size(Inventory::FILE).is_some() {
        let inventory = bundle.json::<Inventory>(Inventory::FILE)?;
        installation.note(inventory.text(&installation.record));
    }
    installation.note(disk_space.text());
    session.print_line(&images.text())?;
    installation.print_plan()?;
    let absent = session
        .retry(async || images::absent(transfer, installation.all_objects()).await)
        .await?;
    absent.lines().for_each(|line| ctx.warn(line));
    disk_space.check()?;
    installation.check_claims().await?;
    // An image policy can only admit an image once the cluster has its signature.
    if options.dry_run || images.are_all_present() {
        installation.check_objects()?;
    }
    Box::pin(installation.check_authority()).await?;
    confirmation.await?;
    if options.dry_run {
        return session.print_line("Nothing was changed (dry run)");
    }
    images.upload(transfer).await?;
    if installation.check_objects().is_err() {
        installation.plan_objects().await?;
        installation.check_objects()?;
    }
    images.distribute(transfer, nodes).await?;
    installation.execute().await?;
    warn_of_outdated(ctx, &transfer.cluster, &images::names(transfer)).await;
    session.print_line(&format!("bundle {} is installed", bundle.contents().name))
}

/// Uploads a bundle's images. Nodes fetch them at once if `distribute`, and else when pods need them.
///
/// # Errors
/// If the cluster lacks a delta's base, or refuses an image.
pub async fn upload_images(ctx: &Context, bundle: &Bundle, distribute: bool) -> anyhow::Result<()> {
    let options = InstallOptions {
        timeout: std::time::Duration::from_mins(10),
        quiet: true,
        ..InstallOptions::default()
    };
    let session = Session {
        ctx,
        options: &options,
    };
    let transfer = Transfer::open(&session, bundle).await?;
    let images = Images::plan(&transfer).await?;
    images.upload(&transfer).await?;
    if distribute {
        images.distribute(&transfer, &[]).await?;
    }
    Ok(())
}

/// Brings the images of the last bundle to the nodes; first those of the bundles that it is a delta of, as far as the cluster lacks them.
///
/// # Errors
/// As [`upload_images`].
pub async fn upload_chain(ctx: &Context, chain: &[Bundle]) -> anyhow::Result<()> {
    let Some((last, bases)) = chain.split_last() else {
        return Ok(());
    };
    match upload_images(ctx, last, true).await {
        Err(_) if !bases.is_empty() => {
            Box::pin(upload_chain(ctx, bases)).await?;
            upload_images(ctx, last, true).await
        }
        uploaded => uploaded,
    }
}

/// A line for each image, chart and dropped object that an installation would change, and the manifests that can be compared. Those
/// of the charts' kinds are among them once images and charts are up to date.
///
/// # Errors
/// If the cluster's images or releases cannot be read.
pub(crate) async fn compare(
    ctx: &Context,
    bundle: &Bundle,
    site: &SiteOptions,
) -> anyhow::Result<(Vec<Document>, String)> {
    let options = InstallOptions::default();
    let session = Session {
        ctx,
        options: &options,
    };
    let transfer = Transfer::open(&session, bundle).await?;
    let installation = Installation::prepare(&session, request(bundle, site)?).await?;
    let text = images::outdated(&transfer).await? + &installation.outdated_charts().await?;
    let (documents, dropped) = installation.manifests(text.is_empty()).await?;
    Ok((documents, text + &dropped))
}

impl<'a> Transfer<'a> {
    /// The first connection is not retried: its failure more likely means a wrong address.
    async fn open(session: &'a Session<'a>, bundle: &'a Bundle) -> anyhow::Result<Self> {
        let cluster = Cluster::new(session.ctx.connection().await?);
        Ok(Self {
            session,
            bundle,
            cluster: cluster.with_origin(format!("bundle {}", bundle.contents().name)),
        })
    }
}
