//! Which persistent volumes get the SELinux label of containers.

use skep_api::{AccessMode, Pod, Volume};

use super::{Storage, backend::Backend};

/// True for a claim whose files are for pods alone: in a volume that skep has made on this node, or on a CSI driver's disk.
/// A directory of the machine or of a file server has other users, who depend on its labels.
pub fn may_relabel(storage: &Storage, pod: &Pod, source: &Volume) -> bool {
    let claim = pod.claim_of(source).and_then(|key| storage.objects.claim(&key));
    let Some(volume) = claim.and_then(|claim| storage.objects.volume(&claim.spec.volume_name)) else {
        return false;
    };
    match Backend::of(&storage.data_dir, &volume) {
        Ok(Backend::Directory(directory)) => directory.is_local(),
        Ok(Backend::Csi { .. }) => {
            let mut modes = volume.spec.access_modes.iter();
            modes.all(|mode| matches!(mode, AccessMode::ReadWriteOnce | AccessMode::ReadWriteOncePod))
        }
        _ => false,
    }
}
