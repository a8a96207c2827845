//! [`Replicated`]: the owners of identical pods, ReplicaSets and ReplicationControllers, as one type.

use std::{borrow::Cow, ops::Deref};

use skep_admission::owners::controller_of;
use skep_api::{Kind, Object, Pod, ReplicaSet, ReplicaSetSpec, ReplicaSetStatus, ReplicationController};
use skep_state::State;

/// A ReplicaSet, or a ReplicationController, which differs from one only in the form of its selector.
///
/// Dereferences to a ReplicaSet for reading. Writes, references and events go to [`Self::object`].
#[derive(Clone, Debug)]
pub struct Replicated<'a> {
    /// As it is stored.
    pub object: &'a Object,
    set: Cow<'a, ReplicaSet>,
}

impl<'a> Replicated<'a> {
    /// The kinds that it stands for.
    pub const KINDS: [Kind; 2] = [Kind::ReplicaSet, Kind::ReplicationController];

    /// `None` for other kinds.
    pub fn of(object: &'a Object) -> Option<Self> {
        let set = match object {
            Object::ReplicaSet(set) => Cow::Borrowed(&**set),
            Object::ReplicationController(controller) => Cow::Owned(as_set(controller)),
            _ => return None,
        };
        Some(Self { object, set })
    }

    /// The pod's controller, if it is of these kinds.
    pub fn owning(state: &'a State, pod: &Pod) -> Option<Self> {
        Self::of(controller_of(state, &pod.metadata)?)
    }

    /// The sets of all namespaces.
    pub fn all(state: &'a State) -> impl Iterator<Item = Self> {
        let objects = Self::KINDS.into_iter().flat_map(|kind| state.objects(kind, None));
        objects.filter_map(|object| Self::of(object))
    }

    /// True if a reference with this `kind` names one.
    pub(crate) fn is_kind(name: &str) -> bool {
        Self::KINDS.iter().any(|kind| kind.as_str() == name)
    }

    /// The stored object with another status.
    pub(crate) fn with_status(&self, status: ReplicaSetStatus) -> Object {
        let mut object = self.object.clone();
        match &mut object {
            Object::ReplicaSet(set) => set.status = status,
            Object::ReplicationController(controller) => controller.status = status,
            _ => {}
        }
        object
    }
}

impl Deref for Replicated<'_> {
    type Target = ReplicaSet;

    fn deref(&self) -> &ReplicaSet {
        &self.set
    }
}

fn as_set(controller: &ReplicationController) -> ReplicaSet {
    let spec = &controller.spec;
    ReplicaSet {
        metadata: controller.metadata.clone(),
        spec: ReplicaSetSpec {
            replicas: spec.replicas,
            min_ready_seconds: spec.min_ready_seconds,
            selector: spec.label_selector(),
            template: spec.template.clone(),
        },
        status: controller.status.clone(),
    }
}
