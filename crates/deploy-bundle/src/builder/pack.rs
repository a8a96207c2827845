//! Writes the tables, signs them, and packs the tar file.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufWriter},
};

use serde_json::{Value, json};
use skep_image_registry::{Descriptor, Error, Manifest, Plan, Platform, Result, digest_of};

use super::Builder;
use crate::{
    SBOM, SNAPSHOT_REPOSITORY, SigningKey, blocking,
    layout::{CONTENTS, INDEX, NAME_ANNOTATION, PATCHES, SIGNATURE, SUMS, blob_name, format_sums, header},
    parts::Output,
    sbom,
};

const INSTALL_SCRIPT: &str = include_str!("../../../../packaging/install.sh");

impl Builder {
    /// Signs and writes the bundle, replacing a file of its name.
    pub async fn finish(mut self, key: &SigningKey) -> Result<()> {
        self.add_tables()?;
        let mut sums = self.links.clone();
        sums.extend(self.blobs.iter().map(|digest| (blob_name(*digest), *digest)));
        sums.extend(
            self.files
                .iter()
                .map(|(name, content)| (name.clone(), digest_of(content))),
        );
        let sums = format_sums(&sums);
        self.add_file(SIGNATURE, key.sign(sums.as_bytes())?)?;
        self.add_file(SUMS, sums)?;
        blocking(move || {
            self.pack().map_err(Error::disk(&self.output))?;
            self.staging.remove()
        })
        .await
    }

    fn add_tables(&mut self) -> Result<()> {
        self.add_file("install.sh", INSTALL_SCRIPT)?;
        self.add_file("oci-layout", r#"{"imageLayoutVersion":"1.0.0"}"#)?;
        self.add_file(INDEX, index(&self.plans)?.bytes)?;
        self.add_file(
            "manifest.json",
            Value::from_iter(self.plans.iter().filter_map(docker_entry)).to_string(),
        )?;
        self.add_file(PATCHES, json!(self.diffs).to_string())?;
        self.add_file(
            SBOM,
            format!("{:#}\n", sbom::document(&self.contents, &self.plans, &self.files)),
        )?;
        self.add_file(CONTENTS, format!("{:#}\n", json!(self.contents)))
    }

    fn pack(&self) -> io::Result<()> {
        let file = Output::new(self.staging.scratch(), self.part_bytes);
        let mut tar = tar::Builder::new(BufWriter::with_capacity(1 << 20, file));
        for (name, content) in &self.files {
            tar.append(&header(name, content.len() as u64, None)?, &content[..])?;
        }
        for &digest in self
            .blobs
            .iter()
            .filter(|digest| !self.files.contains_key(&blob_name(**digest)))
        {
            let path = self.staging.path(digest);
            tar.append(
                &header(&blob_name(digest), path.metadata()?.len(), None)?,
                File::open(&path)?,
            )?;
            // The disk need not hold everything twice.
            fs::remove_file(path)?;
        }
        for (name, &digest) in &self.links {
            tar.append(&header(name, 0, Some(digest))?, io::empty())?;
        }
        tar.into_inner()?.into_inner()?.commit(&self.output)
    }
}

fn index(plans: &[Plan]) -> Result<Manifest> {
    let mut named = BTreeMap::new();
    for plan in plans {
        named.insert(plan.image.key().to_string(), &plan.root);
        for (tag, manifest) in &plan.attachments {
            named.insert(format!("{}:{tag}", plan.image.repository()), manifest);
        }
    }
    let entry = |(name, manifest): (String, &Manifest)| Descriptor {
        annotations: [NAME_ANNOTATION, "io.containerd.image.name"]
            .map(|key| (key.to_owned(), name.clone()))
            .into(),
        ..manifest.descriptor()
    };
    Manifest::index(&named.into_iter().map(entry).collect::<Vec<_>>())
}

/// For `docker load` with the classic store, which takes one platform: this machine's, or else the first.
fn docker_entry(plan: &Plan) -> Option<Value> {
    if plan.image.repository() == SNAPSHOT_REPOSITORY {
        return None;
    }
    let native = plan.root.select(&Platform::host()).map(|entry| entry.digest);
    let native = plan
        .manifests
        .iter()
        .find(|manifest| Some(manifest.digest) == native);
    let manifest = native.or(plan.manifests.first())?;
    Some(json!({
        "Config": blob_name(manifest.config.as_ref()?.digest),
        "RepoTags": Vec::from_iter(plan.image.digest().is_none().then(|| plan.image.familiar())),
        "Layers": Vec::from_iter(manifest.layers.iter().map(|layer| blob_name(layer.digest))),
    }))
}
