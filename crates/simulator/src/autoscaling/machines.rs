//! The node autoscaler with a simulated provider, whose machines join after `timing.provision`.

use skep_api::{Condition, Kind, Machine, MachinePhase, Node, NodePool, ObjectKey, Time, well_known::POOL};
use skep_controllers::node_autoscaler::{NodeAutoscaler, is_needed, new_node};
use skep_state::{Change, DeleteOptions, State};

use super::commit;
use crate::{Simulation, steps};

pub(super) fn tick(simulation: &mut Simulation, resizes: bool) {
    if !is_needed(&simulation.state) || !resizes && is_at_rest(&simulation.state) {
        return;
    }
    for pool in simulation
        .state
        .clone()
        .list::<NodePool>(None)
        .filter(|pool| pool.spec.autoscaling.is_some())
    {
        provide(simulation, pool);
    }
    for step in pass(simulation, |autoscaler| autoscaler.advance()) {
        commit(simulation, step);
    }
    if resizes {
        let decision = pass(simulation, |autoscaler| autoscaler.resize());
        commit(simulation, decision);
    }
}

fn is_at_rest(state: &State) -> bool {
    let mut machines = state
        .list::<NodePool>(None)
        .flat_map(|pool| &pool.status.machines);
    machines.all(|machine| matches!(machine.phase, MachinePhase::Running | MachinePhase::Asleep))
}

fn pass<T>(simulation: &Simulation, step: impl FnOnce(NodeAutoscaler<'_>) -> T) -> T {
    let state = &simulation.state;
    let settings = &simulation.settings;
    step(NodeAutoscaler {
        state,
        settings,
        now: simulation.wall(),
        // The simulated leader never fails.
        observed_since: Time::default(),
        wakes: &|provider| wakes(state, provider),
    })
}

/// Without the servers' configuration, a provider counts as Wake-on-LAN if a node of its pools offers that.
fn wakes(state: &State, provider: &str) -> bool {
    let offering = state
        .list::<Node>(None)
        .filter(|node| !node.status.node_info.wake_on_lan_address.is_empty());
    let mut pools = offering
        .filter_map(|node| state.get::<NodePool>(&ObjectKey::cluster(node.metadata.labels.get(POOL)?)));
    pools.any(|pool| {
        pool.spec
            .autoscaling
            .as_ref()
            .is_some_and(|settings| settings.provider == provider)
    })
}

fn provide(simulation: &mut Simulation, pool: &NodePool) {
    let mut status = pool.status.clone();
    if Condition::find(&status.conditions, NodePool::PROVIDER_READY).is_none() {
        status.set_condition(NodePool::PROVIDER_READY, "Simulated", None, simulation.wall());
    }
    for machine in &mut status.machines {
        operate(simulation, pool, machine);
    }
    status
        .machines
        .retain(|machine| machine.phase != MachinePhase::Deleting);
    if status != pool.status {
        simulation.write(vec![Change::update_status(NodePool {
            status,
            ..pool.clone()
        })]);
    }
}

fn operate(simulation: &mut Simulation, pool: &NodePool, machine: &mut Machine) {
    let has_booted = simulation.wall().since(machine.since) >= simulation.scenario.timing.provision.0;
    match machine.phase {
        MachinePhase::Ordered | MachinePhase::Requested => machine.phase = MachinePhase::Starting,
        MachinePhase::Starting if has_booted && machine.node.is_empty() => {
            if let Some(node) = new_node(&simulation.state, pool, machine) {
                simulation.write(vec![Change::create(node)]);
                steps::recover(simulation, &machine.name);
            }
        }
        MachinePhase::Waking if has_booted => steps::recover(simulation, &machine.node),
        MachinePhase::PoweringOff => simulation.agents.silence(&machine.node),
        MachinePhase::Deleting => {
            simulation.agents.remove(&machine.node);
            if let Some(node) = simulation
                .state
                .object(Kind::Node, &ObjectKey::cluster(&machine.node))
                .cloned()
            {
                simulation.write(vec![Change::delete(&node, DeleteOptions::default())]);
            }
        }
        _ => {}
    }
}
