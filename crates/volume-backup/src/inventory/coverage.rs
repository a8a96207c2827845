//! Accounts for all data of an [`Inventory`] under a schedule: each piece is saved, named as left out, or an error.

use std::{collections::BTreeSet, slice};

use skep_api::{
    BackupScheduleSpec, ClaimPhase, PersistentVolume, StorageDriver, host_paths::is_within, names,
    well_known::FROM_BACKUP,
};

use super::{Claim, Inventory, PathUse};
use crate::{NodePath, Source};

/// The plan of a backup.
#[derive(Debug, Default)]
pub struct Coverage {
    /// The data to save.
    pub sources: BTreeSet<Source>,
    /// The data that the schedule does not ask for, each with the reason.
    pub left_out: Vec<String>,
    /// The data that it asks for in vain. A backup without that must not displace those that have it.
    pub errors: Vec<String>,
    /// The namespaces of that data, as names or as the schedule's patterns.
    pub failed: BTreeSet<String>,
}

enum Decision {
    Save,
    LeaveOut(&'static str),
    Fail(&'static str),
    /// There is no data.
    Skip,
}

const UNSELECTED: Decision = Decision::LeaveOut("spec.namespaces or spec.claimSelector does not select it");
const UNFINISHED: Decision = Decision::Fail("its move or restore has not ended: repeat that command");

impl Coverage {
    /// `namespaces` are the names of all that exist.
    pub fn of(inventory: &Inventory<'_>, spec: &BackupScheduleSpec, namespaces: &[&str]) -> Self {
        let mut coverage = Self::default();
        let claims = inventory
            .claims
            .iter()
            .map(|(key, claim)| (Source::Claim(key.clone()), of_claim(claim, spec)));
        let paths = inventory
            .paths
            .iter()
            .map(|(path, used)| (Source::Path(path.clone()), of_path(inventory, path, used, spec)));
        for (source, decision) in claims.chain(paths) {
            match decision {
                Decision::Save => drop(coverage.sources.insert(source)),
                Decision::LeaveOut(why) => coverage.left_out.push(format!("{source}: {why}")),
                Decision::Fail(why) => {
                    coverage.errors.push(format!("{source}: {why}"));
                    coverage.failed.insert(source.namespace().to_owned());
                }
                Decision::Skip => {}
            }
        }
        coverage.check_spelling(inventory, spec, namespaces);
        coverage
    }

    fn check_spelling(&mut self, inventory: &Inventory<'_>, spec: &BackupScheduleSpec, namespaces: &[&str]) {
        for pattern in &spec.namespaces {
            if !namespaces
                .iter()
                .any(|name| names::is_selected(slice::from_ref(pattern), name))
            {
                self.errors.push(format!(
                    "spec.namespaces: there is no namespace {pattern}: correct or remove it"
                ));
                // Any namespace that is not selected may be the one that was meant.
                let others = namespaces
                    .iter()
                    .filter(|name| !names::is_selected(&spec.namespaces, name));
                self.failed
                    .extend(others.map(ToString::to_string).chain([pattern.clone()]));
            }
        }
        for root in &spec.host_paths {
            if !inventory.paths.keys().any(|own| is_within(&own.path, root)) {
                self.errors.push(format!(
                    "spec.hostPaths: no pod mounts a path at or below {root:?}: start its pod, or correct or remove the entry"
                ));
            }
        }
        for path in &spec.exclude_paths {
            let is_mounted = inventory.paths.keys().any(|own| is_within(&own.path, path));
            let around = self
                .sources
                .iter()
                .find(|source| matches!(source, Source::Path(own) if is_within(path, &own.path)));
            if let Some(around) = around.filter(|_| !is_mounted) {
                self.errors.push(format!("spec.excludePaths: {path:?} is a part of {around}, which is saved whole: name that, or remove the entry"));
            }
        }
    }
}

/// True for a Docker volume that a plug-in or a `mount` provides, such as an NFS export: the node has no directory with its files.
pub fn is_of_docker_driver(volume: &PersistentVolume) -> bool {
    let Some((StorageDriver::Docker, source)) = volume.driver() else {
        return false;
    };
    let is_bind = source
        .attribute("opt.o")
        .split(',')
        .any(|option| option.ends_with("bind"));
    !["", "local"].contains(&source.attribute("driver"))
        || !source.attribute("opt.device").is_empty() && !is_bind
}

fn of_claim(claim: &Claim<'_>, spec: &BackupScheduleSpec) -> Decision {
    let decision = match claim.volume.filter(|volume| volume.is_usable()) {
        _ if claim.is_home => return Decision::Skip,
        Some(volume) if is_of_docker_driver(volume) => {
            Decision::LeaveOut("its Docker driver mounts it only in containers: save it at its source")
        }
        Some(_) => Decision::Save,
        None if awaits_data(claim) => UNFINISHED,
        None if claim.object.status.phase == ClaimPhase::Lost => {
            Decision::Fail("its volume is gone: restore the claim, or delete it")
        }
        None => return Decision::Skip,
    };
    if spec.covers(claim.object) {
        decision
    } else {
        UNSELECTED
    }
}

fn of_path(inventory: &Inventory<'_>, own: &NodePath, used: &PathUse, spec: &BackupScheduleSpec) -> Decision {
    let is_in = |roots: &[String]| roots.iter().any(|root| is_within(&own.path, root));
    let homes = || used.homes.iter().filter_map(|key| inventory.claims.get(key));
    let is_requested = is_in(&spec.host_paths);
    if !is_requested && !used.is_own && used.homes.is_empty() {
        Decision::Skip
    } else if is_in(&spec.exclude_paths) {
        Decision::LeaveOut("it is in spec.excludePaths")
    } else if !names::is_selected(&spec.namespaces, &own.namespace)
        || !is_requested && homes().any(|home| !spec.covers(home.object))
    {
        UNSELECTED
    } else if !is_requested && used.homes.is_empty() {
        Decision::LeaveOut("name it in spec.hostPaths to save it")
    } else if !is_requested && !used.is_own {
        Decision::LeaveOut("the stack only reads it; name it in spec.hostPaths to save it")
    } else if spec.has_directory() && is_within(&spec.repository, &own.path) {
        Decision::Fail("it contains the repository: move that, or name the path in spec.excludePaths")
    } else if homes().any(awaits_data) {
        UNFINISHED
    } else {
        Decision::Save
    }
}

fn awaits_data(claim: &Claim<'_>) -> bool {
    claim.object.metadata.annotations.contains_key(FROM_BACKUP)
        && !claim.volume.is_some_and(PersistentVolume::is_usable)
}
