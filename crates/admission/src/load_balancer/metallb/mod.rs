//! MetalLB. Its controller clears the address of every Service that it has none for, so skep steps back once it runs.
//! Without it, skep serves its IPAddressPools.

pub mod advertisement;
pub mod pool;

use serde::de::DeserializeOwned;
use skep_api::{Counterpart, CustomObject, Service};
use skep_state::{Handover, State};

use crate::grants::{Grants, Setting};

/// The API group of MetalLB's kinds.
pub const GROUP: &str = "metallb.io";

/// The definition that every installation has.
pub const POOLS: &str = "ipaddresspools.metallb.io";

/// The definition of L2Advertisements.
pub const ADVERTISEMENTS: &str = "l2advertisements.metallb.io";

/// The namespace that MetalLB's manifests use.
const NAMESPACE: &str = "metallb-system";

/// The annotations with which MetalLB names the pool of an address that it has given.
const ALLOCATED_FROM: [&str; 2] = [
    "metallb.io/ip-allocated-from-pool",
    "metallb.universe.tf/ip-allocated-from-pool",
];

/// True if MetalLB manages the Services without a `loadBalancerClass`. With `--lb-class`, it serves only those of one class.
pub fn is_installed(state: &State) -> bool {
    match state.handover(Counterpart::MetalLb) {
        Handover::To(kind, key) => {
            let spec = state.object(kind, &key).and_then(|workload| workload.pod_spec());
            let containers = spec.into_iter().flat_map(|(spec, _)| &spec.containers);
            !containers
                .flat_map(|container| &container.args)
                .any(|arg| arg.starts_with("--lb-class"))
        }
        other => other == Handover::Always,
    }
}

/// True if the Service's address is one that MetalLB has given. It stays when MetalLB is removed.
pub fn has_allocated(service: &Service) -> bool {
    ALLOCATED_FROM
        .iter()
        .any(|key| service.metadata.annotations.contains_key(key))
}

/// The settings that skep ignores in an object of MetalLB's kinds; empty for other kinds, and while MetalLB runs.
pub fn warnings(state: &State, object: &CustomObject) -> Vec<String> {
    if object.kind.group() != GROUP || runs(state) {
        return Vec::new();
    }
    let namespace = &object.metadata.namespace;
    match object.kind.as_str() {
        "IPAddressPool" | "L2Advertisement" if !is_trusted(state, namespace) => vec![format!(
            "it has no effect in namespace {namespace}: move it to {NAMESPACE}, or an administrator writes `*` in the \
             namespace's annotation {}",
            Setting::Addresses.annotation()
        )],
        "IPAddressPool" => pool::translate(object).problems,
        "L2Advertisement" => advertisement::problems(object),
        kind => vec![format!(
            "a {kind} has no effect without MetalLB: skep announces addresses by ARP only"
        )],
    }
}

/// True if MetalLB gives out the addresses of its pools, be it only to Services of a class.
pub fn runs(state: &State) -> bool {
    state.is_handed_over(Counterpart::MetalLb)
}

/// A pool captures any addresses for the whole cluster, so rights within some namespace must not suffice to make one.
pub fn is_trusted(state: &State, namespace: &str) -> bool {
    namespace == NAMESPACE || Grants::of(state, namespace).allows(Setting::Addresses, "*")
}

/// # Errors
/// A message: an installed definition may allow more than the bundled one.
fn spec<T: DeserializeOwned + Default>(object: &CustomObject) -> Result<T, String> {
    let spec = object
        .field("spec")
        .map_or_else(|| Ok(T::default()), T::deserialize);
    spec.map_err(|error| format!("spec: {error}"))
}

/// One line for each field of the spec that is stated and not among the honoured ones.
fn ignored_fields(object: &CustomObject, honoured: &[&str]) -> Vec<String> {
    let fields = object
        .field("spec")
        .and_then(|spec| spec.as_object())
        .into_iter()
        .flatten();
    let stated = fields.filter(|(_, value)| !value.as_array().is_some_and(Vec::is_empty));
    let ignored = stated.filter(|(name, _)| !honoured.contains(&name.as_str()));
    ignored
        .map(|(name, _)| format!("spec.{name}: is not implemented by skep, and has no effect"))
        .collect()
}
