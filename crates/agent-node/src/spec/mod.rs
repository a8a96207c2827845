//! From a pod to the engine's terms: what each of its containers is made of, what its variables are, and which
//! credentials pull its image. Nothing here does I/O.

mod account;
mod compose_node;
mod compose_options;
mod container;
mod dns;
mod downward_api;
pub mod env;
mod error;
mod expand;
mod foreign_labels;
pub mod gate;
mod holder;
mod hosts;
mod identity;
mod inputs;
mod ipv6;
mod labels;
mod links;
mod names;
mod network;
mod paths;
mod pull;
mod resources;
mod security;
mod sources;
mod sub_path;
mod unconnected;

pub(crate) use self::downward_api::{pod_field, resource_field};
pub use self::{
    compose_options::{apply_options, node_aliases},
    downward_api::FieldError,
};
pub use account::Account;
pub use container::container;
pub use dns::Dns;
pub use error::{RunAsNonRootError, SpecError};
pub use expand::TooLarge;
pub use foreign_labels::cover_image_labels;
pub use holder::holder;
pub use hosts::{hosts_file, hosts_file_of_node};
pub use identity::user;
pub use inputs::{ContainerKind, Grant, Inputs, OwnNetwork};
pub use ipv6::PodIpv6;
pub use labels::{ContainerLabels, label, node_labels};
pub use links::service_links;
pub use names::{container_hash, container_name};
pub use network::needs_holder;
pub use paths::absolute;
pub use pull::pull_credentials;
pub use resources::{container_cgroup, oom_score_adj, pod_cgroup, qos_class};
pub use security::{
    forbidden_sysctl, has_seccomp_profile, is_namespaced_sysctl, localhost_profile, unknown_capabilities,
};
pub use sources::{Facts, Sources};
pub use sub_path::expand_sub_paths;

#[cfg(test)]
mod tests;
