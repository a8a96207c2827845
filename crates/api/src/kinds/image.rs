//! The catalog of the cluster's registry.

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, is_default};

/// A name in the cluster's registry. `skep image push` and pulls create these objects; the content is on the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Image {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ImageSpec,
}

/// The content that an image's name stands for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ImageSpec {
    /// Registry, repository, and tag or digest, such as `registry.internal/shop/web:1.4`.
    pub reference: String,
    /// Digest of the manifest or index.
    pub digest: String,
    /// Digests of all its manifests that the cluster has: an index may list further platforms.
    #[serde(skip_serializing_if = "is_default")]
    pub manifests: Vec<String>,
    /// Bytes of its manifests and blobs.
    pub size: i64,
    /// Where it came from, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub origin: String,
    /// For a cached image, the node that pulled it. Other nodes do not trust such a name until it is pinned.
    #[serde(skip_serializing_if = "is_default")]
    pub pulled_by: String,
    /// Keeps the image on several nodes, for all namespaces, and exempts it from pruning.
    #[serde(skip_serializing_if = "is_default")]
    pub pinned: bool,
}

impl ImageSpec {
    /// True if the cluster keeps the image, and backs it up: it was pushed or pinned, not just cached by a pull.
    pub fn is_kept(&self) -> bool {
        self.pinned || self.pulled_by.is_empty()
    }
}
