//! The sources that one backup saves, taken from the state at its start.

use skep_api::{BackupScheduleSpec, Image, Namespace, ObjectKey, Resource};
use skep_state::State;
use skep_volume_backup::{
    Backup, Source,
    inventory::{Coverage, Inventory},
};

pub(super) struct Plan {
    pub groups: Vec<ConsistencyGroup>,
    /// By name.
    pub images: Vec<String>,
    pub left_out: Vec<String>,
    /// The data of the last good backup that is gone, or no longer selected.
    pub dropped: Vec<String>,
    pub errors: Vec<String>,
}

/// Data that is copied in one pause.
pub(super) struct ConsistencyGroup {
    pub sources: Vec<Source>,
    /// The pods that used it when the backup began.
    pub pods: Vec<ObjectKey>,
}

impl Plan {
    pub(super) fn of(state: &State, spec: &BackupScheduleSpec, last_good: Option<&Backup>) -> Self {
        let inventory = Inventory::of(&Vec::from_iter(state.all_objects().map(AsRef::as_ref)));
        let namespaces = Vec::from_iter(
            state
                .list::<Namespace>(None)
                .map(|one| one.metadata.name.as_str()),
        );
        let Coverage {
            sources,
            mut left_out,
            errors,
        } = Coverage::of(&inventory, spec, &namespaces);
        let kept = state.list::<Image>(None).filter(|image| image.spec.is_kept());
        let mut images = Vec::from_iter(kept.map(|image| image.spec.reference.clone()));
        if !spec.images && !images.is_empty() {
            left_out.push(format!(
                "the {} images of the cluster's registry: set spec.images to save them",
                images.len()
            ));
            images.clear();
        }
        // Earlier releases have saved the empty homes of stacks.
        let is_home = |source: &Source| matches!(source, Source::Claim(key) if inventory.claims.get(key).is_some_and(|claim| claim.is_home));
        let before = last_good.into_iter().flat_map(Backup::sources);
        let mut dropped = Vec::from_iter(
            before
                .filter(|source| !sources.contains(source) && !is_home(source))
                .map(Source::to_string),
        );
        if images.is_empty() && last_good.is_some_and(Backup::has_images) {
            dropped.push("the images".to_owned());
        }
        let groups = inventory
            .moments(&sources)
            .into_iter()
            .map(|sources| ConsistencyGroup {
                pods: inventory.users(&sources).into_iter().map(Resource::key).collect(),
                sources,
            });
        Self {
            groups: groups.collect(),
            images,
            left_out,
            dropped,
            errors,
        }
    }
}
