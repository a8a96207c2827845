//! Changes of the workload itself: the rollback of its template, and the annotations that go with a rollout.

use skep_api::{
    Kind, Object, ObjectKey, PodTemplateSpec,
    rollout::{CONFIG_VERSIONS, REQUEST, ROLLED_BACK, RolloutStatus, SETTINGS},
};
use skep_state::{Change, State};

use crate::{deployment::POD_TEMPLATE_HASH, pods::controlled_by};

const CHANGE_CAUSE: &str = "kubernetes.io/change-cause";

/// True for an annotation of a workload that its revisions get a copy of.
pub(crate) fn is_inherited(key: &str) -> bool {
    !key.ends_with("/last-applied-configuration")
        && !SETTINGS.contains(&key)
        && ![REQUEST, ROLLED_BACK, CONFIG_VERSIONS].contains(&key)
}

/// The workload's replica set or controller revision of this name.
pub(super) fn revision<'a>(state: &'a State, workload: &Object, name: &str) -> Option<&'a Object> {
    let kind = match workload {
        Object::Deployment(_) => Kind::ReplicaSet,
        _ => Kind::ControllerRevision,
    };
    let revision: &Object = state.object(kind, &ObjectKey::new(&workload.meta().namespace, name))?;
    (controlled_by(revision.meta(), &workload.meta().uid) && !revision.meta().is_deleting())
        .then_some(revision)
}

/// Puts the template of the stable revision back, unless the workload is changed meanwhile.
pub(super) fn roll_back(state: &State, workload: &Object, stable: &str, why: &str) -> Option<Change> {
    let stable = revision(state, workload, stable)?;
    let mut workload = workload.clone();
    let template = template_mut(&mut workload)?;
    if let Object::ControllerRevision(revision) = stable {
        template.clone_from(&revision.data.spec.template);
    } else {
        template.clone_from(stable.pod_template()?.0);
        template.metadata.labels.remove(POD_TEMPLATE_HASH);
    }
    let annotations = &mut workload.meta_mut().annotations;
    annotations.retain(|key, _| key != REQUEST && key != CHANGE_CAUSE);
    let cause = stable.meta().annotations.get(CHANGE_CAUSE);
    annotations.extend(cause.map(|cause| (CHANGE_CAUSE.to_owned(), cause.clone())));
    annotations.insert(ROLLED_BACK.to_owned(), why.to_owned());
    Some(Change::update(workload))
}

/// Removes a request, which has had its effect on this stored status, and the note of a rollback before this rollout.
pub(super) fn tidy(workload: &Object, status: &RolloutStatus) -> Option<Change> {
    let is_stale =
        |key: &String| key == REQUEST || key == ROLLED_BACK && status.revision != status.stable_revision;
    workload.meta().annotations.keys().any(is_stale).then(|| {
        let mut workload = workload.clone();
        workload.meta_mut().annotations.retain(|key, _| !is_stale(key));
        Change::update(workload)
    })
}

pub(super) fn template_mut(workload: &mut Object) -> Option<&mut PodTemplateSpec> {
    match workload {
        Object::Deployment(deployment) => Some(&mut deployment.spec.template),
        Object::StatefulSet(set) => Some(&mut set.spec.template),
        Object::DaemonSet(set) => Some(&mut set.spec.template),
        _ => None,
    }
}
