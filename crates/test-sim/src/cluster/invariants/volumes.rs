//! Volumes of running containers are neither removed nor replaced.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

/// The mounted directories of all containers.
#[derive(Clone, Default)]
pub(in crate::cluster) struct Volumes(Arc<Mutex<Shared>>);

#[derive(Default)]
struct Shared {
    /// By container id: the directories that a container mounts when it starts.
    made: BTreeMap<String, Vec<PathBuf>>,
    running: BTreeMap<String, Vec<Volume>>,
}

#[derive(Debug, PartialEq, Eq)]
struct Volume {
    path: PathBuf,
    inode: u64,
}

impl Volume {
    /// `None` for anything but a directory: files may be replaced, and a container keeps the one it has.
    fn at(path: &Path) -> Option<Self> {
        let found = fs::metadata(path).ok().filter(fs::Metadata::is_dir)?;
        Some(Self {
            path: path.to_owned(),
            inode: found.ino(),
        })
    }
}

impl Volumes {
    /// Records a new container and its mounts.
    pub(in crate::cluster) fn made(&self, id: &str, sources: Vec<PathBuf>) {
        self.0.lock().unwrap().made.insert(id.to_owned(), sources);
    }

    /// Records that a container has started.
    ///
    /// # Panics
    /// If one of its mounts does not exist.
    pub(in crate::cluster) fn starts(&self, id: &str) {
        let mut shared = self.0.lock().unwrap();
        let sources = shared.made.get(id).cloned().unwrap_or_default();
        if let Some(missing) = sources.iter().find(|path| !path.exists()) {
            panic!("container {id} starts without {}", missing.display());
        }
        let volumes = sources.iter().filter_map(|path| Volume::at(path)).collect();
        shared.running.insert(id.to_owned(), volumes);
    }

    /// Records that a container has stopped.
    ///
    /// # Panics
    /// If one of its volumes was removed while it was running.
    pub(in crate::cluster) fn ended(&self, id: &str) {
        self.check_mounts();
        self.0.lock().unwrap().running.remove(id);
    }

    /// # Panics
    /// If a running container has lost a volume.
    pub(in crate::cluster) fn check_mounts(&self) {
        for (id, volumes) in &self.0.lock().unwrap().running {
            for volume in volumes {
                let is_there = Volume::at(&volume.path).as_ref() == Some(volume);
                assert!(
                    is_there,
                    "container {id} runs, and {} was removed",
                    volume.path.display()
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_sys::file::{self, Durability};
    use tempfile::TempDir;

    use super::*;

    /// A running container with the volume `data` and a file.
    fn running() -> (Volumes, TempDir, PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        let file = directory.path().join("hosts");
        fs::create_dir(&data).unwrap();
        fs::write(&file, "").unwrap();
        let volumes = Volumes::default();
        volumes.made("c1", vec![data.clone(), file]);
        volumes.starts("c1");
        (volumes, directory, data)
    }

    #[test]
    fn an_unmounted_volume_may_be_deleted() {
        let (volumes, directory, data) = running();
        fs::remove_file(directory.path().join("hosts")).unwrap();
        volumes.check_mounts();
        volumes.ended("c1");
        fs::remove_dir(data).unwrap();
        volumes.check_mounts();
    }

    #[test]
    #[should_panic(expected = "c1 runs, and")]
    fn a_volume_that_goes_too_early_is_noticed() {
        let (volumes, _directory, data) = running();
        fs::remove_dir(data).unwrap();
        volumes.ended("c1");
    }

    #[test]
    #[should_panic(expected = "c1 runs, and")]
    fn an_empty_volume_in_place_of_the_old_one_is_noticed() {
        let (volumes, directory, data) = running();
        file::rename(&data, directory.path().join("aside"), Durability::Cached).unwrap();
        fs::create_dir(data).unwrap();
        volumes.check_mounts();
    }

    #[test]
    #[should_panic(expected = "starts without")]
    fn a_container_without_its_volume_is_noticed() {
        let (volumes, _directory, data) = running();
        volumes.ended("c1");
        fs::remove_dir(data).unwrap();
        volumes.starts("c1");
    }
}
