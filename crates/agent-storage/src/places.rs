//! [`PlaceWatch`]: evidence that the paths in use still lead to the disks that have their data.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use skep_observe_evidence::{Ledger, Part, Witness, disk::Need, place::Places};
use tokio::task::{JoinHandle, spawn_blocking};

use super::Storage;

/// The faults, by their paths.
type Faults = BTreeMap<PathBuf, Witness>;

/// At most one check runs at a time, so a disk that hangs holds one thread. Its own watch reports that disk.
#[derive(Default)]
pub(super) struct PlaceWatch(Option<JoinHandle<Faults>>);

impl PlaceWatch {
    /// Begins a check, unless the last one still runs.
    pub(super) fn round(&mut self, storage: &Storage, used: Vec<(PathBuf, Need)>) {
        let faults = match &mut self.0 {
            Some(check) if !check.is_finished() => return,
            Some(check) => futures::FutureExt::now_or_never(check)
                .and_then(Result::ok)
                .unwrap_or_default(),
            None => Faults::new(),
        };
        let written = used.into_iter().filter(|(_, need)| *need != Need::Read);
        let mut paths = Vec::from_iter(written.map(|(path, _)| path));
        paths.sort();
        paths.dedup();
        let (places, ledger) = (
            Places::of_agent(&storage.data_dir),
            storage.csi.health.evidence.clone(),
        );
        let is_idle = paths.is_empty();
        self.0 = (!is_idle).then(|| spawn_blocking(move || check(&places, &ledger, paths, faults)));
    }
}

fn check(places: &Places, ledger: &Ledger, paths: Vec<PathBuf>, mut before: Faults) -> Faults {
    let fault = |path: PathBuf| {
        let mismatch = places.watch(&path).err()?.mismatch;
        let enter = || ledger.witness(Part::Place, path.to_string_lossy(), Duration::MAX);
        let witness = before.remove(&path).unwrap_or_else(enter);
        witness.fails(mismatch);
        Some((path, witness))
    };
    paths.into_iter().filter_map(fault).collect()
}
