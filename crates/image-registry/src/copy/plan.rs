//! Lists the manifests and blobs of an image without reading a layer.

use std::collections::BTreeSet;

use futures::future::BoxFuture;

use crate::{
    CopyOptions, Descriptor, Digest, Error, Manifest, Platform, Reference, Result, Source, attachment,
    fetch_manifest,
    source::{DEPTH_MAX, no_platform, too_deep},
};

const MANIFESTS_MAX: usize = 1000;
const MANIFESTS_BYTES_MAX: usize = 32 << 20;

/// Everything that belongs to an image.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The name in the source.
    pub image: Reference,
    /// The manifest or index that the name points to.
    pub root: Manifest,
    /// All manifests, including `root` and the attachments; children before their index.
    pub manifests: Vec<Manifest>,
    /// Configs and layers, each once.
    pub blobs: Vec<Descriptor>,
    /// Signatures and indexes of referrers, by their tag in the image's repository.
    pub attachments: Vec<(String, Manifest)>,
}

impl Plan {
    /// Reads the manifests. Entries of an index that the source lacks are left out, as long as one remains.
    pub async fn read(source: &dyn Source, image: &Reference, options: &CopyOptions) -> Result<Self> {
        let root = fetch_manifest(source, image).await?;
        let plan = Self {
            image: image.clone(),
            root: root.clone(),
            manifests: Vec::new(),
            blobs: Vec::new(),
            attachments: Vec::new(),
        };
        let mut walk = Walk {
            source,
            plan,
            blobs: BTreeSet::new(),
            requests: 0,
            with_attestations: options.signatures,
        };
        walk.add(root, &options.platforms, 0).await?;
        if options.signatures {
            let subjects: Vec<Digest> = walk
                .plan
                .manifests
                .iter()
                .map(|manifest| manifest.digest)
                .collect();
            for subject in subjects {
                walk.add_attachments(subject).await?;
            }
        }
        Ok(walk.plan)
    }

    /// Bytes of all blobs.
    pub fn size(&self) -> u64 {
        self.blobs.iter().map(|blob| blob.size).sum()
    }
}

struct Walk<'a> {
    source: &'a dyn Source,
    plan: Plan,
    blobs: BTreeSet<Digest>,
    requests: usize,
    with_attestations: bool,
}

impl Walk<'_> {
    fn add<'a>(
        &'a mut self,
        manifest: Manifest,
        platforms: &'a [Platform],
        depth: usize,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            if depth > DEPTH_MAX {
                return Err(too_deep(&self.plan.image));
            }
            if self
                .plan
                .manifests
                .iter()
                .any(|known| known.digest == manifest.digest)
            {
                return Ok(());
            }
            if !manifest.manifests.is_empty() {
                self.add_children(&manifest, platforms, depth).await?;
            }
            // Registries do not hold the base layers of Windows images.
            let held = manifest
                .blobs()
                .filter(|blob| !blob.media_type.contains(".foreign."));
            self.plan
                .blobs
                .extend(held.filter(|blob| self.blobs.insert(blob.digest)).cloned());
            self.plan.manifests.push(manifest);
            Ok(())
        })
    }

    async fn add_children(&mut self, index: &Manifest, platforms: &[Platform], depth: usize) -> Result<()> {
        let children: Vec<Digest> = match platforms {
            [] => index.manifests.iter().map(|entry| entry.digest).collect(),
            _ => platforms
                .iter()
                .filter_map(|platform| Some(index.select(platform)?.digest))
                .collect(),
        };
        let mut outcome = Err(no_platform(&self.plan.image, index, platforms));
        for &child in &children {
            match self.fetch(&self.plan.image.at(child)).await {
                Err(missing @ Error::NotFound(_)) => outcome = outcome.or(Err(missing)),
                found => {
                    self.add(found?, platforms, depth + 1).await?;
                    outcome = Ok(());
                }
            }
        }
        outcome?;
        // BuildKit lists the SBOM and the provenance of a platform in the index, under no platform.
        for entry in &index.manifests {
            let subject = entry
                .annotations
                .get("vnd.docker.reference.digest")
                .and_then(|digest| digest.parse().ok());
            if self.with_attestations
                && !platforms.is_empty()
                && subject.is_some_and(|subject| children.contains(&subject))
                && let Some(manifest) = Error::optional(self.fetch(&self.plan.image.at(entry.digest)).await)?
            {
                self.add(manifest, &[], depth + 1).await?;
            }
        }
        Ok(())
    }

    async fn add_attachments(&mut self, subject: Digest) -> Result<()> {
        for suffix in [".sig", ".att", ".sbom"] {
            let name = attachment(&self.plan.image, subject, suffix);
            if let Some(manifest) = Error::optional(self.fetch(&name).await)? {
                self.attach(&name, manifest).await?;
            }
        }
        let referrers = self.source.referrers(&self.plan.image, subject).await?;
        if !referrers.is_empty() {
            let name = attachment(&self.plan.image, subject, "");
            Error::optional(self.attach(&name, Manifest::index(&referrers)?).await)?;
        }
        Ok(())
    }

    async fn attach(&mut self, name: &Reference, manifest: Manifest) -> Result<()> {
        self.add(manifest.clone(), &[], 0).await?;
        self.plan.attachments.push((name.version(), manifest));
        Ok(())
    }

    async fn fetch(&mut self, name: &Reference) -> Result<Manifest> {
        self.requests += 1;
        let bytes: usize = self
            .plan
            .manifests
            .iter()
            .map(|manifest| manifest.bytes.len())
            .sum();
        if self.requests > MANIFESTS_MAX || bytes > MANIFESTS_BYTES_MAX {
            let image = self.plan.image.familiar();
            return Err(Error::Invalid(format!(
                "{image} has more than {MANIFESTS_MAX} manifests, or more than 32 MiB of them"
            )));
        }
        fetch_manifest(self.source, name).await
    }
}
