//! The identity that a pod shares with its successors. Addresses are derived from it, so none has to be stored while there is no pod.

use skep_admission::owners::controllers_of;
use skep_api::{Kind, Namespace, ObjectKey, Pod, Resource, hash};
use skep_net_plan::attachment::Selection;
use skep_state::State;

use crate::SYSTEM_NAMESPACE;

/// The pods that can take each other's place. A slot tells those apart that run at the same time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Replicas {
    kind: Kind,
    key: ObjectKey,
    /// Empty but for a DaemonSet.
    node: String,
}

impl Replicas {
    pub(super) fn of(state: &State, pod: &Pod) -> Self {
        let workloads =
            controllers_of(state, &pod.metadata).take_while(|owner| owner.pod_template().is_some());
        // The pods of a StatefulSet keep their names.
        let owner = workloads.last().filter(|owner| owner.kind() != Kind::StatefulSet);
        let (kind, key) = owner.map_or_else(|| (Kind::Pod, pod.key()), |owner| (owner.kind(), owner.key()));
        let node = if kind == Kind::DaemonSet {
            pod.spec.node_name.clone()
        } else {
            String::new()
        };
        Self { kind, key, node }
    }

    /// True for the pods of one DaemonSet on two nodes. Each node may have a separate cable with the same addresses.
    pub(super) fn is_twin_of(&self, other: &Self) -> bool {
        self.kind == other.kind && self.key == other.key && self.node != other.node
    }

    /// The hash from which the addresses of an interface are derived. It differs between two clusters on one network.
    pub(super) fn seed(&self, state: &State, slot: u32, selection: &Selection) -> u64 {
        let system = state.get::<Namespace>(&ObjectKey::cluster(SYSTEM_NAMESPACE));
        let parts: [&str; 8] = [
            &slot.to_string(),
            self.kind.as_str(),
            &self.key.namespace,
            &self.key.name,
            &self.node,
            &selection.network.name,
            &selection.interface,
            system.map_or("", |namespace| &namespace.metadata.uid),
        ];
        hash::fnv(&parts.map(str::as_bytes))
    }
}
