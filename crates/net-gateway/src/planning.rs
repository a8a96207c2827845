//! Computes the [`Plan`] of an object from the cluster state.

use skep_api::Object;
use skep_state::State;

use crate::{BackendTlsPolicy, Gateway, GatewayKind, Name, Plan, Route, mesh, plan::Filter};

impl Plan {
    /// The object with a route's plan for the mesh, whose mutual TLS takes the place of BackendTLSPolicies.
    pub fn for_mesh(state: &State, name: &Name) -> Option<Object> {
        let route = name.get(state).filter(|route| mesh::has_service_parent(route))?;
        let mut plan = Route::of(state, route)?.into_mesh_plan()?;
        for rule in &mut plan.rules {
            remove_tls(&mut rule.filters);
            for backend in &mut rule.backends {
                remove_tls(&mut backend.filters);
                backend.target.iter_mut().for_each(|target| target.tls = None);
            }
        }
        Some(Self::Route(plan).with_key(mesh::plan_key(name)))
    }

    /// `None` if the object does not exist, or proxies have nothing to do for it.
    pub fn of(state: &State, name: &Name) -> Option<Self> {
        match name.kind {
            GatewayKind::Gateway => Gateway::get(state, &name.key)?.plan(state).map(Self::Gateway),
            GatewayKind::BackendTlsPolicy => {
                let tls = BackendTlsPolicy::of(name.get(state)?)?.check(state);
                Some(Self::BackendTls(tls.map_err(|fault| fault.message)))
            }
            _ => Route::of(state, name.get(state)?)?.into_plan().map(Self::Route),
        }
    }
}

fn remove_tls(filters: &mut [Filter]) {
    for filter in filters {
        if let Filter::Mirror(target, _) = filter {
            target.tls = None;
        }
    }
}
