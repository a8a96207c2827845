//! Image manifests and indexes, with the exact bytes that their digests cover.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{Digest, Error, Platform, Result, digest_of, media_type};

/// The size that the distribution specification asks registries to accept.
pub const MANIFEST_BYTES_MAX: usize = 4 << 20;

/// Keeps sums of sizes from overflowing.
pub(crate) const BLOB_BYTES_MAX: u64 = 256 << 30;
const DESCRIPTORS_MAX: usize = 10_000;

/// Points to a blob or a manifest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "the fields of the OCI image specification")]
pub struct Descriptor {
    #[serde(default)]
    pub media_type: String,
    pub digest: Digest,
    pub size: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub platform: Option<Platform>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub artifact_type: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// An image manifest (`config` and `layers`) or an index (`manifests`). Every field is derived from `bytes`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields of the OCI image specification")]
pub struct Manifest {
    pub bytes: Bytes,
    pub digest: Digest,
    pub media_type: &'static str,
    pub artifact_type: Option<String>,
    pub config: Option<Descriptor>,
    pub layers: Vec<Descriptor>,
    pub manifests: Vec<Descriptor>,
    pub subject: Option<Descriptor>,
    pub annotations: BTreeMap<String, String>,
}

/// Go writes empty lists and maps as `null`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    schema_version: u32,
    media_type: Option<String>,
    artifact_type: Option<String>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
    manifests: Option<Vec<Descriptor>>,
    subject: Option<Descriptor>,
    annotations: Option<BTreeMap<String, String>>,
}

impl Descriptor {
    /// A descriptor without optional fields.
    pub fn new(media_type: &str, digest: Digest, size: u64) -> Self {
        Self {
            media_type: media_type.to_owned(),
            digest,
            size,
            ..Self::default()
        }
    }

    /// Hashes the content.
    pub fn of(media_type: &str, content: &[u8]) -> Self {
        Self::new(media_type, digest_of(content), content.len() as u64)
    }
}

impl Manifest {
    /// Parses and hashes a manifest or an index, OCI or Docker schema 2.
    pub fn parse(bytes: impl Into<Bytes>) -> Result<Self> {
        let bytes: Bytes = bytes.into();
        if bytes.len() > MANIFEST_BYTES_MAX {
            return Err(invalid("larger than 4 MiB"));
        }
        let document: Document = serde_json::from_slice(&bytes).map_err(invalid)?;
        let manifest = Self {
            digest: digest_of(&bytes),
            bytes,
            media_type: document.checked_type()?,
            artifact_type: document.artifact_type,
            config: document.config,
            layers: document.layers.unwrap_or_default(),
            manifests: document.manifests.unwrap_or_default(),
            subject: document.subject,
            annotations: document.annotations.unwrap_or_default(),
        };
        if manifest.layers.len() + manifest.manifests.len() > DESCRIPTORS_MAX {
            return Err(invalid(format!("more than {DESCRIPTORS_MAX} entries")));
        }
        if manifest
            .blobs()
            .chain(&manifest.manifests)
            .any(|blob| blob.size > BLOB_BYTES_MAX)
        {
            return Err(invalid("a blob is larger than 256 GiB"));
        }
        Ok(manifest)
    }

    /// Serializes a document, for artifacts and annotations.
    pub fn from_json(document: &Value) -> Result<Self> {
        Self::parse(document.to_string())
    }

    /// An OCI image manifest.
    pub fn image(config: &Descriptor, layers: &[Descriptor]) -> Result<Self> {
        Self::from_json(
            &json!({"schemaVersion": 2, "mediaType": media_type::MANIFEST, "config": config, "layers": layers}),
        )
    }

    /// An OCI index.
    pub fn index(manifests: &[Descriptor]) -> Result<Self> {
        Self::from_json(&json!({"schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": manifests}))
    }

    /// True for a list of manifests.
    pub fn is_index(&self) -> bool {
        self.config.is_none()
    }

    /// The config and the layers.
    pub fn blobs(&self) -> impl Iterator<Item = &Descriptor> {
        self.config.iter().chain(&self.layers)
    }

    /// Points to this manifest.
    pub fn descriptor(&self) -> Descriptor {
        Descriptor {
            artifact_type: self.artifact_type.clone(),
            ..Descriptor::new(self.media_type, self.digest, self.bytes.len() as u64)
        }
    }

    /// The entry of an index for a platform: the lowest matching variant, or else an entry without a platform.
    pub fn select(&self, wanted: &Platform) -> Option<&Descriptor> {
        let fits = |entry: &&Descriptor| {
            entry
                .platform
                .as_ref()
                .is_none_or(|offered| wanted.accepts(offered))
        };
        self.manifests
            .iter()
            .filter(fits)
            .min_by_key(|&entry| (entry.platform.is_none(), &entry.platform))
    }
}

impl Document {
    /// Refuses documents that one program would read as an index and another as a manifest.
    fn checked_type(&self) -> Result<&'static str> {
        if self.schema_version != 2 {
            return Err(invalid(
                "schemaVersion must be 2: push the image again with a current tool",
            ));
        }
        let types = match (&self.config, &self.layers, &self.manifests) {
            (Some(_), _, None) => [media_type::MANIFEST, media_type::DOCKER_MANIFEST],
            (None, None, _) => [media_type::INDEX, media_type::DOCKER_INDEX],
            _ => return Err(invalid("it must have either config and layers, or manifests")),
        };
        let stated = self.media_type.as_deref().unwrap_or(types[0]);
        let known = types.into_iter().find(|known| *known == stated);
        known.ok_or_else(|| invalid(format!("mediaType must be {}", types.join(" or "))))
    }
}

fn invalid(reason: impl std::fmt::Display) -> Error {
    Error::Invalid(format!("invalid image manifest: {reason}"))
}
