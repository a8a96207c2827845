//! Collects the parts of a bundle.

mod images;
mod pack;
mod patches;
mod staging;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io,
    path::{Path, PathBuf},
};

use skep_image_registry::{Descriptor, Digest, Error, Plan, Result};

pub use self::images::Layers;
use self::staging::Staging;
use crate::{
    Base, Bundle, Chart, Contents, Release, Tool, ToolFile,
    contents::VERSION_FIRST,
    delta::Diff,
    hashing::hash_file,
    layout::{FILE_BYTES_MAX, Sums},
};

/// Writes a bundle. The file appears, complete, with [`Builder::finish`].
pub struct Builder {
    output: PathBuf,
    part_bytes: Option<u64>,
    staging: Staging,
    contents: Contents,
    base: Option<Bundle>,
    base_plans: Vec<Plan>,
    plans: Vec<Plan>,
    /// Members in memory, by name.
    files: BTreeMap<String, Vec<u8>>,
    /// Members in the staging directory.
    blobs: BTreeSet<Digest>,
    /// Members that are hard links to blobs.
    links: Sums,
    /// By the digest of the layer that each replaces.
    diffs: BTreeMap<Digest, Diff>,
    /// By the digest of the uncompressed layer.
    compressed: BTreeMap<Digest, Descriptor>,
}

impl Builder {
    /// An empty bundle; with a `base`, a delta, which leaves out the layers and programs that the base has.
    pub async fn new(output: &Path, created: String, release: Release, base: Option<Bundle>) -> Result<Self> {
        let contents = Contents {
            version: VERSION_FIRST,
            name: output
                .file_stem()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned(),
            created,
            skep_version: release.version,
            skep_format: release.format,
            since: base.as_ref().map(|base| Base {
                name: base.contents().name.clone(),
                id: base.id(),
            }),
            ..Contents::default()
        };
        let base_plans = match &base {
            Some(base) => base.plans().await?,
            None => Vec::new(),
        };
        Ok(Self {
            output: output.to_owned(),
            part_bytes: None,
            staging: Staging::open(output)?,
            contents,
            base,
            base_plans,
            plans: Vec::new(),
            files: BTreeMap::new(),
            blobs: BTreeSet::new(),
            links: Sums::new(),
            diffs: BTreeMap::new(),
            compressed: BTreeMap::new(),
        })
    }

    /// Has a bundle that is larger than this written in parts.
    pub fn split(&mut self, part_bytes: u64) {
        self.part_bytes = Some(part_bytes);
    }

    /// Adds a file of at most 64 MiB.
    pub fn add_file(&mut self, name: &str, content: impl Into<Vec<u8>>) -> Result<()> {
        let content = content.into();
        if content.len() as u64 > FILE_BYTES_MAX {
            return Err(Error::Invalid(format!(
                "the bundle's {name} would be larger than 64 MiB"
            )));
        }
        self.files.insert(name.to_owned(), content);
        Ok(())
    }

    /// Lists a release, whose files the caller adds.
    pub fn add_chart(&mut self, chart: Chart) {
        self.contents.charts.push(chart);
    }

    /// Adds files that are only useful together: a delta has all of them or none.
    pub async fn add_tools(&mut self, files: &[ToolFile]) -> Result<()> {
        for file in files {
            if self
                .contents
                .tools
                .insert(file.name.clone(), hash_file(&file.path)?)
                .is_some()
            {
                return Err(Error::Invalid(format!(
                    "two files would be the bundle's {}: give one for each architecture",
                    file.name
                )));
            }
        }
        let is_in = |base: &Bundle, name| base.contents().tools.get(name) == self.contents.tools.get(name);
        if self
            .base
            .as_ref()
            .is_some_and(|base| files.iter().all(|file| is_in(base, &file.name)))
        {
            return Ok(());
        }
        for file in files {
            let mut input = File::open(&file.path).map_err(Error::disk(&file.path))?;
            let blob = match file.tool {
                Tool::Engine => {
                    self.staging
                        .write(move |output| io::copy(&mut input, output))
                        .await?
                        .0
                }
                Tool::Skep | Tool::Helm | Tool::Kustomize | Tool::Sops | Tool::Crun => {
                    self.staging.compress(input).await?
                }
            };
            self.blobs.insert(blob.digest);
            self.links.insert(file.name.clone(), blob.digest);
        }
        Ok(())
    }
}
