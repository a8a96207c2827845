//! The plans of stacks. A stack is the objects with its label, and its rules are those of Compose.

pub(crate) mod release;
pub mod relocation;
pub(crate) mod removal;
pub mod run_state;
pub mod words;

use std::collections::BTreeSet;

use skep_api::{
    Kind, NetworkPolicy, Service,
    marks::HOME,
    stack::{SERVICE, is_home_volume},
};

use crate::Item;
pub use crate::item::WORKLOADS;

/// The kinds for names, ports and networks.
pub const NETWORK: [Kind; 3] = [Kind::Service, Kind::NetworkPolicy, Kind::Ingress];
/// The kinds for secrets, configs and copied files.
pub const CONTENT: [Kind; 2] = [Kind::Secret, Kind::ConfigMap];
/// The kinds for volumes, in their order of deletion.
pub const STORAGE: [Kind; 3] = [
    Kind::PersistentVolumeClaim,
    Kind::PersistentVolume,
    Kind::StorageClass,
];

/// The services that a deployment treats in a special way, by the names of their containers.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    /// They stay as they are, deployed or not, and are no orphans.
    pub untouched: BTreeSet<String>,
    /// Their pods are replaced, also if nothing has changed.
    pub recreated: BTreeSet<String>,
    /// As under Compose, no service is replaced unless its new image is there and its ports are free.
    pub is_compose: bool,
    /// The named volumes that a removal may erase, beside the anonymous ones of its services; `None` for all.
    pub volumes: Option<BTreeSet<String>>,
}

impl Scope {
    /// True for a workload that runs only untouched services.
    pub fn leaves(&self, item: &Item) -> bool {
        item.is_any(&WORKLOADS)
            && item
                .containers()
                .iter()
                .all(|container| self.untouched.contains(&container.name))
    }
}

/// The stack's objects that the files no longer have.
pub fn unwanted<'a>(stack: &str, wanted: &[Item], live: &'a [Item]) -> impl Iterator<Item = &'a Item> {
    live.iter()
        .filter(move |old| old.is_in(stack) && !wanted.iter().any(|new| succeeds(new, old)))
}

/// True if the workload needs this Service, policy, claim, secret or config.
pub fn is_used_by(item: &Item, workload: &Item) -> bool {
    match item.label(SERVICE) {
        Some(service) => service == workload.id.name,
        None => workload.mentions(&item.id.name) || selects(item, workload),
    }
}

/// True for an empty claim that only marks a node, also that of a service which is gone.
pub fn is_home<'a>(claim: &Item, workloads: impl IntoIterator<Item = &'a Item>) -> bool {
    let users = Vec::from_iter(
        workloads
            .into_iter()
            .filter(|workload| workload.mentions(&claim.id.name)),
    );
    users.is_empty() && claim.annotation(HOME).is_some() || is_home_of(claim, users)
}

/// True for the empty claim that only keeps one of these workloads on the node of its paths.
fn is_home_of<'a>(claim: &Item, workloads: impl IntoIterator<Item = &'a Item>) -> bool {
    let mut templates = workloads.into_iter().filter_map(Item::template);
    claim.id.kind == Kind::PersistentVolumeClaim
        && templates.any(|template| {
            template.spec.volumes.iter().any(|volume| {
                let source = volume.persistent_volume_claim.as_ref();
                source.is_some_and(|source| source.claim_name == claim.id.name)
                    && is_home_volume(&template.metadata, &template.spec, &volume.name)
            })
        })
}

/// True if the wanted object takes the place of the old one; a service may change its kind of workload.
fn succeeds(wanted: &Item, old: &Item) -> bool {
    wanted.id == old.id
        || wanted.id.name == old.id.name && wanted.is_any(&WORKLOADS) && old.is_any(&WORKLOADS)
}

fn selects(item: &Item, workload: &Item) -> bool {
    let of_service = item.get::<Service>().map(|service| &service.spec.selector);
    let of_policy = item
        .get::<NetworkPolicy>()
        .map(|policy| &policy.spec.pod_selector.match_labels);
    let Some((selector, template)) = of_service.or(of_policy).zip(workload.template()) else {
        return false;
    };
    !selector.is_empty()
        && selector
            .iter()
            .all(|(key, value)| template.metadata.labels.get(key) == Some(value))
}
