//! The image that a tag meant when a service was deployed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use crate::marks::IMAGE_PINS;
use crate::{Container, ObjectMeta, image::Reference, is_default};

/// One meaning of a tag. It has an id, a digest, or both.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ImagePin {
    /// The tag, as the container names it. The pin does not hold for another.
    pub image: String,
    /// The image's id in the engine of [`Self::node`].
    #[serde(skip_serializing_if = "is_default")]
    pub id: String,
    /// The digest by which other nodes can pull it; empty for an image from no registry.
    #[serde(skip_serializing_if = "is_default")]
    pub digest: String,
    /// The node on which the tag had this meaning; empty for a tag of the cluster's registry, which holds on all nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub node: String,
    /// When the image was built, since the Unix epoch; 0 if unknown.
    #[serde(skip_serializing_if = "is_default")]
    pub created_millis: i64,
}

impl ImagePin {
    /// The pins in the text of an annotation; none if it is malformed.
    pub fn parse_all(annotation: &str) -> BTreeMap<String, Self> {
        serde_json::from_str(annotation).unwrap_or_default()
    }

    /// The pin that holds for a container of this pod. None holds for a digest, which has one meaning.
    pub fn of(pod: &ObjectMeta, container: &Container) -> Option<Self> {
        let pin = Self::parse_all(pod.annotations.get(IMAGE_PINS)?).remove(&container.name)?;
        (pin.image == container.image && !pin.image.contains('@')).then_some(pin)
    }

    /// True if both stand for the same content. Ids differ between platforms, and between the engine's image stores.
    pub fn is_same_image(&self, other: &Self) -> bool {
        !self.id.is_empty() && self.id == other.id || !self.digest.is_empty() && self.digest == other.digest
    }

    /// The name by which it can be pulled.
    pub fn reference(&self) -> Option<Reference> {
        let tag: Reference = self.image.parse().ok()?;
        Some(tag.at(self.digest.parse().ok()?))
    }

    /// The first digits of its id, as `docker images` shows them; without an id, those of its digest.
    pub fn short_id(&self) -> &str {
        let id = if self.id.is_empty() {
            &self.digest
        } else {
            &self.id
        };
        let digits = id.trim_start_matches("sha256:");
        digits.get(..12).unwrap_or(digits)
    }
}
