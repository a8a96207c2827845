//! Controller revisions: the templates that a stateful set or daemon set has had, numbered.

pub(crate) use skep_admission::well_known::REVISION_HASH;
use skep_api::{
    ControllerRevision, ControllerRevisionData, ControllerRevisionSpec, Kind, ObjectKey, ObjectMeta,
    OwnerReference, Pod, PodTemplateSpec, Resource, StringMap,
    hash::{fnv, word},
};
use skep_state::{Change, DeleteOptions, State};

use crate::{Context, Reconciled, pods::dependents, rollout::is_inherited};

/// Label of a stateful set's revisions: their hash.
const STATEFUL_REVISION_HASH: &str = "controller.kubernetes.io/hash";

/// The revisions of a set.
#[derive(Debug)]
pub(crate) struct Revisions<'a> {
    /// The revision of the current template, which has the highest number.
    pub(crate) update: ControllerRevision,
    /// The others, oldest first.
    old: Vec<&'a ControllerRevision>,
    /// Names that were taken when `update` was created in this pass.
    collisions: i32,
}

impl<'a> Revisions<'a> {
    /// Finds the revision of the set's template, or creates it. If an old one has this template, it is reused under a new
    /// number.
    pub(crate) fn follow<R: Resource>(
        ctx: &Context<'a>,
        set: &'a R,
        template: &PodTemplateSpec,
        result: &mut Reconciled,
    ) -> Self {
        let meta = set.meta();
        let mut old: Vec<&ControllerRevision> = dependents::<ControllerRevision>(ctx.state, &meta.uid)
            .filter(|revision| !revision.metadata.is_deleting())
            .collect();
        old.sort_by_key(|revision| (revision.revision, &revision.metadata.name));
        let same = old
            .iter()
            .rposition(|revision| revision.data.spec.template.is_equivalent(template));
        let before = same.map(|index| old.remove(index));
        let (mut update, collisions) = match before {
            Some(before) => (before.clone(), 0),
            None => {
                let free = free_name(ctx.state, Kind::ControllerRevision, meta, template);
                (new(free.name, R::KIND, meta, template), free.collisions)
            }
        };
        let newest = old.last().map_or(0, |revision| revision.revision);
        update.revision = update.revision.max(newest.saturating_add(1));
        let label = if R::KIND == Kind::DaemonSet {
            REVISION_HASH
        } else {
            STATEFUL_REVISION_HASH
        };
        let hash = hash_of(&update).to_owned();
        update.metadata.labels.insert(label.to_owned(), hash);
        copy_annotations(&meta.annotations, &mut update.metadata.annotations);
        match before {
            None => result.changes.push(Change::create(update.clone())),
            Some(before) if *before != update => result.changes.push(Change::update(update.clone())),
            Some(_) => {}
        }
        Self {
            update,
            old,
            collisions,
        }
    }

    /// The set's `collisionCount` after this pass.
    pub(crate) fn collision_count(&self, before: Option<i32>) -> Option<i32> {
        Some(before.unwrap_or(0).saturating_add(self.collisions)).filter(|count| *count > 0)
    }

    /// The revision of this name.
    pub(crate) fn named(&self, name: &str) -> Option<&ControllerRevision> {
        let mut all = self.old.iter().copied().chain([&self.update]);
        all.find(|revision| revision.metadata.name == name)
    }

    /// Deletes the oldest revisions beyond the limit, except those in use.
    pub(crate) fn trim(
        &self,
        state: &State,
        limit: i32,
        is_used: impl Fn(&ControllerRevision) -> bool,
        result: &mut Reconciled,
    ) {
        let idle: Vec<_> = self.old.iter().filter(|revision| !is_used(revision)).collect();
        let surplus = idle.len().saturating_sub(usize::try_from(limit).unwrap_or(0));
        let objects = idle.into_iter().take(surplus);
        let objects = objects.filter_map(|revision| state.object(Kind::ControllerRevision, &revision.key()));
        result
            .changes
            .extend(objects.map(|object| Change::delete(object, DeleteOptions::default())));
    }
}

/// The hash at the end of a revision's name.
pub(crate) fn hash_of(revision: &ControllerRevision) -> &str {
    let name = &revision.metadata.name;
    name.rsplit_once('-').map_or(name, |(_, hash)| hash)
}

/// The value of the pod's label with its revision; empty if it has none.
pub(crate) fn revision_of(pod: &Pod) -> &str {
    pod.metadata.labels.get(REVISION_HASH).map_or("", String::as_str)
}

/// An unused name for an object that stores a template.
pub(crate) struct FreeName {
    pub(crate) name: String,
    /// The end of the name.
    pub(crate) hash: String,
    /// How many names before it were taken.
    collisions: i32,
}

/// The hash depends on the template alone, unless that name is taken.
pub(crate) fn free_name(
    state: &State,
    kind: Kind,
    owner: &ObjectMeta,
    template: &PodTemplateSpec,
) -> FreeName {
    let template = template.to_json();
    let mut collisions: i32 = 0;
    loop {
        let salt = if collisions == 0 {
            Vec::new()
        } else {
            collisions.to_le_bytes().to_vec()
        };
        let hash = word(fnv(&[&template, &salt]), 10);
        let name = format!("{}-{hash}", owner.name);
        if state
            .object(kind, &ObjectKey::new(&owner.namespace, &name))
            .is_none()
        {
            return FreeName {
                name,
                hash,
                collisions,
            };
        }
        collisions += 1;
    }
}

fn new(name: String, kind: Kind, owner: &ObjectMeta, template: &PodTemplateSpec) -> ControllerRevision {
    let metadata = ObjectMeta {
        name,
        namespace: owner.namespace.clone(),
        labels: template.metadata.labels.clone(),
        owner_references: vec![OwnerReference::controller_of(kind, owner)],
        ..ObjectMeta::default()
    };
    let spec = ControllerRevisionSpec {
        template: template.clone(),
    };
    ControllerRevision {
        metadata,
        data: ControllerRevisionData::from(spec),
        revision: 0,
    }
}

/// Copies the set's annotations, such as `kubernetes.io/change-cause`.
fn copy_annotations(from: &StringMap, to: &mut StringMap) {
    let own = from.iter().filter(|(key, _)| is_inherited(key));
    to.extend(own.map(|(key, value)| (key.clone(), value.clone())));
}
