//! Compares a bundle's images with the cluster's, uploads the missing blobs, and brings them to the nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use skep_api::Kind;
use skep_client::{
    Context, ResourceId,
    format::{section, size},
};
use skep_deploy_bundle::{Image, SNAPSHOT_REPOSITORY};
use skep_image_registry::{
    BlobState, CopyOptions, Descriptor, Digest, Error, NamedImages, Plan, Progress, Reference, Sink,
};
use skep_image_transfer::Cluster;
use skep_proto::{InfoRequest, NodeImages};

use super::{Transfer, upload};
use crate::{
    authority::{Action, Intent},
    running::Running,
};

const POLL: Duration = Duration::from_millis(100);

/// The format that has brought `spec.source.snapshot`.
const FORMAT_OF_SNAPSHOTS: u32 = 21;

pub(super) struct Images(Vec<Planned>);

struct Planned {
    plan: Plan,
    /// The digest that the name has in the cluster.
    current: Option<String>,
    /// A blob that several images share counts for the first.
    upload_bytes: u64,
    /// The blobs that the cluster lacks, shared ones included.
    missing: Vec<Digest>,
}

impl Images {
    pub(super) async fn plan(transfer: &Transfer<'_>) -> anyhow::Result<Self> {
        check_format(transfer).await?;
        let plans = transfer.bundle.plans().await?;
        let catalog = catalog(transfer).await?;
        let mut images = Vec::new();
        let mut seen = BTreeSet::new();
        let mut missing = BTreeSet::new();
        for plan in plans {
            let mut upload_bytes = 0;
            for blob in plan.blobs.iter().filter(|blob| seen.insert(blob.digest)) {
                let bytes = missing_bytes(transfer, &plan.image, blob).await?;
                upload_bytes += bytes;
                missing.extend((bytes > 0).then_some(blob.digest));
            }
            let current = catalog.get(&plan.image).cloned();
            let digests = plan.blobs.iter().map(|blob| blob.digest);
            images.push(Planned {
                missing: digests.filter(|digest| missing.contains(digest)).collect(),
                plan,
                current,
                upload_bytes,
            });
        }
        Ok(Self(images))
    }

    pub(super) fn text(&self) -> String {
        let row = |image: &Planned| {
            let change = match image.current {
                None => "new",
                Some(_) if image.is_present() => "unchanged",
                Some(_) => "replaced",
            };
            [
                image.plan.image.familiar(),
                change.to_owned(),
                size(image.plan.size()),
                size(image.upload_bytes),
            ]
        };
        section(["IMAGE", "CHANGE", "SIZE", "TO UPLOAD"], self.0.iter().map(row))
    }

    pub(super) fn upload_bytes(&self) -> u64 {
        self.0.iter().map(|image| image.upload_bytes).sum()
    }

    pub(super) fn are_all_present(&self) -> bool {
        self.0.iter().all(Planned::is_present)
    }

    /// The images that the cluster has already.
    pub(super) fn present(&self) -> Vec<&Plan> {
        self.0
            .iter()
            .filter(|image| image.is_present())
            .map(|image| &image.plan)
            .collect()
    }

    /// Unchanged images are named again: that adds new signatures, and protects a merely cached image from collection.
    pub(super) async fn upload(&self, transfer: &Transfer<'_>) -> anyhow::Result<()> {
        let missing = Vec::from_iter(self.0.iter().map(|image| &image.missing[..]));
        for group in upload::independent_groups(&missing) {
            let plans = Vec::from_iter(self.0[group].iter().map(|image| &image.plan));
            upload::together(transfer, &plans).await?;
        }
        Ok(())
    }

    /// Brings all images to these nodes; no names mean all. A node that is off, or cannot use an image, only gets a warning.
    pub(super) async fn distribute(&self, transfer: &Transfer<'_>, nodes: &[String]) -> anyhow::Result<()> {
        let mut names: Vec<Reference> = self.0.iter().map(|image| image.plan.image.clone()).collect();
        // No engine can load it.
        names.retain(|name| name.repository() != SNAPSHOT_REPOSITORY);
        if names.is_empty() {
            return Ok(());
        }
        for NodeImages {
            node,
            unavailable,
            images,
            ..
        } in prefetch(transfer, &names, nodes).await?
        {
            if !unavailable.is_empty() {
                transfer.session.ctx.warn(format_args!(
                    "node {node} will fetch images when its pods need them: {unavailable}"
                ));
            } else if images.iter().all(|image| image.complete) {
                transfer
                    .session
                    .print_line(&format!("node {node} has all images"))?;
            }
        }
        Ok(())
    }
}

impl Planned {
    fn is_present(&self) -> bool {
        self.upload_bytes == 0 && self.current == Some(self.plan.root.digest.to_string())
    }
}

/// A line for each image that the cluster lacks, or has with another digest; or else for pods that run an old one.
pub(super) async fn outdated(transfer: &Transfer<'_>) -> anyhow::Result<String> {
    let catalog = catalog(transfer).await?;
    let line = |Image { name, digest, .. }: &Image| match catalog.get(name) {
        None => Some(format!("missing: image {}\n", name.familiar())),
        Some(current) if *current == digest.to_string() => None,
        Some(current) => Some(format!("image {} is {current}, not {digest}\n", name.familiar())),
    };
    let mut text: String = transfer
        .bundle
        .contents()
        .images
        .iter()
        .filter_map(line)
        .collect();
    if text.is_empty() && !catalog.is_empty() {
        let running = Running::read(transfer.session.ctx).await?;
        for line in running.outdated(&transfer.cluster, &names(transfer)).await? {
            text += &format!("{line}\n");
        }
    }
    Ok(text)
}

/// A line for each image that these objects need, and that neither the bundle nor an offline cluster has.
pub(super) async fn absent(transfer: &Transfer<'_>, objects: &[Value]) -> anyhow::Result<String> {
    let mut named = NamedImages::default();
    let mut text = String::new();
    objects.iter().for_each(|object| named.search(object));
    let bundled = BTreeSet::from_iter(names(transfer).iter().map(Reference::key));
    let needed = named
        .required
        .iter()
        .filter_map(|name| name.parse::<Reference>().ok());
    for name in needed.filter(|name| !bundled.contains(&name.key())) {
        match transfer.cluster.resolve(&name).await {
            Ok(resolved) if resolved.offline && resolved.entry.is_none() => {
                text += &format!(
                    "image {} is in neither the bundle nor the offline cluster: only nodes whose engine has it can run its pods\n",
                    name.familiar()
                );
            }
            Err(error @ Error::Unavailable(_)) => return Err(error.into()),
            // A user who may not look up images can still install.
            _ => {}
        }
    }
    Ok(text)
}

/// Gives the names of an earlier bundle's images their digests of then; what cannot be restored is a warning.
pub(crate) async fn restore_images(
    ctx: &Context,
    images: &BTreeMap<String, String>,
    source: &str,
) -> anyhow::Result<()> {
    if images.is_empty() {
        return Ok(());
    }
    let cluster = Cluster::new(ctx.connection().await?).with_origin(source.to_owned());
    // A user who may not list images can still apply objects.
    let Ok(entries) = cluster.list().await else {
        return Ok(());
    };
    let is_current = |name: &String, digest: &String| {
        entries
            .iter()
            .any(|entry| (&entry.reference, &entry.digest) == (name, digest))
    };
    let mut restored = Vec::new();
    for (name, digest) in images.iter().filter(|(name, digest)| !is_current(name, digest)) {
        let name: Reference = name.parse()?;
        let naming = async {
            let plan = Plan::read(&cluster, &name.at(digest.parse()?), &CopyOptions::default()).await?;
            anyhow::Ok(plan.copy(&cluster, &cluster, &name, &Progress::default()).await?)
        };
        match naming.await {
            Ok(()) => restored.push(name),
            Err(error) => ctx.warn(format_args!(
                "the image {} is not that of the {source}: install that again ({error})",
                name.familiar()
            )),
        }
    }
    if !restored.is_empty() {
        // Or the engines would keep the other image under this name.
        cluster.prefetch(&restored, &[]).await?;
        crate::running::warn_of_outdated(ctx, &cluster, &restored).await;
    }
    Ok(())
}

/// The names that [`restore_images`] would move, which all namespaces share.
pub(crate) async fn image_intents(
    ctx: &Context,
    images: &BTreeMap<String, String>,
) -> anyhow::Result<Vec<Intent>> {
    if images.is_empty() {
        return Ok(Vec::new());
    }
    let entries = Cluster::new(ctx.connection().await?)
        .list()
        .await
        .unwrap_or_default();
    let is_current = |name: &String, digest: &String| {
        entries
            .iter()
            .any(|entry| (&entry.reference, &entry.digest) == (name, digest))
    };
    let moved = images.iter().filter(|(name, digest)| !is_current(name, digest));
    let intent =
        |(name, _): (&String, _)| Intent::of_id(Action::Access, &ResourceId::new(Kind::Image, "", name));
    Ok(moved.map(intent).collect())
}

/// The names of the bundle's images.
pub(super) fn names(transfer: &Transfer<'_>) -> Vec<Reference> {
    let images = transfer.bundle.contents().images.iter();
    images.map(|image| image.name.clone()).collect()
}

/// The server would refuse the manifests only after the upload.
async fn check_format(transfer: &Transfer<'_>) -> anyhow::Result<()> {
    if names(transfer)
        .iter()
        .any(|name| name.repository() == SNAPSHOT_REPOSITORY)
    {
        let info = transfer.session.ctx.client().await?.info(InfoRequest {}).await?;
        let format = info.into_inner().format;
        ensure!(
            format >= FORMAT_OF_SNAPSHOTS,
            "a bundle with sources needs format {FORMAT_OF_SNAPSHOTS}, and the cluster is at {format}: run `skep upgrade` first"
        );
    }
    Ok(())
}

/// The digests of the cluster's images. A bundle without images needs no permission to list them.
async fn catalog(transfer: &Transfer<'_>) -> anyhow::Result<BTreeMap<Reference, String>> {
    if transfer.bundle.contents().images.is_empty() {
        return Ok(BTreeMap::new());
    }
    let entries = transfer.cluster.list().await?.into_iter();
    Ok(entries
        .filter_map(|entry| Some((entry.reference.parse().ok()?, entry.digest)))
        .collect())
}

/// Polls until each image is complete, or has failed, on every node that answers.
async fn prefetch(
    transfer: &Transfer<'_>,
    names: &[Reference],
    nodes: &[String],
) -> anyhow::Result<Vec<NodeImages>> {
    let mut meter = transfer.session.ctx.meter("on the nodes");
    let mut failed = BTreeSet::new();
    loop {
        let survey = transfer
            .session
            .retry(async || Ok(transfer.cluster.prefetch(names, nodes).await?))
            .await?;
        let mut done = 0;
        let mut total = 0;
        let mut is_over = true;
        for NodeImages { node, images, .. } in &survey {
            for (name, image) in names.iter().zip(images) {
                let key = (node.clone(), name);
                if !image.error.is_empty() && failed.insert(key.clone()) {
                    transfer.session.ctx.warn(format_args!(
                        "node {node} lacks {}: {}",
                        name.familiar(),
                        image.error
                    ));
                }
                is_over &= image.complete || failed.contains(&key);
                done += image.done_bytes;
                total += image.total_bytes;
            }
        }
        if is_over {
            return Ok(survey);
        }
        meter(done, total);
        tokio::time::sleep(POLL).await;
    }
}

/// Fails for a blob that neither the cluster has nor a delta can supply.
async fn missing_bytes(transfer: &Transfer<'_>, image: &Reference, blob: &Descriptor) -> anyhow::Result<u64> {
    let BlobState::Partial(present) = transfer.cluster.blob_state(image, blob).await? else {
        return Ok(0);
    };
    for needed in transfer.bundle.prerequisites(blob) {
        let base = transfer
            .bundle
            .contents()
            .since
            .as_ref()
            .context("the bundle lacks a layer")?;
        ensure!(
            transfer.cluster.blob_state(image, needed).await? == BlobState::Complete,
            "the bundle is a delta, and no connected node has the layer {} for {}: first install the bundle {} ({}), or create one without --since",
            needed.digest.short(),
            image.familiar(),
            base.name,
            base.id.short()
        );
    }
    Ok(blob.size.saturating_sub(present))
}
