//! Compares the images that containers run with the meaning of their tags in the cluster's registry.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::Pod;
use skep_client::{Context, errors, reads};
use skep_image_registry::{Reference, fetch_manifest};
use skep_image_transfer::Cluster;
use skep_proto::ImageEntry;

/// The most pods that a line names.
const NAMED_MAX: usize = 5;

/// For each tag, the running containers that name it: the engine's id of their image, and their pod.
#[derive(Default)]
pub struct Running(BTreeMap<Reference, Vec<(String, String)>>);

impl Running {
    /// Empty for a user who may not list the pods of all namespaces.
    pub async fn read(ctx: &Context) -> anyhow::Result<Self> {
        let pods = errors::if_permitted(reads::list::<Pod>(ctx).await)?.unwrap_or_default();
        let mut running = Self::default();
        for pod in pods.iter().filter(|pod| !pod.metadata.is_deleting()) {
            for container in pod.spec.all_containers() {
                if let Some(status) = pod.status.container(&container.name)
                    && status.state.running.is_some()
                    && !status.image_id.is_empty()
                    && let Ok(tag) = container.image.parse::<Reference>()
                    && tag.digest().is_none()
                {
                    let name = format!("{}/{}", pod.metadata.namespace, pod.metadata.name);
                    running
                        .0
                        .entry(tag)
                        .or_default()
                        .push((status.image_id.clone(), name));
                }
            }
        }
        Ok(running)
    }

    /// A line for each of these tags under which pods run another image than the cluster's.
    pub async fn outdated(&self, cluster: &Cluster, tags: &[Reference]) -> anyhow::Result<Vec<String>> {
        let mut lines = Vec::new();
        for (tag, containers) in self.0.iter().filter(|(tag, _)| tags.contains(tag)) {
            let Some(entry) = cluster.resolve(tag).await?.entry else {
                continue;
            };
            let ids = engine_ids(cluster, tag, &entry).await?;
            let old = containers.iter().filter(|(id, _)| !ids.contains(id));
            let pods: BTreeSet<&str> = old.map(|(_, pod)| pod.as_str()).collect();
            let mut named = Vec::from_iter(pods.iter().copied().take(NAMED_MAX)).join(", ");
            if pods.len() > NAMED_MAX {
                named += &format!(" and {} more", pods.len() - NAMED_MAX);
            }
            if !pods.is_empty() {
                lines.push(format!(
                    "pods still run the old image of {} ({named}): replace them, as with `skep rollout restart`",
                    tag.familiar()
                ));
            }
        }
        Ok(lines)
    }

    /// True if a container runs this image under a tag that has moved since.
    pub async fn has_former(&self, cluster: &Cluster, entry: &ImageEntry) -> anyhow::Result<bool> {
        let image: Reference = entry.reference.parse()?;
        let of_repository = |(tag, _): &(&Reference, _)| tag.repository() == image.repository();
        let containers: Vec<_> = self
            .0
            .iter()
            .filter(of_repository)
            .flat_map(|(_, all)| all)
            .collect();
        if image.digest().is_none() || containers.is_empty() {
            return Ok(false);
        }
        let ids = engine_ids(cluster, &image, entry).await?;
        Ok(containers.iter().any(|(id, _)| ids.contains(id)))
    }
}

/// Warns of pods that run an old image under one of these tags. A failure of the check is a warning too: the images are stored.
pub async fn warn_of_outdated(ctx: &Context, cluster: &Cluster, tags: &[Reference]) {
    if tags.is_empty() {
        return;
    }
    match async { Running::read(ctx).await?.outdated(cluster, tags).await }.await {
        Ok(lines) => lines.iter().for_each(|line| ctx.warn(line)),
        Err(error) => ctx.warn(format_args!(
            "cannot tell whether pods run old images: {}",
            errors::describe(&error)
        )),
    }
}

/// The ids that engines may give an image: the digest of a config in the classic store, of a manifest in containerd's.
async fn engine_ids(
    cluster: &Cluster,
    image: &Reference,
    entry: &ImageEntry,
) -> anyhow::Result<BTreeSet<String>> {
    let mut ids: BTreeSet<String> = entry.manifests.iter().chain([&entry.digest]).cloned().collect();
    for digest in ids.clone() {
        let manifest = fetch_manifest(cluster, &image.at(digest.parse()?)).await?;
        ids.extend(manifest.config.map(|config| config.digest.to_string()));
    }
    Ok(ids)
}
