//! Pod volumes, stored below `{data_dir}/pods/{uid}`.
//!
//! All functions block on disk I/O; async callers use `tokio::task::spawn_blocking`.

mod atomic;
mod empty_dir;
mod env_file;
mod error;
pub mod host_path;
mod kubelet_view;
pub mod log_links;
mod mount_points;
mod nested;
pub mod ownership;
mod payload;
mod pod_paths;
pub mod selinux;
pub mod service_account;
mod sub_path;
mod suspended;
mod tear_down;
mod termination;
pub mod tmpfs;
pub mod walk;

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use skep_agent_runtime::Mount;
use skep_api::{Container, FileKeySelector, MountPropagation, Pod, Volume, VolumeMount};
use skep_observe_evidence::place::{Moment, Places};
use skep_sys::file::{Durability, rename};

use crate::spec::{Facts, Sources, absolute};
pub use error::VolumeError;
pub use kubelet_view::Shown;
use ownership::Owner;
use pod_paths::PodPaths;
use walk::Usage;

/// The assumed size of volumes that cannot be measured.
pub const HIDDEN_BYTES: u64 = 1 << 60;

/// The volumes of all pods on the node.
#[derive(Clone, Debug)]
pub struct Volumes {
    pod_paths: PodPaths,
    places: Places,
}

impl Volumes {
    /// Volumes below `data_dir`, which is created when the first pod needs it.
    pub fn new(data_dir: &Path) -> Self {
        Self {
            pod_paths: PodPaths::new(data_dir),
            places: Places::of_agent(data_dir),
        }
    }

    /// Creates and fills all volumes of a pod; idempotent, and updates existing ones. Returns their paths.
    pub fn set_up(
        &self,
        pod: &Pod,
        sources: &dyn Sources,
        facts: &Facts,
    ) -> Result<BTreeMap<String, PathBuf>, VolumeError> {
        self.pod_paths.prepare()?;
        self.fill_service_account(pod, sources, facts)?;
        let mut paths = BTreeMap::new();
        for volume in &pod.spec.volumes {
            match self.set_up_one(pod, volume, sources, facts) {
                Err(_) if is_spare(pod, volume) => {}
                path => drop(paths.insert(volume.name.clone(), path?)),
            }
        }
        Ok(paths)
    }

    /// Updates the files from config maps, secrets, tokens and the pod's own fields, each volume atomically. Running containers see
    /// the new files, except those mounted by subPath. True if something has changed.
    pub fn refresh(&self, pod: &Pod, sources: &dyn Sources, facts: &Facts) -> Result<bool, VolumeError> {
        let mut results = vec![self.fill_service_account(pod, sources, facts)];
        for volume in &pod.spec.volumes {
            let path = self.pod_paths.volume(pod, volume)?;
            if volume.is_generated() && path.exists() {
                // A missing config map must not let the token in a later volume expire.
                let result = fill(&path, pod, volume, sources, facts);
                results.extend((result.is_ok() || !is_spare(pod, volume)).then_some(result));
            }
        }
        results
            .into_iter()
            .try_fold(false, |any, changed| Ok(any | changed?))
    }

    /// The mounts for a run of a container: its volume mounts, and the file for its termination message. The volumes have
    /// to be set up. The `tmpfs` mounts of a Compose service are emptied.
    pub fn mounts(&self, pod: &Pod, container: &Container, attempt: u32) -> Result<Vec<Mount>, VolumeError> {
        let moment = if attempt > 0 {
            Moment::Restart
        } else {
            Moment::Start
        };
        for path in host_path::with_data(pod, container) {
            self.places.enter(Path::new(&path), moment, crate::clock::now())?;
        }
        let mut mounts = Vec::new();
        if attempt > 0 {
            for volume in empty_dir::of_one_run(pod, container) {
                empty_dir::renew(
                    &self.pod_paths.volume(pod, volume)?,
                    volume,
                    Owner::of(pod, &Facts::default()),
                )?;
            }
        }
        for (index, wanted) in container.volume_mounts.iter().enumerate() {
            mounts.push(self.mount(pod, container, index, wanted)?);
        }
        mounts.extend(service_account::mount(
            self.pod_paths.service_account(pod)?,
            pod,
            container,
        ));
        if termination::can_be_mounted(&absolute(&container.termination_message_path), &mounts) {
            mounts.push(Mount {
                source: termination::prepare(&self.pod_paths, &pod.metadata.uid, &container.name, attempt)?,
                target: absolute(&container.termination_message_path),
                read_only: false,
                propagation: "rprivate",
            });
        }
        let generated = pod.spec.volumes.iter().filter(|volume| volume.is_generated());
        let mut generated = generated
            .map(|volume| self.pod_paths.volume(pod, volume))
            .collect::<Result<Vec<_>, _>>()?;
        generated.push(self.pod_paths.service_account(pod)?);
        nested::make_mount_points(&mounts, &Vec::from_iter(generated.iter().map(PathBuf::as_path)))?;
        Ok(mounts)
    }

    /// See [`Sources::file_variable`].
    pub fn file_variable(&self, pod: &Pod, selector: &FileKeySelector) -> Result<Option<String>, String> {
        let mut volumes = pod.spec.volumes.iter();
        let volume = volumes.find(|volume| volume.name == selector.volume_name && volume.empty_dir.is_some());
        let root = volume.and_then(|volume| self.pod_paths.volume(pod, volume).ok());
        env_file::variable(
            &root.ok_or("is in no emptyDir of the pod")?,
            &selector.path,
            &selector.key,
        )
    }

    /// The termination message of a run: the last 4096 bytes as text, empty if there is none.
    pub fn termination_message(&self, pod_uid: &str, container: &str, attempt: u32) -> String {
        termination::read(&self.pod_paths, pod_uid, container, attempt)
    }

    /// The reason to evict a pod whose emptyDir volumes exceed their limits, in Kubernetes' words; `None` if they do not.
    pub fn exceeded(&self, pod: &Pod) -> Result<Option<String>, VolumeError> {
        for volume in &pod.spec.volumes {
            let path = self.pod_paths.volume(pod, volume)?;
            if let Some(message) = empty_dir::exceeded(&path, volume)? {
                return Ok(Some(message));
            }
        }
        Ok(None)
    }

    /// The size of the pod's emptyDir volumes on disk, which are deleted with it. A volume that is nested too deep to be
    /// measured counts as larger than any disk.
    pub fn usage(&self, pod: &Pod) -> Result<u64, VolumeError> {
        let mut bytes = 0;
        for volume in pod
            .spec
            .volumes
            .iter()
            .filter(|volume| empty_dir::is_on_disk(volume))
        {
            let path = self.pod_paths.volume(pod, volume)?;
            let usage = walk::usage(&path).map_err(|error| VolumeError::io("measure", &path, &error))?;
            bytes += match usage {
                Usage::Bytes(bytes) => bytes,
                Usage::Hidden => return Ok(HIDDEN_BYTES),
            };
        }
        Ok(bytes)
    }

    /// As [`Self::usage`], in inodes.
    pub fn inodes(&self, pod: &Pod) -> Result<u64, VolumeError> {
        let mut inodes = 0;
        for volume in pod
            .spec
            .volumes
            .iter()
            .filter(|volume| empty_dir::is_on_disk(volume))
        {
            let path = self.pod_paths.volume(pod, volume)?;
            match walk::inodes(&path).map_err(|error| VolumeError::io("measure", &path, &error))? {
                Some(count) => inodes += count,
                None => return Ok(HIDDEN_BYTES),
            }
        }
        Ok(inodes)
    }

    /// Deletes all volumes of a pod, but not the content of host paths and persistent volumes. Idempotent.
    pub fn tear_down(&self, pod_uid: &str) -> Result<(), VolumeError> {
        log_links::unlink_all(&self.pod_paths.logs(pod_uid)?)?;
        let pod = self.pod_paths.pod(pod_uid)?;
        let _hidden = kubelet_view::hide(&pod, None)?;
        tear_down::tear_down(&pod)
    }

    /// Records durably that a shutdown of the node stops this run of a container.
    pub fn mark_suspended(&self, pod_uid: &str, container: &str, id: &str) -> Result<(), VolumeError> {
        self.pod_paths.prepare()?;
        suspended::mark(&self.pod_paths.pod(pod_uid)?, container, id)
    }

    /// True if a shutdown of the node has stopped this run of a container.
    pub fn was_suspended(&self, pod_uid: &str, container: &str, id: &str) -> bool {
        self.pod_paths
            .pod(pod_uid)
            .is_ok_and(|pod| suspended::is_marked(&pod, container, id))
    }

    /// Unmounts one volume of a pod whose containers have ended, and all subPaths.
    pub fn unmount(&self, pod_uid: &str, name: &str) -> Result<(), VolumeError> {
        let pod = self.pod_paths.pod(pod_uid)?;
        if !pod.exists() {
            return Ok(());
        }
        let _hidden = kubelet_view::hide(&pod, Some(name))?;
        let is_wanted = |point: &PathBuf| {
            let mut directories = point.ancestors();
            directories.any(|directory| {
                directory.ends_with(Path::new(pod_uid).join("sub-paths"))
                    || directory.ends_with(Path::new(pod_uid).join("volumes").join(name))
            })
        };
        tmpfs::unmount_points(&Vec::from_iter(
            tmpfs::mounts_below(&pod)?.into_iter().filter(is_wanted),
        ))
    }

    /// Links the log of a run below `root`, until it is unlinked or the pod is torn down.
    pub fn link_log(&self, root: &Path, pod: &Pod, log: &log_links::Log) -> Result<(), VolumeError> {
        self.pod_paths.prepare()?;
        log_links::link(&self.pod_paths.logs(&pod.metadata.uid)?, root, pod, log)
    }

    /// Removes the links to the log of the run with this id.
    pub fn unlink_log(&self, pod_uid: &str, id: &str) -> Result<(), VolumeError> {
        log_links::unlink(&self.pod_paths.logs(pod_uid)?, id)
    }

    /// An empty directory for the files of an image volume; `None` if the volume has them already.
    pub fn begin_image(&self, pod: &Pod, volume: &Volume) -> Result<Option<PathBuf>, VolumeError> {
        self.pod_paths.prepare()?;
        let path = self.pod_paths.volume(pod, volume)?;
        if path.exists() {
            return Ok(None);
        }
        let draft = path.with_added_extension("new");
        tear_down::tear_down(&draft)?;
        make_dir(&draft).map(|()| Some(draft))
    }

    /// Makes the filled directory of [`Self::begin_image`] the volume. Synced: nothing fills it again after a power cut.
    pub fn commit_image(draft: &Path) -> Result<(), VolumeError> {
        let commit = || {
            fs::set_permissions(draft, fs::Permissions::from_mode(0o755))?;
            nix::unistd::syncfs(fs::File::open(draft)?)?;
            rename(draft, draft.with_extension(""), Durability::Cached)
        };
        commit().map_err(|error| VolumeError::io("complete", draft, &error))
    }

    /// Creates the directory at which a persistent volume of the pod is mounted.
    pub fn mount_point(&self, pod: &Pod, volume: &Volume) -> Result<PathBuf, VolumeError> {
        self.pod_paths.prepare()?;
        let path = self.pod_paths.volume(pod, volume)?;
        make_dir(&path).map(|()| path)
    }

    /// Creates the pod's directory.
    pub fn make_pod(&self, pod_uid: &str) -> Result<(), VolumeError> {
        self.pod_paths.prepare()?;
        make_dir(&self.pod_paths.pod(pod_uid)?)
    }

    /// The directory for the pod's `hosts`, `hostname` and `resolv.conf`; it may not exist.
    pub fn name_files(&self, pod_uid: &str) -> Result<PathBuf, VolumeError> {
        Ok(self.pod_paths.pod(pod_uid)?.join("etc"))
    }

    /// The directory for a pod's device files, and the responses of its device plug-ins.
    pub fn device_files(&self, pod_uid: &str) -> Result<PathBuf, VolumeError> {
        Ok(self.pod_paths.pod(pod_uid)?.join("devices"))
    }

    /// Uids of the pods that have files here.
    pub fn known(&self) -> Result<Vec<String>, VolumeError> {
        self.pod_paths.known()
    }

    fn fill_service_account(
        &self,
        pod: &Pod,
        sources: &dyn Sources,
        facts: &Facts,
    ) -> Result<bool, VolumeError> {
        if !service_account::is_added(pod) {
            return Ok(false);
        }
        service_account::fill(&self.pod_paths.service_account(pod)?, pod, sources, facts)
    }

    fn set_up_one(
        &self,
        pod: &Pod,
        volume: &Volume,
        sources: &dyn Sources,
        facts: &Facts,
    ) -> Result<PathBuf, VolumeError> {
        if let Some(host_path) = &volume.host_path {
            if !host_path::only_grants(pod, &volume.name) {
                // First: the path must not be created below a disk that is late.
                self.places
                    .check(Path::new(&absolute(&host_path.path)), Moment::Start)?;
                host_path::check(host_path)?;
            }
            return Ok(absolute(&host_path.path).into());
        }
        let path = self.pod_paths.volume(pod, volume)?;
        if volume.needs_driver() || volume.image.is_some() {
            return Ok(path);
        }
        if let Some(empty_dir) = &volume.empty_dir {
            empty_dir::set_up(&path, empty_dir, Owner::of(pod, facts))?;
            return Ok(path);
        }
        make_dir(&path)?;
        if payload::is_secret(volume) && !service_account::is_standard(volume) {
            tmpfs::mount(
                &path,
                &tmpfs::Options {
                    mode: 0o755,
                    size_bytes: None,
                },
            )?;
        }
        fill(&path, pod, volume, sources, facts)?;
        Ok(path)
    }

    fn mount(
        &self,
        pod: &Pod,
        container: &Container,
        index: usize,
        wanted: &VolumeMount,
    ) -> Result<Mount, VolumeError> {
        let volume = pod.spec.volumes.iter().find(|volume| volume.name == wanted.name);
        let volume = volume.ok_or_else(|| VolumeError::NoVolume(wanted.name.clone()))?;
        let root = match &volume.host_path {
            Some(host_path) => absolute(&host_path.path).into(),
            None => self.pod_paths.volume(pod, volume)?,
        };
        let is_read_only = volume.is_generated() || volume.image.is_some();
        let source = if wanted.sub_path.is_empty() {
            root
        } else {
            let target = self
                .pod_paths
                .sub_path(&pod.metadata.uid, &container.name, index)?;
            sub_path::bind(&root, wanted, !is_read_only, &target)?
        };
        Ok(Mount {
            source,
            target: absolute(&wanted.mount_path),
            read_only: wanted.read_only || is_read_only,
            propagation: match wanted.mount_propagation.unwrap_or_default() {
                MountPropagation::None => "rprivate",
                MountPropagation::HostToContainer => "rslave",
                MountPropagation::Bidirectional => "rshared",
            },
        })
    }
}

/// The kubelet skips a volume that no container mounts, and charts have such ones for Secrets that do not exist.
fn is_spare(pod: &Pod, volume: &Volume) -> bool {
    let mut mounts = pod
        .spec
        .containers_with_ephemeral()
        .flat_map(|container| &container.volume_mounts);
    (volume.is_generated() || volume.host_path.is_some()) && mounts.all(|mount| mount.name != volume.name)
}

fn fill(
    path: &Path,
    pod: &Pod,
    volume: &Volume,
    sources: &dyn Sources,
    facts: &Facts,
) -> Result<bool, VolumeError> {
    if service_account::is_standard(volume) {
        return service_account::fill(path, pod, sources, facts);
    }
    let files = payload::files(path, pod, volume, sources, facts)?;
    atomic::write(path, &files, Owner::of(pod, facts))
}

fn make_dir(path: &Path) -> Result<(), VolumeError> {
    fs::create_dir_all(path).map_err(|error| VolumeError::io("create", path, &error))
}

#[cfg(test)]
mod tests;
