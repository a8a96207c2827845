//! Artifacts in a registry with a gzipped tar file, as `helm push` and `flux push artifact` write them.

use std::{fs, io::Write, path::Path, time::UNIX_EPOCH};

use anyhow::{Context as _, ensure};
use flate2::read::GzDecoder;
use futures::TryStreamExt;
use skep_api::Time;
use skep_deploy_pull_plan::PullSpec;
use skep_image_policy::Signers;
use skep_image_registry::{Descriptor, Manifest, Reference, Source, fetch_manifest, verified};

use super::{
    login::Login,
    tree::{BYTES_MAX, Budget},
};

/// Its files are in a directory with the chart's name.
const HELM_CHART: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";

/// `NAME@DIGEST`.
pub(super) async fn offer(spec: &PullSpec, login: Login<'_>) -> anyhow::Result<String> {
    let image: Reference = spec.source.oci.parse()?;
    let digest = fetch_manifest(&login.registry(), &image).await?.digest;
    Ok(format!("{}@{digest}", image.tag().unwrap_or(image.path())))
}

pub(super) async fn unpack(
    spec: &PullSpec,
    login: Login<'_>,
    revision: &str,
    root: &Path,
) -> anyhow::Result<()> {
    let digest = revision.rsplit('@').next().unwrap_or_default().parse()?;
    let remote = login.registry();
    let image = spec.source.oci.parse::<Reference>()?.at(digest);
    let keys = super::public_keys(spec)?;
    let notation = spec.source.notation.as_ref();
    if !keys.is_empty() || notation.is_some() {
        let now = Time::from_secs(UNIX_EPOCH.elapsed()?.as_secs().try_into()?);
        let signers = Signers {
            keys: &keys,
            notation,
            at: now,
            now,
        };
        let signature = skep_image_policy::verify(&remote, &image, &digest, &signers).await;
        signature.map_err(|error| anyhow::anyhow!("the artifact {error}"))?;
    }
    let manifest = fetch_manifest(&remote, &image).await?;
    let layer = archive_layer(&manifest).context("no layer of the artifact is a gzipped tar file")?;
    ensure!(layer.size < BYTES_MAX, "the artifact is larger than 1 GiB");
    let mut file = tempfile::tempfile_in(&spec.directory)?;
    let mut content = verified(remote.blob(&image, layer, 0).await?, layer);
    while let Some(bytes) = content.try_next().await? {
        file.write_all(&bytes)?;
    }
    std::io::Seek::rewind(&mut file)?;
    extract(file, root, usize::from(layer.media_type == HELM_CHART)).context("cannot unpack the artifact")
}

/// Only plain files, without the first `skipped` parts of their paths.
fn extract(file: fs::File, root: &Path, skipped: usize) -> anyhow::Result<()> {
    let mut archive = tar::Archive::new(GzDecoder::new(file));
    let mut budget = Budget::default();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        let name = entry.path()?.into_owned();
        budget.add(entry.size())?;
        if kind.is_dir() || kind.is_pax_global_extensions() {
            continue;
        }
        let is_inside = name.is_relative()
            && name
                .components()
                .all(|part| part != std::path::Component::ParentDir);
        ensure!(
            kind.is_file() && is_inside,
            "{} is no plain file within it",
            name.display()
        );
        let path = root.join(name.components().skip(skipped).collect::<std::path::PathBuf>());
        fs::create_dir_all(path.parent().unwrap_or(root))?;
        std::io::copy(&mut entry, &mut fs::File::create(path)?)?;
    }
    Ok(())
}

/// A chart by its media type, as Helm sorts layers by their digests; else the first layer in gzip.
pub(super) fn archive_layer(manifest: &Manifest) -> Option<&Descriptor> {
    let ending_in = |end: &str| {
        manifest
            .layers
            .iter()
            .find(|layer| layer.media_type.ends_with(end))
    };
    ending_in(HELM_CHART).or_else(|| ending_in("gzip"))
}
