//! The workload by which a prediction groups pods.

use skep_api::{Kind, ObjectKey, Pod, Resource};
use skep_controllers::Replicated;
use skep_state::State;

/// The object that people manage a pod by: its Deployment, another controller, or the pod itself.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Workload {
    pub key: ObjectKey,
    pub kind: Kind,
}

impl Workload {
    pub(super) fn of(state: &State, pod: &Pod) -> Self {
        match pod
            .metadata
            .controller()
            .and_then(|owner| state.by_uid(&owner.uid))
        {
            Some(owner) => Replicated::of(owner).map_or_else(
                || Self {
                    key: owner.key(),
                    kind: owner.kind(),
                },
                |set| Self::of_set(state, &set),
            ),
            None => Self {
                key: pod.key(),
                kind: Kind::Pod,
            },
        }
    }

    pub(super) fn of_set(state: &State, set: &Replicated<'_>) -> Self {
        let owner = set
            .metadata
            .controller()
            .and_then(|owner| state.by_uid(&owner.uid));
        let (key, kind) = owner.map_or_else(
            || (set.key(), set.object.kind()),
            |owner| (owner.key(), owner.kind()),
        );
        Self { key, kind }
    }

    /// Such as `deployment/web`.
    pub(super) fn label(&self) -> String {
        format!("{}/{}", self.kind.singular(), self.key.name)
    }
}
