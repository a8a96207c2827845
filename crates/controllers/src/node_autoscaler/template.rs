//! Predicts the node that a machine will become.

use skep_api::{
    ConditionStatus, Machine, MachinePhase, Node, NodeCondition, NodePool, ObjectKey, Quantity,
    StorageDriver,
    autoscaling::SCALE_DOWN,
    node_label::{ARCH, OS},
    well_known::{HOSTNAME, POOL, ZONE},
};
use skep_state::State;

use crate::node_pool::{is_ready, pool_of};

/// The prefix of taints that reflect a node's condition.
pub(super) const CONDITION_TAINTS: &str = "node.kubernetes.io/";

/// The ready and empty node that the machine will be; `None` if its size is unknown.
///
/// A node that the provider has delivered counts for more than `autoscaling.resources`: if those promise too much, machines
/// would be ordered up to the maximum for a pod that fits on none.
pub fn new_node(state: &State, pool: &NodePool, machine: &Machine) -> Option<Node> {
    let node_of = |machine: &Machine| state.get::<Node>(&ObjectKey::cluster(&machine.node));
    let mut node = match node_of(machine) {
        Some(own) => own.clone(),
        None => {
            let running = pool
                .status
                .machines
                .iter()
                .rev()
                .filter(|one| one.phase == MachinePhase::Running);
            let delivered = running.filter_map(node_of).find(|node| is_ready(node));
            let member = || {
                state
                    .list::<Node>(None)
                    .find(|node| pool_of(node) == Some(&pool.metadata.name) && is_ready(node))
            };
            let model = delivered
                .cloned()
                .or_else(|| declared(state, pool))
                .or_else(|| member().cloned())?;
            like(model, pool, machine)
        }
    };
    node.spec
        .taints
        .retain(|taint| taint.key != SCALE_DOWN && !taint.key.starts_with(CONDITION_TAINTS));
    node.status.conditions = vec![NodeCondition {
        status: ConditionStatus::True,
        ..NodeCondition::default()
    }];
    Some(node)
}

fn declared(state: &State, pool: &NodePool) -> Option<Node> {
    let resources = &pool
        .spec
        .autoscaling
        .as_ref()
        .filter(|settings| !settings.resources.is_empty())?
        .resources;
    let architecture = state
        .list::<Node>(None)
        .find_map(|node| node.metadata.labels.get(ARCH));
    let mut node = Node::default();
    node.metadata.labels = [
        (OS, "linux"),
        (ARCH, architecture.map_or("amd64", String::as_str)),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into();
    node.status.allocatable = [("pods".to_owned(), Quantity::from_units(110))].into();
    node.status.allocatable.extend(resources.clone());
    node.status.capacity = node.status.allocatable.clone();
    node.status.storage_drivers = StorageDriver::BASIC.map(|driver| driver.name().to_owned()).into();
    Some(node)
}

fn like(model: Node, pool: &NodePool, machine: &Machine) -> Node {
    let mut node = Node::default();
    node.metadata.name.clone_from(&machine.name);
    node.metadata.uid = format!("machine/{}", machine.name);
    node.metadata.labels = model.metadata.labels;
    node.metadata.labels.extend(pool.spec.labels.clone());
    let own = [
        (HOSTNAME, &machine.name),
        (POOL, &pool.metadata.name),
        (ZONE, &machine.zone),
    ];
    node.metadata.labels.extend(
        own.into_iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(key, value)| (key.to_owned(), value.clone())),
    );
    node.spec.taints = model.spec.taints;
    node.spec
        .taints
        .retain(|taint| pool.spec.taints.iter().all(|given| given.key != taint.key));
    node.spec.taints.extend(pool.spec.taints.clone());
    node.status.allocatable = model.status.allocatable;
    node.status.capacity = model.status.capacity;
    node.status.storage_drivers = model.status.storage_drivers;
    node
}
