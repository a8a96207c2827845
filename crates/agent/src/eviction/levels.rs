//! Measures available memory, disk space and process ids.

use std::{collections::BTreeMap, os::unix::fs::MetadataExt, path::Path};

use skep_agent_node::{
    config::Signal,
    gauges::{self, Disk},
};

/// The available amount of a resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Level {
    pub(super) available: u64,
    /// The total amount; 0 if unknown.
    pub(super) capacity: u64,
    /// The signal of `nodefs` that measures the same, if the engine is on that disk.
    pub(super) same_as: Option<Signal>,
}

pub(super) type Levels = BTreeMap<Signal, Level>;

/// Measures now. `nodefs` is the disk with the agent's volumes, `imagefs` that of the engine; `None` until the engine has
/// reported its path.
pub(super) fn measure(nodefs: &Path, imagefs: Option<&Path>) -> Levels {
    let memory = gauges::memory();
    let pids = gauges::pids();
    let mut levels = Levels::from([
        (
            Signal::MemoryAvailable,
            Level {
                available: memory.available_bytes,
                capacity: memory.total_bytes,
                same_as: None,
            },
        ),
        (
            Signal::PidAvailable,
            Level {
                available: pids.max.saturating_sub(pids.used),
                capacity: pids.max,
                same_as: None,
            },
        ),
    ]);
    let disks = [
        (Some(nodefs), Signal::NodefsAvailable, Signal::NodefsInodesFree),
        (imagefs, Signal::ImagefsAvailable, Signal::ImagefsInodesFree),
    ];
    for (path, bytes, inodes) in disks {
        if let Some(disk) = path.and_then(gauges::disk) {
            let [of_bytes, of_inodes] = levels_of(&disk);
            levels.insert(bytes, of_bytes);
            levels.insert(inodes, of_inodes);
        }
    }
    if is_one_disk(nodefs, imagefs) {
        let twins = [
            (Signal::ImagefsAvailable, Signal::NodefsAvailable),
            (Signal::ImagefsInodesFree, Signal::NodefsInodesFree),
        ];
        for (signal, twin) in twins {
            levels
                .entry(signal)
                .and_modify(|level| level.same_as = Some(twin));
        }
    }
    levels
}

/// True also while the engine's disk is unknown.
pub(super) fn is_one_disk(nodefs: &Path, imagefs: Option<&Path>) -> bool {
    let device = |path: &Path| {
        path.ancestors()
            .find_map(|path| Some(path.metadata().ok()?.dev()))
    };
    imagefs.is_none_or(|imagefs| device(imagefs) == device(nodefs))
}

fn levels_of(disk: &Disk) -> [Level; 2] {
    let bytes = Level {
        available: disk.available_bytes,
        capacity: disk.total_bytes,
        same_as: None,
    };
    let inodes = Level {
        available: disk.inodes_free,
        capacity: disk.inodes,
        same_as: None,
    };
    [bytes, inodes]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_machine_has_something_of_everything() {
        let levels = measure(Path::new("/"), Some(Path::new("/no/such/directory")));
        for signal in [
            Signal::MemoryAvailable,
            Signal::NodefsAvailable,
            Signal::ImagefsAvailable,
            Signal::PidAvailable,
        ] {
            let level = levels[&signal];
            assert!(
                level.available > 0 && level.available <= level.capacity,
                "{signal}"
            );
        }
        assert_eq!(
            levels[&Signal::ImagefsAvailable].same_as,
            Some(Signal::NodefsAvailable)
        );
        assert!(!measure(Path::new("/"), None).contains_key(&Signal::ImagefsAvailable));
    }
}
