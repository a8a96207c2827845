//! Privileges: what the built-in load balancer, Ingress proxy and issuers, and the programs of the nodes, give an object beyond its own namespace.
//!
//! A write may add a privilege if its author is an administrator, or if an annotation of the namespace grants it. An object keeps
//! the privileges that it has, whoever updates it; [`warnings()`] names those that no annotation covers.

mod attachment;
mod backends;
mod certificates;
mod gateway;
mod hosts;
mod ingress;
mod labels;
mod secret_store;
mod service;
mod warnings;

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

use skep_api::{ApplicationSource, FieldError, Kind, Object, Reason, secret_operators::OperatorKind};
use skep_net_plan::attachment::definition_kind;
use skep_state::State;

use self::hosts::Hosts;
pub use self::{
    secret_store::exceeds_grants,
    warnings::{unserved, warnings},
};
use crate::grants::{self, Grants, Setting};

/// True if the object may have privileges, or grant them.
pub fn concerns(object: &Object) -> bool {
    labels::has_options(object) || kinds().contains(&object.kind())
}

/// The kinds that have privileges, or grant them, besides pods and workloads.
fn kinds() -> [Kind; 9] {
    let gateway = skep_net_gateway::GatewayKind::Gateway.kind();
    [
        Kind::Service,
        Kind::Ingress,
        Kind::Certificate,
        Kind::Issuer,
        Kind::Application,
        Kind::Namespace,
        gateway,
        definition_kind(),
        OperatorKind::SecretStore.kind(),
    ]
}

/// The most privileges that a refusal or the warnings of a write name.
const NAMED_MAX: usize = 10;

/// The beginning of the advice about a privilege.
const REMEDY: &str = "an administrator allows it";

/// The circumstances of a write.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// True if the author needs no grant.
    pub is_administrator: bool,
    /// The TCP ports on which the servers serve the API.
    pub api_ports: &'a [u16],
}

/// One thing that an object takes beyond its namespace.
#[derive(Clone, Debug)]
struct Privilege {
    /// The annotation that grants it, if it lists `value`.
    setting: Setting,
    value: String,
    field: String,
    /// Why it is a privilege.
    why: String,
    /// The object's uses of the privilege, such as the paths of a host. An update that adds to these needs the privilege again.
    uses: Rc<BTreeSet<String>>,
}

impl Privilege {
    fn new(setting: Setting, value: &str, field: &str, why: String) -> Self {
        Self {
            setting,
            value: value.to_owned(),
            field: field.to_owned(),
            why,
            uses: Rc::default(),
        }
    }

    fn used_for(self, uses: impl Into<Rc<BTreeSet<String>>>) -> Self {
        Self {
            uses: uses.into(),
            ..self
        }
    }

    fn remedy(&self, namespace: &str) -> String {
        let value = self.value.escape_debug();
        let annotation = self.setting.annotation();
        format!("{REMEDY} with `{value}` in the annotation {annotation} of namespace {namespace}")
    }
}

/// Checks a write, and returns warnings for its author. `live` is `None` for a new object.
///
/// # Errors
/// The object takes a port of skep, or gains a privilege that its author may not give it.
pub fn check(
    state: &State,
    request: Request<'_>,
    live: Option<&Object>,
    new: &Object,
) -> Result<Vec<String>, Vec<FieldError>> {
    let mut warnings = match new {
        Object::Namespace(namespace) => return grants::check(live, namespace),
        Object::Service(service) => {
            service::check_reserved(state, request, live, service).map(|()| Vec::new())?
        }
        Object::Ingress(ingress) => ingress::annotation_warnings(state, ingress),
        Object::Custom(_) => {
            let live = live
                .and_then(|live| gateway::service_of(state, live))
                .map(Object::from);
            let own = gateway::service_of(state, new);
            let checked = own.map_or(Ok(()), |own| {
                service::check_reserved(state, request, live.as_ref(), &own)
            });
            let at_listeners = |error| FieldError {
                field: "spec.listeners".to_owned(),
                ..error
            };
            checked.map_err(|errors| Vec::from_iter(errors.into_iter().map(at_listeners)))?;
            Vec::new()
        }
        _ => Vec::new(),
    };
    let hosts = Hosts::new(state);
    let namespace = &new.meta().namespace;
    let held = live.map_or_default(|live| ungranted(state, &hosts, live));
    let held: BTreeMap<_, _> = held
        .iter()
        .map(|one| ((one.setting, &one.value, &one.why), &one.uses))
        .collect();
    let is_gained = |one: &Privilege| {
        let uses = held.get(&(one.setting, &one.value, &one.why));
        uses.is_none_or(|uses| !one.uses.is_subset(uses))
    };
    let gained = ungranted(state, &hosts, new)
        .into_iter()
        .filter(is_gained)
        .take(NAMED_MAX);
    if request.is_administrator {
        // An administrator may not know of the other namespace.
        let shared = gained.filter(|one| one.setting == Setting::Hosts && one.value != grants::ALL);
        warnings.extend(shared.map(|one| format!("{}: {}", one.field, one.why)));
        return Ok(warnings);
    }
    let refusal = |one: Privilege| {
        let message = format!("{}; {}", one.why, one.remedy(namespace));
        FieldError::new(one.field, Reason::Forbidden, message)
    };
    let errors: Vec<FieldError> = gained.map(refusal).collect();
    if errors.is_empty() {
        Ok(warnings)
    } else {
        Err(errors)
    }
}

/// The privileges of an object that its namespace does not grant.
fn ungranted(state: &State, hosts: &Hosts<'_>, object: &Object) -> Vec<Privilege> {
    let mut privileges = match object {
        Object::Service(service) => {
            let mut privileges = service::privileges(state, service);
            privileges.extend(backends::of_service(state, service));
            privileges
        }
        Object::Ingress(ingress) => ingress::privileges(state, hosts, ingress),
        Object::Certificate(certificate) => certificates::of_certificate(state, hosts, certificate),
        Object::Issuer(issuer) => certificates::of_issuer(state, hosts, issuer),
        Object::Application(app) => {
            Vec::from_iter(app.spec.source.iter().flat_map(ApplicationSource::locations).map(
                |(field, value)| {
                    let why = "the servers would fetch it from their own machines".to_owned();
                    Privilege::new(Setting::Sources, value, &format!("spec.source.{field}"), why)
                },
            ))
        }
        Object::Custom(_) if object.kind() == definition_kind() => vec![attachment::privilege(object)],
        Object::Custom(store) if store.kind == OperatorKind::SecretStore.kind() => {
            secret_store::privileges(state, store)
        }
        Object::Custom(_) => gateway::privileges(state, hosts, object),
        _ => labels::privileges(state, object),
    };
    let grants = Grants::of(state, &object.meta().namespace);
    privileges.retain(|one| !grants.allows(one.setting, &one.value));
    privileges
}
