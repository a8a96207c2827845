//! MetalLB's controller. It clears the address of every Service that it has none for, so skep steps back while it is installed.

use skep_api::{Deployment, Kind};
use skep_state::{State, StateEvent};

use crate::pods::versions;

/// The definition that every installation has.
const POOLS: &str = "ipaddresspools.metallb.io";

/// True if MetalLB looks after the Services without a `loadBalancerClass`.
pub(super) fn is_installed(state: &State) -> bool {
    state.catalog().defined_by(POOLS).is_some() && state.list::<Deployment>(None).any(is_controller)
}

/// True if the event may change [`is_installed`].
pub(super) fn concerns(event: &StateEvent) -> bool {
    match versions::<Deployment>(event) {
        Some((before, after)) => before.is_some_and(is_controller) != after.is_some_and(is_controller),
        None => event.kind == Kind::CustomResourceDefinition && event.key.name == POOLS,
    }
}

/// The first pair of labels is that of MetalLB's manifests, the second that of its charts.
fn is_controller(deployment: &Deployment) -> bool {
    let template = &deployment.spec.template;
    let has = |key: &str, value: &str| template.metadata.labels.get(key).is_some_and(|own| own == value);
    let pairs = [
        ("app", "component"),
        ("app.kubernetes.io/name", "app.kubernetes.io/component"),
    ];
    let mut args = template
        .spec
        .containers
        .iter()
        .flat_map(|container| &container.args);
    pairs
        .into_iter()
        .any(|(name, component)| has(name, "metallb") && has(component, "controller"))
        && deployment.spec.replicas > 0
        && !args.any(|arg| arg.starts_with("--lb-class"))
}
