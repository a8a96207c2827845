//! The sources that one backup saves, taken from the state at its start.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{BackupScheduleSpec, Image, Namespace, ObjectKey, Resource, host_paths::is_within, names};
use skep_state::State;
use skep_volume_backup::{
    Backup, Source,
    inventory::{Coverage, Inventory},
};

use super::templates::Refusal;

/// Where `skep upgrade` pushes skep's own programs.
const PROGRAMS: &str = "skep.io/programs/skep:";

pub(super) struct Plan {
    pub groups: Vec<ConsistencyGroup>,
    /// By name.
    pub images: Vec<String>,
    pub left_out: Vec<String>,
    pub saved_apart: Vec<String>,
    /// The data of the last good backup that is gone, or no longer selected.
    pub dropped: Vec<String>,
    pub errors: Vec<String>,
    /// The namespaces that the errors concern.
    pub failed: BTreeSet<String>,
}

/// The last backup that is complete for each namespace.
pub(super) struct LastGood<'a> {
    /// The last one that is complete for all.
    complete: Option<&'a Backup>,
    /// The partial ones since then, the newest first.
    later: Vec<&'a Backup>,
}

/// Data that is copied in one pause.
pub(super) struct ConsistencyGroup {
    pub sources: Vec<Source>,
    /// The pods that used it when the backup began.
    pub pods: Vec<ObjectKey>,
}

impl<'a> LastGood<'a> {
    /// `series` has the backups of this schedule and cluster, oldest first.
    pub(super) fn new(complete: Option<&'a Backup>, series: &[&'a Backup]) -> Self {
        let later = series.iter().rev().take_while(|backup| !backup.is_complete);
        Self {
            complete,
            later: later.copied().collect(),
        }
    }

    pub(super) fn of(&self, namespace: &str) -> Option<&'a Backup> {
        let mut later = self.later.iter().copied();
        later
            .find(|backup| backup.is_complete_for(namespace))
            .or(self.complete)
    }

    /// The data that each namespace has in its last good backup.
    fn sources(&self) -> BTreeSet<&'a Source> {
        let all = self
            .later
            .iter()
            .copied()
            .chain(self.complete)
            .flat_map(Backup::sources);
        all.filter(|source| {
            self.of(source.namespace())
                .is_some_and(|backup| backup.has(source))
        })
        .collect()
    }
}

impl Plan {
    pub(super) fn of(
        state: &State,
        spec: &BackupScheduleSpec,
        last_good: &LastGood<'_>,
        refused: &BTreeMap<String, Refusal>,
    ) -> Self {
        let objects = Vec::from_iter(state.all_objects().map(AsRef::as_ref));
        let inventory =
            Inventory::distrusting(&objects, |workload| refused.contains_key(&workload.meta().uid));
        let namespaces = Vec::from_iter(
            state
                .list::<Namespace>(None)
                .map(|one| one.metadata.name.as_str()),
        );
        let Coverage {
            sources,
            mut left_out,
            mut errors,
            mut failed,
        } = Coverage::of(&inventory, spec, &namespaces);
        for refusal in refused
            .values()
            .filter(|one| names::is_selected(&spec.namespaces, &one.namespace))
        {
            if refusal.is_final {
                left_out.push(refusal.message.clone());
            } else {
                errors.push(refusal.message.clone());
                failed.insert(refusal.namespace.clone());
            }
        }
        let before = last_good.sources();
        // An entry of `hostPaths` that no pod mounts is an error of the namespaces that had data there, or whose path it may misspell.
        let is_unmounted = |root: &&String| !inventory.paths.keys().any(|own| is_within(&own.path, root));
        for root in spec.host_paths.iter().filter(is_unmounted) {
            let lost = before.iter().filter(|source| match source {
                Source::Path(own) => {
                    is_within(&own.path, root)
                        || inventory.paths.contains_key(own) && !sources.contains(source)
                }
                Source::Claim(_) => false,
            });
            failed.extend(lost.map(|source| source.namespace().to_owned()));
        }
        let kept = state.list::<Image>(None).filter(|image| image.spec.is_kept());
        let mut images = Vec::from_iter(kept.map(|image| image.spec.reference.clone()));
        if !spec.images {
            left_out.extend(unsaved_images(&images));
            images.clear();
        }
        // Earlier releases have saved the empty homes of stacks.
        let is_home = |source: &Source| matches!(source, Source::Claim(key) if inventory.claims.get(key).is_some_and(|claim| claim.is_home));
        let mut dropped = Vec::from_iter(
            before
                .into_iter()
                .filter(|source| !sources.contains(source) && !is_home(source))
                .map(Source::to_string),
        );
        if images.is_empty() && last_good.complete.is_some_and(Backup::has_images) {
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
            saved_apart: inventory.saved_apart(&sources),
            images,
            left_out,
            dropped,
            errors,
            failed,
        }
    }
}

/// The warning about images that are not saved. skep's own programs are nobody's data: each bundle has them.
fn unsaved_images(names: &[String]) -> Option<String> {
    let images = match names.iter().filter(|name| !name.starts_with(PROGRAMS)).count() {
        0 => return None,
        1 => "the image of the cluster's registry: `images: true` in the schedule saves it".to_owned(),
        count => {
            format!("the {count} images of the cluster's registry: `images: true` in the schedule saves them")
        }
    };
    Some(images)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_programs_of_an_upgrade_are_not_missed() {
        let names = [
            "skep.io/programs/skep:1.1.0-0123456789ab",
            "shop/web:1",
            "shop/db:1",
        ]
        .map(str::to_owned);
        assert_eq!(unsaved_images(&names[..1]), None);
        assert!(unsaved_images(&names[..2]).unwrap().starts_with("the image "));
        assert!(unsaved_images(&names).unwrap().starts_with("the 2 images "));
    }
}
