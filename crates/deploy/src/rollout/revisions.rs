//! The revisions of a workload: a deployment stores them as replica sets, others as controller revisions.

use skep_api::{ControllerRevision, Kind, ObjectMeta, PodTemplateSpec, ReplicaSet, Resource};
use skep_client::{Context, live};

use super::Workload;

/// Annotation of workloads and their revisions: the cause of the change.
pub const CHANGE_CAUSE: &str = "kubernetes.io/change-cause";
/// Annotation of deployments and replica sets: the revision's number.
const REVISION: &str = "deployment.kubernetes.io/revision";
/// Label with which the deployment controller distinguishes revisions; not part of the template.
const TEMPLATE_HASH: &str = "pod-template-hash";

/// A revision of a workload.
#[derive(Clone, Debug, PartialEq)]
pub struct Revision {
    /// Number, from 1.
    pub number: i64,
    /// The recorded cause of the change, if any.
    pub change_cause: Option<String>,
    /// The object that stores it.
    pub name: String,
    /// The pod template.
    pub template: PodTemplateSpec,
}

impl Revision {
    /// The revision stored in a replica set; `None` if the controller has not numbered it yet.
    fn of_replica_set(replica_set: ReplicaSet) -> Option<Self> {
        let annotations = &replica_set.metadata.annotations;
        let number = annotations.get(REVISION)?.parse().ok()?;
        let change_cause = annotations.get(CHANGE_CAUSE).cloned();
        let mut template = replica_set.spec.template;
        template.metadata.labels.remove(TEMPLATE_HASH);
        Some(Self {
            number,
            change_cause,
            name: replica_set.metadata.name,
            template,
        })
    }

    fn of_controller_revision(revision: ControllerRevision) -> Self {
        Self {
            number: revision.revision,
            change_cause: revision.metadata.annotations.get(CHANGE_CAUSE).cloned(),
            name: revision.metadata.name,
            template: revision.data.spec.template,
        }
    }
}

/// The kind of object that stores the revisions of a workload.
pub fn stored_as(kind: Kind) -> Kind {
    match kind {
        Kind::Deployment => Kind::ReplicaSet,
        _ => Kind::ControllerRevision,
    }
}

/// The workload's revisions, oldest first.
///
/// # Errors
/// If the server cannot be reached.
pub async fn list(ctx: &Context, workload: &Workload) -> anyhow::Result<Vec<Revision>> {
    let meta = workload.meta();
    let selector = workload.selector.to_string();
    if stored_as(workload.kind()) == Kind::ReplicaSet {
        let sets = live::list_as::<ReplicaSet>(ctx, &meta.namespace, &selector).await?;
        return Ok(of_sets(meta, sets));
    }
    let revisions = live::list_as::<ControllerRevision>(ctx, &meta.namespace, &selector).await?;
    let owned = owned(meta, revisions);
    Ok(sorted(owned.map(Revision::of_controller_revision)))
}

fn of_sets(deployment: &ObjectMeta, sets: Vec<ReplicaSet>) -> Vec<Revision> {
    sorted(owned(deployment, sets).filter_map(Revision::of_replica_set))
}

fn owned<K: Resource>(owner: &ObjectMeta, objects: Vec<K>) -> impl Iterator<Item = K> {
    let is_owned = move |object: &K| {
        let controller = object.meta().controller();
        controller.is_some_and(|controller| controller.uid == owner.uid)
    };
    objects.into_iter().filter(is_owned)
}

fn sorted(revisions: impl Iterator<Item = Revision>) -> Vec<Revision> {
    let mut revisions: Vec<_> = revisions.collect();
    revisions.sort_by_key(|revision| revision.number);
    revisions
}

/// The workload's current revision; 0 before the first.
pub fn current(workload: &ObjectMeta, revisions: &[Revision]) -> i64 {
    let number = workload.annotations.get(REVISION);
    let number = number.and_then(|number| number.parse().ok());
    number.unwrap_or_else(|| revisions.last().map_or(0, |newest| newest.number))
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{deployment, replica_set};

    use super::*;

    #[test]
    fn revisions_are_the_numbered_replica_sets_of_the_deployment() {
        let web = deployment("web", 1).build();
        let other = deployment("other", 1).build();
        let set = |name: &str, number: &str| {
            let set = replica_set(name, 0)
                .owned_by(&web)
                .template_label(TEMPLATE_HASH, name);
            set.annotation(REVISION, number)
                .annotation(CHANGE_CAUSE, name)
                .build()
        };
        let unnumbered = replica_set("new", 0).owned_by(&web).build();
        let foreign = replica_set("x", 0)
            .owned_by(&other)
            .annotation(REVISION, "1")
            .build();
        let revisions = of_sets(
            &web.metadata,
            vec![set("c", "10"), unnumbered, set("a", "2"), foreign],
        );
        let numbers: Vec<_> = revisions.iter().map(|revision| revision.number).collect();
        assert_eq!(numbers, [2, 10]);
        assert_eq!(revisions[0].change_cause.as_deref(), Some("a"));
        assert!(
            revisions
                .iter()
                .all(|revision| !revision.template.metadata.labels.contains_key(TEMPLATE_HASH))
        );
    }
}
