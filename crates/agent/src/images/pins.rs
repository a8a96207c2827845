//! Remembers which image of the engine this node has run for each pin of a stack: one small file for each.

use std::{
    fs,
    path::{Path, PathBuf},
};

use skep_agent_runtime::blocking::blocking;
use skep_api::stack::ImagePin;
use skep_image_registry::digest_of;
use skep_sys::file::{Durability, Mode, replace};

/// The record for one pin in one namespace.
pub(crate) struct PinRecord(PathBuf);

impl PinRecord {
    pub(crate) fn new(data_dir: &Path, namespace: &str, pin: &ImagePin) -> Self {
        let key = [namespace, &pin.image, &pin.id, &pin.digest].join("\n");
        Self(
            data_dir
                .join("pinned-images")
                .join(digest_of(key.as_bytes()).hex()),
        )
    }

    /// The image's id; `None` if the node has not run the pin.
    pub(crate) async fn read(&self) -> Option<String> {
        let path = self.0.clone();
        blocking(move || fs::read_to_string(path)).await.ok()
    }

    /// A full disk keeps no container from starting.
    pub(crate) async fn write(self, id: String) {
        let written = blocking(move || {
            self.0.parent().map(fs::create_dir_all).transpose()?;
            replace(&self.0, id.into_bytes(), Mode::Umask, Durability::Synced)
        });
        if let Err(error) = written.await {
            tracing::warn!(%error, "cannot record the image of a pin");
        }
    }
}
