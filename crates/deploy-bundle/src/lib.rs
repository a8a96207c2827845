//! Bundles: manifests, charts, images and programs in one signed file.
//!
//! A bundle is a plain tar of an OCI layout whose blobs are compressed. The signature covers `SHA256SUMS`, which lists every
//! other member. So opening a [`Bundle`] reads little, and each member is verified as it is used. A [`Builder`] writes one.

mod builder;
mod bundle;
mod contents;
mod delta;
mod gzip;
mod hashing;
mod key;
mod layout;
mod package;
mod parts;
mod preview;
mod release;
mod sbom;
mod tool;

pub use builder::{Builder, Layers};
pub use bundle::{ARCHITECTURE_ANNOTATION, Bundle, Trust};
pub use contents::{
    Base, Chart, ChartSettings, Contents, Image, MANIFESTS, SNAPSHOT_REPOSITORY, platforms_of,
};
pub use delta::Overlay;
pub use key::SigningKey;
pub use package::ChartPackage;
pub use parts::{PART_BYTES_FAT32, exists};
pub use preview::{Preview, Rendered};
pub use release::Release;
pub use sbom::SBOM;
pub use tool::{Tool, ToolFile};

use skep_image_registry::{Error, Result};

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    let joined = tokio::task::spawn_blocking(work).await;
    joined.map_err(|error| Error::Disk(error.to_string()))?
}
