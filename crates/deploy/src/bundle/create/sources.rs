//! [`Sources`]: the repositories and charts that the Applications of a bundle pull.

use std::path::PathBuf;

use serde_json::Value;
use skep_image_registry::Reference;
use tempfile::TempDir;

use crate::bundle::Inventory;

/// A snapshot that is ready to be packed.
#[derive(Debug)]
pub struct Sources {
    /// With its digest.
    pub snapshot: Reference,
    /// The OCI layout that has it.
    pub layout: PathBuf,
    /// The objects of all applications. They may be decrypted, and only serve to find images.
    pub objects: Vec<Value>,
    /// For the plan at a site.
    pub inventory: Inventory,
    /// For rehearsals.
    pub preview: skep_deploy_bundle::Preview,
    /// True if an application needs sops.
    pub decrypts: bool,
    /// Holds the layout.
    pub scratch: TempDir,
}
