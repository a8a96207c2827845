//! The status of a Gateway and its listeners.

use serde_json::{Value, json};
use skep_api::{CustomObject, Object};
use skep_net_gateway::{Fault, GROUP, Gateway, Listener, spec::GatewaySpec};
use skep_state::{Change, DeleteOptions};

use super::{
    conditions::{Conditions, listed},
    service,
};
use crate::Context;

/// The most addresses that the schema allows.
const ADDRESSES_MAX: usize = 16;

/// Keeps the Service of a Gateway, and returns its status; `None` if it is another controller's.
pub(super) fn reconcile(
    ctx: &Context<'_>,
    object: &CustomObject,
    changes: &mut Vec<Change>,
) -> Option<Value> {
    let mut conditions = Conditions::new(ctx, object, object.field("status"));
    let Some(gateway) = Gateway::of(ctx.state, object) else {
        // It was skep's, if it has a Service.
        let service = Object::from(Gateway::service(ctx.state, object)?.clone());
        changes.push(Change::delete(&service, DeleteOptions::default()));
        let gone = Fault::new("Pending", "its GatewayClass is gone, or no longer skep's");
        for r#type in ["Accepted", "Programmed"] {
            conditions.set(r#type, Some(&gone), "");
        }
        return Some(json!({ "conditions": conditions.finish() }));
    };
    let listeners = gateway.listeners(ctx.state);
    let requested = accept(&gateway, &listeners, &mut conditions);
    let addresses = requested.and_then(|requested| service::reconcile(ctx, &gateway, &requested, changes));
    let idle = every(&listeners, Listener::obstacle)
        .map(|why| Fault::new("Invalid", format!("no listener can serve; {why}")));
    conditions.set(
        "Programmed",
        addresses.as_ref().err().or(idle.as_ref()),
        "the nodes' proxies serve it",
    );
    describe_tls(ctx, &gateway, &mut conditions);
    let counts = gateway.attached_routes(ctx.state);
    let listeners = listeners.iter().map(|listener| {
        let kinds = listener
            .spec
            .kinds()
            .map(|kind| json!({ "group": GROUP, "kind": kind.as_str() }));
        json!({
            "name": listener.spec.name,
            "attachedRoutes": counts.get(&listener.spec.name).unwrap_or(&0),
            "supportedKinds": Vec::from_iter(kinds),
            "conditions": listener_conditions(ctx, object, listener, addresses.as_ref().err()).finish(),
        })
    });
    let shown = addresses.iter().flatten().take(ADDRESSES_MAX);
    Some(json!({
        "addresses": Vec::from_iter(shown.map(|address| json!({ "type": address_type(address), "value": address }))),
        "conditions": conditions.finish(),
        "listeners": Vec::from_iter(listeners),
    }))
}

/// Sets `Accepted`, and returns the addresses that the Gateway asks for, or the fault for `Programmed`.
fn accept(
    gateway: &Gateway<'_>,
    listeners: &[Listener<'_>],
    conditions: &mut Conditions,
) -> Result<Vec<std::net::IpAddr>, Fault> {
    const PARTLY: &str = "ListenersNotValid";
    let none_valid =
        every(listeners, |listener| listener.refusal.as_ref()).map(|why| Fault::new(PARTLY, why));
    let requested = gateway
        .check()
        .and_then(|requested| none_valid.map_or(Ok(requested), Err));
    match (&requested, first(listeners, |listener| listener.refusal.as_ref())) {
        (Ok(_), Some(why)) => conditions.state("Accepted", true, PARTLY, &why),
        _ => conditions.set("Accepted", requested.as_ref().err(), &accepted(&gateway.spec)),
    }
    requested.map_err(|fault| Fault::new("Invalid", fault.message))
}

fn accepted(spec: &GatewaySpec) -> String {
    let has_options = spec
        .listeners
        .iter()
        .any(|listener| !listener.tls.options.is_empty());
    let has_sets = !["", "None"].contains(&spec.allowed_listeners.namespaces.from.as_str());
    let ignored = [
        (has_options, "; tls.options have no effect"),
        (has_sets, "; ListenerSets are not served"),
    ];
    let notes = ignored
        .into_iter()
        .filter(|(applies, _)| *applies)
        .map(|(_, note)| note);
    ["all listeners are valid"].into_iter().chain(notes).collect()
}

fn describe_tls(ctx: &Context<'_>, gateway: &Gateway<'_>, conditions: &mut Conditions) {
    if let Some(certificate) = gateway.client_certificate(ctx.state) {
        conditions.set(
            "ResolvedRefs",
            certificate.as_ref().err(),
            "the certificate for backends exists",
        );
    }
    let frontend = &gateway.spec.tls.frontend;
    let mut checks = frontend
        .per_port
        .iter()
        .map(|port| &port.tls)
        .chain([&frontend.default])
        .filter_map(|tls| tls.validation.as_ref());
    if checks.any(skep_net_gateway::spec::ClientValidation::is_insecure) {
        let message = "clients without a valid certificate are let in";
        conditions.state(
            "InsecureFrontendValidationMode",
            true,
            "ConfigurationChanged",
            message,
        );
    }
}

fn listener_conditions(
    ctx: &Context<'_>,
    gateway: &CustomObject,
    listener: &Listener<'_>,
    unreached: Option<&Fault>,
) -> Conditions {
    let before = listed(gateway, "listeners")
        .iter()
        .find(|status| status["name"] == listener.spec.name);
    let mut conditions = Conditions::new(ctx, gateway, before);
    conditions.set("Accepted", listener.refusal.as_ref(), "it is valid");
    conditions.set(
        "ResolvedRefs",
        listener.unresolved.as_ref(),
        "all that it names exists",
    );
    let invalid = listener
        .obstacle()
        .map(|fault| Fault::new("Invalid", &fault.message));
    let pending = unreached.map(|fault| Fault::new("Pending", &fault.message));
    conditions.set(
        "Programmed",
        invalid.or(pending).as_ref(),
        "the nodes' proxies serve it",
    );
    match &listener.conflict {
        Some(fault) => conditions.state("Conflicted", true, fault.reason, &fault.message),
        None => conditions.state(
            "Conflicted",
            false,
            "NoConflicts",
            "no other listener is in its way",
        ),
    }
    conditions
}

/// The first listener's fault, if each has one.
fn every<'a, 'b>(
    listeners: &'a [Listener<'b>],
    fault: impl Fn(&'a Listener<'b>) -> Option<&'a Fault>,
) -> Option<String> {
    first(listeners, &fault).filter(|_| listeners.iter().all(|listener| fault(listener).is_some()))
}

fn first<'a, 'b>(
    listeners: &'a [Listener<'b>],
    fault: impl Fn(&'a Listener<'b>) -> Option<&'a Fault>,
) -> Option<String> {
    listeners.iter().find_map(|listener| {
        Some(format!(
            "listener {}: {}",
            listener.spec.name,
            fault(listener)?.message
        ))
    })
}

/// A cloud gives its balancers names.
fn address_type(address: &str) -> &'static str {
    if address.parse::<std::net::IpAddr>().is_ok() {
        "IPAddress"
    } else {
        "Hostname"
    }
}
