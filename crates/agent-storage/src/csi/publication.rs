//! The on-disk record of a CSI volume that is staged or published for a pod.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skep_api::CsiVolumeSource;
use skep_volume_csi::CallError;

use crate::StorageError;

/// Everything needed to undo a pod's use of a volume, when the objects are gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Publication {
    pub(super) driver: String,
    pub(super) handle: String,
    /// `None` if the driver does not stage the volume.
    pub(super) staging: Option<PathBuf>,
    pub(crate) target: PathBuf,
    pub(crate) is_block: bool,
    pub(super) needs_attachment: bool,
    pub(super) progress: Progress,
}

impl Publication {
    pub(super) fn unique_name(&self) -> String {
        let source = CsiVolumeSource {
            driver: self.driver.clone(),
            volume_handle: self.handle.clone(),
            ..CsiVolumeSource::default()
        };
        source.unique_name()
    }

    pub(super) fn failed(&self, source: CallError) -> StorageError {
        StorageError::Driver {
            driver: self.driver.clone(),
            error: source,
        }
    }
}

/// The last call that may have had an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Progress {
    None,
    Staged,
    Published,
}
