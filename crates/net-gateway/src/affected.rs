//! The objects whose conditions or plans a change of the state may alter. The answer may name too many, never too few.

use skep_api::{CustomObject, EndpointSlice, Kind, Object, ObjectKey};
use skep_state::{State, StateEvent};

use crate::{
    BackendTlsPolicy, Gateway,
    GatewayKind::{self, BackendTlsPolicy as Policy, GatewayClass, ReferenceGrant},
    Name, chains,
    kind::custom,
    search::{mentions, names, parent_keys, routes_to},
    spec::{self, GrantSpec},
};

/// All objects that have conditions or a plan.
pub fn all(state: &State) -> Vec<Name> {
    let kinds = [GatewayClass, GatewayKind::Gateway, Policy]
        .into_iter()
        .chain(GatewayKind::ROUTES);
    names(state, kinds, None, |_| true)
}

/// The objects to reconcile after an event, which `state` includes; names may repeat, or be of objects that are gone.
pub fn affected(state: &State, event: &StateEvent) -> Vec<Name> {
    let key = &*event.key;
    if let Some(kind) = GatewayKind::of(event.kind) {
        let mut found = vec![kind.named(key.clone())];
        let versions = [&event.before, &event.after].map(|object| object.as_deref().and_then(custom));
        let [before, after] = versions.map(|object| object.map(|object| object.field("spec")));
        for object in versions.into_iter().flatten() {
            let parents = parent_keys(object).filter(|_| kind.is_route());
            found.extend(parents.map(|key| GatewayKind::Gateway.named(key)));
            if before != after {
                found.extend(dependents(state, kind, object));
            }
        }
        return found;
    }
    let gateways = |namespace, is_chosen: &dyn Fn(&CustomObject) -> bool| {
        names(state, [GatewayKind::Gateway], namespace, is_chosen)
    };
    let with_service = |name: &str| {
        gateways(Some(&key.namespace), &|gateway| {
            Gateway::service_key(&gateway.metadata.key()).name == name
        })
    };
    match event.kind {
        Kind::Secret | Kind::ConfigMap => names(state, [GatewayKind::Gateway, Policy], None, |object| {
            mentions(object, &key.name)
        }),
        Kind::Service if differs(event, backend_facts) => {
            [with_service(&key.name), routes_to(state, key)].concat()
        }
        Kind::Service => with_service(&key.name),
        Kind::EndpointSlice => {
            let slice = event.after.as_deref().or(event.before.as_deref());
            let service = slice.and_then(|slice| slice.meta().labels.get(EndpointSlice::SERVICE_NAME));
            service.map_or_default(|name| with_service(name))
        }
        Kind::Namespace if differs(event, |namespace| Some(&namespace.meta().labels)) => {
            let own = names(state, GatewayKind::ROUTES, Some(&key.name), |_| true);
            [own, names(state, [GatewayKind::Gateway, Policy], None, |_| true)].concat()
        }
        _ => Vec::new(),
    }
}

fn dependents(state: &State, kind: GatewayKind, object: &CustomObject) -> Vec<Name> {
    let policies = |namespace| names(state, [Policy], namespace, |_| true);
    match kind {
        GatewayClass => all(state),
        GatewayKind::Gateway => {
            let routes = names(state, GatewayKind::ROUTES, None, |route| {
                mentions(route, &object.metadata.name)
            });
            let class = GatewayClass.named(ObjectKey::cluster(object.text("spec.gatewayClassName")));
            [routes, policies(None), vec![class]].concat()
        }
        ReferenceGrant => {
            let kinds = || [GatewayKind::Gateway].into_iter().chain(GatewayKind::ROUTES);
            let from = spec::of::<GrantSpec>(object).unwrap_or_default().from;
            let users = from
                .iter()
                .flat_map(|from| names(state, kinds(), from.namespace.as_deref(), |_| true));
            users.chain(policies(Some(&object.metadata.namespace))).collect()
        }
        Policy => {
            let policy = BackendTlsPolicy::of(object);
            let routes = policy
                .iter()
                .flat_map(BackendTlsPolicy::targets)
                .flat_map(|(service, _)| routes_to(state, &service));
            routes.chain(policies(Some(&object.metadata.namespace))).collect()
        }
        _ => {
            let mut found = names(state, [Policy], None, |policy| {
                BackendTlsPolicy::of(policy).is_some_and(|policy| {
                    policy
                        .targets()
                        .any(|(service, _)| mentions(object, &service.name))
                })
            });
            if chains::leads_to_a_gateway(state, object) {
                found.extend(
                    parent_keys(object).flat_map(|key| routes_to(state, &Gateway::service_key(&key))),
                );
            }
            found
        }
    }
}

fn backend_facts(object: &Object) -> Option<impl PartialEq + use<'_>> {
    match object {
        Object::Service(service) => Some((
            &service.spec.ports,
            service.external_name(),
            service.metadata.controller(),
        )),
        _ => None,
    }
}

fn differs<'a, T: PartialEq>(event: &'a StateEvent, facts: impl Fn(&'a Object) -> Option<T>) -> bool {
    event.before.as_deref().and_then(&facts) != event.after.as_deref().and_then(&facts)
}
