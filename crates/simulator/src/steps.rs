//! Executes the steps of a scenario.

use std::sync::Arc;

use rand::seq::IndexedRandom;
use skep_api::{FieldError, Kind, Namespace, Node, Object, ObjectKey, Pod, Resource};
use skep_controllers::missing_defaults;
use skep_state::{Change, DeleteOptions, Format, Verb};

use crate::{
    NodeGroup, ScenarioError, Simulation,
    admit::admit,
    agents,
    scalars::Named,
    scenario::{Nodes, Scale, Step},
};

type StepResult = Result<(), String>;

/// Creates the initial objects of every cluster: namespaces, tiers and their priority classes.
pub(crate) fn create_defaults(simulation: &mut Simulation) {
    let namespaces = ["default", "kube-system"].map(|name| {
        let mut namespace = Namespace::default();
        namespace.metadata.name = name.to_owned();
        Change::create(namespace)
    });
    simulation.write(namespaces.into());
    let defaults = missing_defaults(&simulation.state);
    simulation.write(defaults);
    let format = Format::newest(env!("CARGO_PKG_VERSION"));
    simulation.write(vec![Change::new(Verb::Raise(format))]);
}

/// Executes a step.
pub(crate) fn take(simulation: &mut Simulation, index: usize) -> Result<(), ScenarioError> {
    let step = simulation.scenario.steps[index].clone();
    execute(simulation, step).map_err(|why| ScenarioError::at(format!("steps[{index}]"), why))
}

fn execute(simulation: &mut Simulation, step: Step) -> StepResult {
    for document in step.apply.into_iter().flatten() {
        let object = admit(document, "apply").map_err(|error| error.to_string())?;
        apply(simulation, object)?;
    }
    if let Some(wanted) = step.scale {
        scale(simulation, &wanted)?;
    }
    for named in step.delete.iter().flatten() {
        delete(simulation, named)?;
    }
    if let Some(group) = step.join {
        join(simulation, &group)?;
    }
    if let Some(nodes) = step.fail {
        for name in chosen(simulation, &nodes)? {
            simulation.agents.silence(&name);
        }
    }
    if let Some(nodes) = step.recover {
        for name in chosen(simulation, &nodes)? {
            recover(simulation, &name);
        }
    }
    for (nodes, cordoned) in [(step.cordon, true), (step.uncordon, false)] {
        let Some(nodes) = nodes else { continue };
        for name in chosen(simulation, &nodes)? {
            cordon(simulation, &name, cordoned)?;
        }
    }
    if let Some(nodes) = step.remove {
        for name in chosen(simulation, &nodes)? {
            simulation.agents.remove(&name);
            delete(
                simulation,
                &Named {
                    kind: Kind::Node,
                    key: ObjectKey::cluster(&name),
                },
            )?;
        }
    }
    Ok(())
}

/// Adds nodes.
pub(crate) fn join(simulation: &mut Simulation, group: &NodeGroup) -> StepResult {
    let now = simulation.wall();
    for node in agents::nodes(group, now) {
        let name = agents::name_of(&node).to_owned();
        write(simulation, Change::create(node))?;
        simulation.agents.begin(&name, now);
    }
    Ok(())
}

/// Creates or updates an object. A new node starts with its agent.
pub(crate) fn apply(simulation: &mut Simulation, mut object: Object) -> StepResult {
    let key = object.key();
    if let Object::Node(node) = &mut object {
        node.status.capacity.extend(node.status.allocatable.clone());
        simulation.agents.begin(&key.name, simulation.wall());
    }
    ensure_namespace(simulation, &key)?;
    let change = match simulation.state.object(object.kind(), &key) {
        None => {
            skep_admission::object(&simulation.state, &mut object).map_err(|causes| describe(&causes))?;
            // Objects exported from a cluster are created as new ones.
            let meta = object.meta_mut();
            (meta.uid, meta.resource_version) = Default::default();
            Change::create(object)
        }
        Some(live) => {
            if let (Object::Node(live), Object::Node(wanted)) = (&**live, &mut object) {
                wanted.spec.pod_cidr.clone_from(&live.spec.pod_cidr);
                wanted.spec.pod_cidrs.clone_from(&live.spec.pod_cidrs);
                wanted
                    .spec
                    .additional_pod_cidrs
                    .clone_from(&live.spec.additional_pod_cidrs);
            }
            let meta = live.meta().clone();
            let wanted = object.meta_mut();
            wanted.uid = meta.uid;
            wanted.resource_version = meta.resource_version;
            wanted.creation_timestamp = meta.creation_timestamp;
            Change::update(object)
        }
    };
    write(simulation, change)
}

pub(crate) fn describe(causes: &[FieldError]) -> String {
    let causes: Vec<String> = causes.iter().map(ToString::to_string).collect();
    causes.join("; ")
}

/// Creates the object's namespace if it does not exist.
pub(crate) fn ensure_namespace(simulation: &mut Simulation, key: &ObjectKey) -> StepResult {
    let name = ObjectKey::cluster(&key.namespace);
    if key.namespace.is_empty() || simulation.state.get::<Namespace>(&name).is_some() {
        return Ok(());
    }
    let mut namespace = Namespace::default();
    namespace.metadata.name.clone_from(&key.namespace);
    write(simulation, Change::create(namespace))
}

pub(crate) fn scale(simulation: &mut Simulation, wanted: &Scale) -> StepResult {
    let Named { kind, key } = &wanted.target;
    let live = simulation
        .state
        .object(*kind, key)
        .ok_or_else(|| missing(&wanted.target))?;
    let mut object = Object::clone(live);
    match &mut object {
        Object::Deployment(deployment) => deployment.spec.replicas = wanted.replicas,
        Object::ReplicaSet(set) => set.spec.replicas = wanted.replicas,
        Object::ReplicationController(set) => set.spec.replicas = wanted.replicas,
        Object::StatefulSet(set) => set.spec.replicas = wanted.replicas,
        _ => {
            return Err(format!(
                "a {kind} has no replicas: scale a deployment, a replicaset or a statefulset"
            ));
        }
    }
    write(simulation, Change::update(object))
}

fn delete(simulation: &mut Simulation, named: &Named) -> StepResult {
    let live = simulation
        .state
        .object(named.kind, &named.key)
        .map(Arc::clone)
        .ok_or_else(|| missing(named))?;
    write(simulation, Change::delete(&live, DeleteOptions::default()))
}

fn missing(named: &Named) -> String {
    format!("there is no {} {} at that time", named.kind, named.key)
}

pub(crate) fn recover(simulation: &mut Simulation, name: &str) {
    let now = simulation.wall();
    simulation.agents.begin(name, now);
    let healthy = simulation
        .state
        .get::<Node>(&ObjectKey::cluster(name))
        .and_then(|node| agents::healthy(node, now));
    simulation.write(healthy.into_iter().collect());
    let state = simulation.state.clone();
    for pod in state.pods_on(name).collect::<Vec<&Pod>>() {
        simulation.attend(pod);
    }
}

pub(crate) fn cordon(simulation: &mut Simulation, name: &str, cordoned: bool) -> StepResult {
    let key = ObjectKey::cluster(name);
    let node = simulation.state.get::<Node>(&key);
    let mut node = node.cloned().ok_or_else(|| format!("there is no node {name}"))?;
    node.spec.unschedulable = cordoned;
    write(simulation, Change::update(node))
}

pub(crate) fn write(simulation: &mut Simulation, change: Change) -> StepResult {
    let outcomes = simulation.write(vec![change]);
    for outcome in outcomes {
        outcome.map_err(|refusal| refusal.to_string())?;
    }
    Ok(())
}

/// The names of the selected nodes.
fn chosen(simulation: &mut Simulation, nodes: &Nodes) -> Result<Vec<String>, String> {
    let state = simulation.state.clone();
    for name in &nodes.names {
        if state.get::<Node>(&ObjectKey::cluster(name)).is_none() {
            return Err(format!("there is no node {name} at that time"));
        }
    }
    let meant = |node: &&Node| {
        let named = nodes.names.is_empty() || nodes.names.contains(&node.metadata.name);
        let labels = &node.metadata.labels;
        named
            && nodes
                .labels
                .iter()
                .all(|(key, value)| labels.get(key) == Some(value))
    };
    let all: Vec<String> = state
        .list::<Node>(None)
        .filter(meant)
        .map(|node| node.meta().name.clone())
        .collect();
    if all.is_empty() {
        return Err("no node is meant by that: check names and labels".to_owned());
    }
    Ok(match nodes.any {
        Some(count) => all.sample(&mut simulation.rng, count).cloned().collect(),
        None => all,
    })
}
