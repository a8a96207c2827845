//! The ancestors in the status of a BackendTLSPolicy: the Gateways that it affects.

use skep_api::ObjectKey;
use skep_state::State;

use crate::{BackendTlsPolicy, Route, search::routes_to};

impl BackendTlsPolicy<'_> {
    /// The Gateways that have accepted a route to one of its Services, in order.
    pub fn gateways(&self, state: &State) -> Vec<ObjectKey> {
        let mut gateways = Vec::new();
        for (service, _) in self.targets() {
            let routes = routes_to(state, &service).into_iter();
            let plans = routes.filter_map(|name| Route::of(state, name.get(state)?)?.into_plan());
            for plan in plans {
                let mut backends = plan.rules.iter().flat_map(|rule| &rule.backends);
                if backends.any(|backend| {
                    backend
                        .target
                        .as_ref()
                        .is_ok_and(|target| target.service == service)
                }) {
                    gateways.extend(plan.attachments.into_iter().map(|attachment| attachment.gateway));
                }
            }
        }
        gateways.sort();
        gateways.dedup();
        gateways
    }
}
