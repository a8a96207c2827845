//! Errors of volumes.

use std::{io, path::Path};

use skep_observe_evidence::place::Misplaced;

use crate::spec::FieldError;

/// Why a volume cannot be set up. All are worth a retry, as missing objects may be created later.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VolumeError {
    /// The config map does not exist.
    #[error("configmap {0:?} not found")]
    NoConfigMap(String),
    /// The secret does not exist.
    #[error("secret {0:?} not found")]
    NoSecret(String),
    /// The config map has no such key.
    #[error("configmap references non-existent config key: {0}")]
    NoConfigMapKey(String),
    /// The secret has no such key.
    #[error("references non-existent secret key: {0}")]
    NoSecretKey(String),
    /// A value is not valid base64.
    #[error("the value of key {0} is not base64")]
    NotBase64(String),
    /// A file's path would escape its volume.
    #[error("path {0:?} must be relative and stay within its volume")]
    Path(String),
    /// The generated files exceed this many MiB.
    #[error("the volume's files exceed {0} MiB: project fewer items, or use a persistent volume")]
    TooLarge(usize),
    /// The pod has no such field.
    #[error(transparent)]
    Field(#[from] FieldError),
    /// The pod has no such volume.
    #[error("the pod has no volume {0:?}")]
    NoVolume(String),
    /// The host path has the wrong type.
    #[error("hostPath type check failed: {path} is not a {wanted}")]
    HostPath {
        /// The path.
        path: String,
        /// The expected type, such as `directory`.
        wanted: &'static str,
    },
    /// The path does not lead to the disk with its data.
    #[error(transparent)]
    Misplaced(#[from] Misplaced),
    /// The `subPath` of a mount does not exist.
    #[error("subPath {sub_path:?} is not in volume {volume:?}")]
    NoSubPath {
        /// The `subPath`.
        sub_path: String,
        /// The volume's name.
        volume: String,
    },
    /// A name is not valid as a directory's.
    #[error("{0:?} cannot be the name of a directory")]
    Name(String),
    /// Something is still mounted below a directory to be removed.
    #[error("{0} is still mounted; nothing was removed")]
    StillMounted(String),
    /// An I/O error.
    #[error("cannot {action} {path}: {error}")]
    Io {
        /// The attempted operation.
        action: &'static str,
        /// Path of the file or directory.
        path: String,
        /// The system's message.
        error: String,
    },
}

impl VolumeError {
    /// An I/O error.
    pub fn io(action: &'static str, path: &Path, error: &io::Error) -> Self {
        Self::Io {
            action,
            path: path.display().to_string(),
            error: error.to_string(),
        }
    }

    /// A failed system call.
    pub(super) fn errno(action: &'static str, path: &Path, error: nix::errno::Errno) -> Self {
        Self::io(action, path, &io::Error::from(error))
    }
}
