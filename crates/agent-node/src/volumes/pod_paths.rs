//! Paths of volumes: `pods/{uid}/volumes/{name}`, `pods/{uid}/service-account`, `pods/{uid}/sub-paths/{container}/{index}` and
//! `pods/{uid}/termination/{container}/{attempt}`.

use std::{
    fs, io,
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Component, Path, PathBuf},
};

use skep_api::{Pod, Volume};

use super::VolumeError;

/// Mode of the directory of all pods.
const MODE: u32 = 0o700;

#[derive(Clone, Debug)]
pub(super) struct PodPaths {
    pods: PathBuf,
}

impl PodPaths {
    pub(super) fn new(data_dir: &Path) -> Self {
        Self {
            pods: data_dir.join("pods"),
        }
    }

    /// Creates the directory of all pods, accessible only to root: the files of volumes are readable by every user, but only
    /// containers should read them.
    pub(super) fn prepare(&self) -> Result<(), VolumeError> {
        let failed = |error: io::Error| VolumeError::io("create", &self.pods, &error);
        let mut builder = fs::DirBuilder::new();
        builder
            .recursive(true)
            .mode(MODE)
            .create(&self.pods)
            .map_err(failed)?;
        let mode = fs::metadata(&self.pods).map_err(failed)?.permissions().mode();
        if mode & 0o777 != MODE {
            fs::set_permissions(&self.pods, fs::Permissions::from_mode(MODE)).map_err(failed)?;
        }
        Ok(())
    }

    pub(super) fn pod(&self, uid: &str) -> Result<PathBuf, VolumeError> {
        Ok(self.pods.join(name(uid)?))
    }

    pub(super) fn volume(&self, pod: &Pod, volume: &Volume) -> Result<PathBuf, VolumeError> {
        Ok(self
            .pod(&pod.metadata.uid)?
            .join("volumes")
            .join(name(&volume.name)?))
    }

    pub(super) fn service_account(&self, pod: &Pod) -> Result<PathBuf, VolumeError> {
        Ok(self.pod(&pod.metadata.uid)?.join("service-account"))
    }

    pub(super) fn logs(&self, uid: &str) -> Result<PathBuf, VolumeError> {
        Ok(self.pod(uid)?.join("logs"))
    }

    pub(super) fn sub_path(&self, uid: &str, container: &str, index: usize) -> Result<PathBuf, VolumeError> {
        Ok(self
            .pod(uid)?
            .join("sub-paths")
            .join(name(container)?)
            .join(index.to_string()))
    }

    pub(super) fn termination(
        &self,
        uid: &str,
        container: &str,
        attempt: u32,
    ) -> Result<PathBuf, VolumeError> {
        Ok(self
            .pod(uid)?
            .join("termination")
            .join(name(container)?)
            .join(attempt.to_string()))
    }

    pub(super) fn known(&self) -> Result<Vec<String>, VolumeError> {
        let failed = |error: &io::Error| VolumeError::io("list", &self.pods, error);
        let entries = match fs::read_dir(&self.pods) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(failed(&error)),
        };
        let mut uids = Vec::new();
        for entry in entries {
            uids.extend(
                entry
                    .map_err(|error| failed(&error))?
                    .file_name()
                    .into_string()
                    .ok(),
            );
        }
        uids.sort_unstable();
        Ok(uids)
    }
}

/// Checks that a name is a single path component, so that nothing outside the pod's directory is ever touched.
pub(super) fn name(text: &str) -> Result<&str, VolumeError> {
    let mut components = Path::new(text).components();
    match (components.next(), components.next()) {
        (Some(Component::Normal(only)), None) if only == text => Ok(text),
        _ => Err(VolumeError::Name(text.to_owned())),
    }
}
