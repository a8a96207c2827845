//! The rules of the routes whose parents are Services, and the endpoints of their backends.

use std::{collections::BTreeSet, sync::Arc};

use skep_api::{Kind, Object, ObjectKey, ServiceBackendPort};
use skep_net_gateway::{Name, Plan, mesh::listener, plan::RoutePlan};

use super::{
    gateways::{Gateways, PAUSE_MAX},
    services::Services,
};
use crate::{
    annotations::Options,
    routes::{
        Route, Router,
        gateway::{Backend, Rule, Rules},
    },
};

/// Changes take effect at [`Self::settle`].
#[derive(Default)]
pub(crate) struct MeshTables {
    routes: Gateways,
    services: Services,
    touched: BTreeSet<ObjectKey>,
}

impl MeshTables {
    pub(crate) fn put(&mut self, object: &Object) {
        match object {
            Object::Service(service) => {
                self.services.put(service);
                self.touched.insert(service.metadata.key());
            }
            Object::EndpointSlice(slice) => self.touched.extend(self.services.put_slice(slice)),
            _ => {}
        }
    }

    pub(crate) fn remove(&mut self, kind: Kind, key: &ObjectKey) {
        match kind {
            Kind::Service => {
                self.services.remove(key);
                self.touched.insert(key.clone());
            }
            Kind::EndpointSlice => self.touched.extend(self.services.remove_slice(key)),
            _ => {}
        }
    }

    pub(crate) fn put_route(&mut self, name: Name, plan: Option<RoutePlan>) {
        self.routes.put(name, plan.map(Plan::Route));
    }

    pub(crate) fn settle(&mut self, router: &Router) {
        self.routes.settle(&mut self.services, router);
        self.routes.drop_unused_tables();
        for service in std::mem::take(&mut self.touched) {
            self.services.refresh(&service);
        }
    }

    /// The routes of the client's namespace hide those of the Service's.
    pub(crate) fn rules(&self, service: &ObjectKey, port: u16, clients: &str) -> Option<Rules> {
        [Some(clients), None]
            .into_iter()
            .find_map(|clients| self.routes.rules(service, listener(port.into(), clients)))
    }

    /// The rule for a connection that has outlasted its routes: all requests go to the Service itself.
    pub(crate) fn direct(&mut self, service: &ObjectKey, port: u16) -> Rule {
        let port = ServiceBackendPort {
            number: port.into(),
            ..ServiceBackendPort::default()
        };
        let route = Route::plain(
            service,
            "",
            Arc::new(Options::streaming(PAUSE_MAX)),
            self.services.upstream(service, &port),
        );
        Rule {
            filters: Vec::new(),
            backends: vec![Backend {
                weight: 1,
                filters: Vec::new(),
                route: Arc::new(route),
            }],
            timeout: None,
        }
    }
}
