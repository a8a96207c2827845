//! What moves when a stack goes to another node: its volumes, and the paths that tie its services to their nodes.

use std::collections::BTreeSet;

use skep_api::{
    PersistentVolume, PersistentVolumeClaim, StorageClass, StorageDriver, host_paths::is_within,
    marks::SHARED_PATHS, stack::STAYS_WITH,
};

use super::{is_home, is_home_of};
use crate::Item;

/// The data that is not on the node yet.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Relocation {
    /// As pairs of the present node and the path; none is inside another.
    pub paths: Vec<(String, String)>,
    /// The volumes with data, and then the homes. While a home has not moved, its paths count as not copied.
    pub claims: Vec<MovedClaim>,
}

/// A claim on another node.
#[derive(Debug, PartialEq, Eq)]
pub struct MovedClaim {
    /// Its name.
    pub name: String,
    /// True for the empty claim that only marks the node.
    pub is_home: bool,
    /// True for a Docker volume. Its copy is a volume of skep, and the original stays.
    pub is_dockers: bool,
}

/// A volume that a move cannot copy.
#[derive(Debug, thiserror::Error)]
#[error(
    "volume {0} is external or has driver options, so skep cannot create it on another node, and nothing was changed: \
     make it a plain volume or a path first"
)]
pub struct Unmovable(String);

impl Relocation {
    /// `objects` has the stack's workloads, claims and classes, and the PersistentVolumes.
    ///
    /// # Errors
    /// If a volume on another node cannot be copied.
    pub fn to(node: &str, objects: &[Item]) -> Result<Self, Unmovable> {
        let mut relocation = Self::default();
        let mut paths = BTreeSet::new();
        for item in objects {
            let Some(claim) = item.get::<PersistentVolumeClaim>() else {
                continue;
            };
            // An interrupted move has given the claim's volume up.
            let volume_name = claim
                .abandoned()
                .filter(|_| claim.is_moving())
                .unwrap_or(&claim.spec.volume_name);
            let mut volumes = objects.iter().filter_map(Item::get::<PersistentVolume>);
            let from = volumes
                .find(|volume| volume.metadata.name == volume_name)
                .and_then(PersistentVolume::home);
            let Some(from) = from.filter(|from| *from != node) else {
                continue;
            };
            let mut classes = objects.iter().filter_map(Item::get::<StorageClass>);
            let class = classes.find(|class| class.metadata.name == claim.spec.class());
            let is_dockers = class.is_some_and(|class| class.driver() == Some(StorageDriver::Docker));
            let has_options =
                class.is_some_and(|class| class.parameters.keys().any(|key| key.starts_with("opt.")));
            if claim.spec.class().is_empty() || is_dockers && has_options {
                return Err(Unmovable(item.id.name.clone()));
            }
            let tied = objects.iter().filter(|workload| is_home_of(item, [*workload]));
            paths.extend(tied.flat_map(own_paths).map(|path| (from.to_owned(), path)));
            relocation.claims.push(MovedClaim {
                name: item.id.name.clone(),
                is_home: is_home(item, objects),
                is_dockers,
            });
        }
        relocation.claims.sort_by_key(|claim| claim.is_home);
        for (from, path) in paths {
            if !relocation.covers(&from, &path) {
                relocation.paths.push((from, path));
            }
        }
        Ok(relocation)
    }

    /// True if the path is at or below one that moves.
    pub fn covers(&self, node: &str, path: &str) -> bool {
        self.paths
            .iter()
            .any(|(from, root)| from == node && is_within(path, root))
    }
}

/// Without those of the system, and those that all nodes share.
fn own_paths(workload: &Item) -> Vec<String> {
    let Some(template) = workload
        .template()
        .filter(|template| template.metadata.annotations.contains_key(STAYS_WITH))
    else {
        return Vec::new();
    };
    let stated = template
        .metadata
        .annotations
        .get(SHARED_PATHS)
        .map(String::as_str);
    let stated = [stated, workload.annotation(SHARED_PATHS)].into_iter().flatten();
    let shared = Vec::from_iter(
        stated
            .flat_map(|list| list.split(','))
            .map(str::trim)
            .filter(|root| !root.is_empty()),
    );
    let paths = template.spec.data_paths().map(|mounted| mounted.path);
    paths
        .filter(|path| !shared.iter().any(|root| is_within(path, root)))
        .collect()
}
