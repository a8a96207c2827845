//! Computes the [`Plan`] of an object from the cluster state.

use skep_state::State;

use crate::{BackendTlsPolicy, Gateway, GatewayKind, Name, Plan, Route};

impl Plan {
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
