//! `bundle.json`: the table of contents.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use skep_image_registry::{Digest, MANIFEST_BYTES_MAX, Plan, Platform, Reference, Result, Source, read_blob};

/// The file with the plain manifests, as a JSON array.
pub const MANIFESTS: &str = "manifests.json";

/// The name of the artifact with the sources of a bundle's Applications; `install.sh` knows it too.
pub const SNAPSHOT_REPOSITORY: &str = "skep.io/snapshots/sources";

/// A bundle states the oldest format that can hold it, so that sites with an older skep can read it.
pub(crate) const VERSION_FIRST: u32 = 1;
/// A delta with a [`Diff`](crate::delta::Diff).
pub(crate) const VERSION_OF_DIFFS: u32 = 2;
/// The newest format that this program reads.
pub(crate) const VERSION: u32 = VERSION_OF_DIFFS;

/// The table of contents. That of a delta also lists the parts that were left out.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Contents {
    pub(crate) version: u32,
    /// The file's name at its creation, without extension.
    pub name: String,
    /// RFC 3339. Never compared with a clock, which may be wrong where the bundle is installed.
    pub created: String,
    /// Of the bundle's skep programs; without any, of the program that created it.
    pub skep_version: String,
    /// The newest cluster format of that program.
    pub skep_format: u32,
    /// Set in a delta.
    pub since: Option<Base>,
    /// Without their signatures, which `index.json` lists.
    pub images: Vec<Image>,
    /// In the order of installation.
    pub charts: Vec<Chart>,
    /// The digests of programs and engine packages before compression, by file name.
    pub tools: BTreeMap<String, Digest>,
}

/// The bundle that a delta builds on.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Base {
    /// As [`Contents::name`].
    pub name: String,
    /// As [`Bundle::id`](crate::Bundle::id).
    pub id: Digest,
}

/// An image in a bundle.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Image {
    /// With a tag or a digest, not both.
    pub name: Reference,
    /// Of its manifest or index.
    pub digest: Digest,
    /// Compressed bytes of all platforms.
    pub size: u64,
    /// The platforms in the bundle; the index may list more.
    pub platforms: BTreeSet<Platform>,
    /// The number of signatures, attestations and indexes of referrers.
    pub attachments: usize,
    /// `engine`, `registry`, or an archive's name.
    pub origin: String,
}

/// A Helm release.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Chart {
    /// Unique in the bundle.
    pub release: String,
    /// `None` for the namespace of the installing command.
    pub namespace: Option<String>,
    /// The chart's name and version, such as `shop-1.0.0`.
    pub chart: String,
    /// The number of values files.
    pub values: usize,
    /// Arguments of Helm's `--set`.
    pub set: Vec<String>,
    /// Only the charts of a source have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<ChartSettings>,
}

/// How a chart that the cluster pulls is installed. Such a release also adopts existing objects that no Helm release has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ChartSettings {
    /// Helm's `--skip-crds`.
    pub skip_crds: bool,
    /// Helm's `--no-hooks`.
    pub disable_hooks: bool,
    /// Fields of a kustomization that is laid over the chart's objects.
    pub kustomize: Option<serde_json::Value>,
    /// For the Applications among its objects.
    pub snapshot: String,
}

impl Chart {
    /// The file with the packaged chart.
    pub fn package_file(&self) -> String {
        format!("charts/{}/chart.tgz", self.release)
    }

    /// The file with the output of `helm template`.
    pub fn rendered_file(&self) -> String {
        format!("charts/{}/rendered.yaml", self.release)
    }

    /// The values files; later ones win.
    pub fn values_files(&self) -> impl Iterator<Item = String> {
        (1..=self.values).map(|number| format!("charts/{}/values-{number}.yaml", self.release))
    }
}

/// The platforms that an image's configs state. Signatures and attestations have none.
pub async fn platforms_of(source: &dyn Source, plan: &Plan) -> Result<BTreeSet<Platform>> {
    let mut platforms = BTreeSet::new();
    for config in plan
        .manifests
        .iter()
        .filter_map(|manifest| manifest.config.as_ref())
    {
        let config = read_blob(source, &plan.image, config, MANIFEST_BYTES_MAX).await?;
        let platform = serde_json::from_slice::<Platform>(&config).ok();
        platforms.extend(platform.filter(|platform| !matches!(platform.os.as_str(), "" | "unknown")));
    }
    Ok(platforms)
}
