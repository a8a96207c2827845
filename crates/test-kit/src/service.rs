//! Services.

use skep_api::{IntOrString, Protocol, Service, ServicePort, ServiceSpec, ServiceStatus, ServiceType};

use crate::meta::{builder, meta};

/// Builds a [`Service`] of type ClusterIP that selects pods by the label `app`, and has no port and no address yet.
#[derive(Clone, Debug)]
pub struct ServiceBuilder(pub(crate) Service);

builder!(ServiceBuilder, Service);

/// A service in the namespace `default` that selects `app: NAME`.
pub fn service(name: &str) -> ServiceBuilder {
    let spec = ServiceSpec {
        selector: [("app".to_owned(), name.to_owned())].into(),
        ..ServiceSpec::default()
    };
    ServiceBuilder(Service {
        metadata: meta("default", name),
        spec,
        status: ServiceStatus::default(),
    })
}

impl ServiceBuilder {
    /// Sets its type.
    #[must_use]
    pub fn of_type(mut self, r#type: ServiceType) -> Self {
        self.0.spec.r#type = r#type;
        self
    }

    /// Selects no pods: its endpoints are the user's.
    #[must_use]
    pub fn without_selector(mut self) -> Self {
        self.0.spec.selector.clear();
        self
    }

    /// Sets its virtual IP; `None` makes it headless.
    #[must_use]
    pub fn cluster_ip(mut self, address: &str) -> Self {
        self.0.spec.cluster_ip = address.to_owned();
        self.0.spec.cluster_ips = vec![address.to_owned()];
        self
    }

    /// Adds a TCP port that leads to a port of the pods, by number or name.
    #[must_use]
    pub fn port(mut self, name: &str, port: i32, target: impl Into<IntOrString>) -> Self {
        self.0.spec.ports.push(ServicePort {
            name: name.to_owned(),
            port,
            target_port: Some(target.into()),
            ..ServicePort::default()
        });
        self
    }

    /// Changes the protocol of the port that was added last.
    #[must_use]
    pub fn protocol(mut self, protocol: Protocol) -> Self {
        if let Some(port) = self.0.spec.ports.last_mut() {
            port.protocol = protocol;
        }
        self
    }

    /// Asks for a port of every node for the port that was added last.
    #[must_use]
    pub fn node_port(mut self, number: i32) -> Self {
        if let Some(port) = self.0.spec.ports.last_mut() {
            port.node_port = number;
        }
        self
    }
}
