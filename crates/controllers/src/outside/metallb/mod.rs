//! MetalLB. Its controller clears the address of every Service that it has none for, so skep steps back while it is installed.
//! Without it, skep serves its IPAddressPools.

mod advertisement;
mod copies;
mod pool;

use serde::de::DeserializeOwned;
use skep_api::{CustomObject, Deployment, Kind, Object};
use skep_state::{State, StateEvent};

pub(crate) use self::copies::MetallbPoolController;
use crate::{
    admission::privileges::{Grants, Setting},
    pods::versions,
};

const GROUP: &str = "metallb.io";

/// The definition that every installation has.
const POOLS: &str = "ipaddresspools.metallb.io";

const ADVERTISEMENTS: &str = "l2advertisements.metallb.io";

/// The namespace that MetalLB's manifests use.
const NAMESPACE: &str = "metallb-system";

/// True if MetalLB looks after the Services without a `loadBalancerClass`.
pub(super) fn is_installed(state: &State) -> bool {
    let mut deployments = state.list::<Deployment>(None);
    state.catalog().defined_by(POOLS).is_some()
        && deployments.any(|one| is_controller(one) && !has_class(one))
}

/// True if the event may change [`is_installed`] or [`runs`].
pub(super) fn concerns(event: &StateEvent) -> bool {
    let role = |deployment: &Deployment| is_controller(deployment).then(|| has_class(deployment));
    match versions::<Deployment>(event) {
        Some((before, after)) => before.and_then(role) != after.and_then(role),
        None => event.kind == Kind::CustomResourceDefinition && event.key.name == POOLS,
    }
}

/// What skep does not honour of an object of MetalLB's kinds; empty for other kinds, and while MetalLB runs.
pub(crate) fn metallb_warnings(state: &State, object: &CustomObject) -> Vec<String> {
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
fn runs(state: &State) -> bool {
    state.list::<Deployment>(None).any(is_controller)
}

/// A pool captures any addresses for the whole cluster, so rights within some namespace must not suffice to make one.
fn is_trusted(state: &State, namespace: &str) -> bool {
    namespace == NAMESPACE || Grants::of(state, namespace).allows(Setting::Addresses, "*")
}

/// The objects of a definition that are not being deleted.
fn objects<'a>(state: &'a State, definition: &str) -> Vec<&'a CustomObject> {
    let kind = state.catalog().defined_by(definition);
    let all = kind.into_iter().flat_map(|kind| state.objects(kind, None));
    all.filter_map(|object| match &**object {
        Object::Custom(custom) if !custom.metadata.is_deleting() => Some(&**custom),
        _ => None,
    })
    .collect()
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

fn has_class(deployment: &Deployment) -> bool {
    let containers = deployment.spec.template.spec.containers.iter();
    containers
        .flat_map(|container| &container.args)
        .any(|arg| arg.starts_with("--lb-class"))
}

/// The first pair of labels is that of MetalLB's manifests, the second that of its charts.
fn is_controller(deployment: &Deployment) -> bool {
    let template = &deployment.spec.template;
    let has = |key: &str, value: &str| template.metadata.labels.get(key).is_some_and(|own| own == value);
    let pairs = [
        ("app", "component"),
        ("app.kubernetes.io/name", "app.kubernetes.io/component"),
    ];
    pairs
        .into_iter()
        .any(|(name, component)| has(name, "metallb") && has(component, "controller"))
        && deployment.spec.replicas > 0
}
