//! The privilege to have the Ingress proxy connect beyond the namespace: it does so from the nodes, where no policy of the
//! namespace applies.

use skep_api::{Ingress, Resource, Service};
use skep_state::State;

use super::Privilege;
use crate::{grants::Setting, plugins::ingress::serves};

pub(super) const ALIAS_FIELD: &str = "spec.externalName";

/// The host of `auth-url`, and the names that its Services of the type ExternalName stand for.
pub(super) fn of_ingress(state: &State, ingress: &Ingress) -> Vec<Privilege> {
    let namespace = &ingress.metadata.namespace;
    let field = format!("metadata.annotations[{}auth-url]", Ingress::OPTION);
    let login = ingress
        .auth_host()
        .and_then(|host| beyond(namespace, host, &field));
    let own = ingress
        .services()
        .into_iter()
        .filter(|key| key.namespace == *namespace);
    let aliases =
        own.filter_map(|key| beyond(namespace, state.get::<Service>(&key)?.external_name()?, "spec"));
    login.into_iter().chain(aliases).collect()
}

/// The name that a Service stands for, if an Ingress sends requests to it.
pub(super) fn of_service(state: &State, service: &Service) -> Option<Privilege> {
    let namespace = &service.metadata.namespace;
    let key = service.key();
    let privilege = beyond(namespace, service.external_name()?, ALIAS_FIELD)?;
    let mut ingresses = state.list::<Ingress>(Some(namespace));
    ingresses
        .any(|ingress| ingress.services().contains(&key) && serves(state, ingress))
        .then_some(privilege)
}

fn beyond(namespace: &str, host: &str, field: &str) -> Option<Privilege> {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let why = format!("the Ingress proxy would connect to {host}, which is outside the namespace");
    let is_own = Service::of_host(&host).is_some_and(|service| service.namespace == namespace);
    (!is_own).then(|| Privilege::new(Setting::Backends, &host, field, why))
}
