//! Resolves a `backendRef` to the port of a Service, with its BackendTLSPolicy.

use skep_api::Service;

use crate::{Fault, GatewayKind, backend_tls, chains, plan::Target, references::Referrer, spec::Reference};

impl Referrer<'_> {
    pub(crate) fn backend(self, reference: &Reference) -> Result<Target, Fault> {
        if !reference.is("", "Service") {
            let message = format!(
                "backend {} is a {}: name a Service",
                reference.name,
                reference.kind_name()
            );
            return Err(Fault::new("InvalidKind", message));
        }
        let key = self.permitted(reference, "Service")?;
        let missing = |message| Fault::new("BackendNotFound", message);
        let service = self.state.get::<Service>(&key);
        let service = service.ok_or_else(|| missing(format!("Service {key} does not exist")))?;
        if service.external_name().is_some() {
            let message = format!(
                "Service {key} is an ExternalName, which could lead anywhere: name a Service with endpoints"
            );
            return Err(Fault::new("InvalidKind", message));
        }
        chains::check(self.state, service).map_err(|message| Fault::new("InvalidKind", message))?;
        let (transport, label) = match self.kind {
            GatewayKind::UdpRoute => (skep_api::Protocol::Udp, "UDP"),
            _ => (skep_api::Protocol::Tcp, "TCP"),
        };
        let number = reference.port.unwrap_or_default();
        let mut ports = service.spec.ports.iter();
        let port = ports.find(|port| port.port == i32::from(number) && port.protocol == transport);
        let port = port.ok_or_else(|| missing(format!("Service {key} has no {label} port {number}")))?;
        let is_http = matches!(self.kind, GatewayKind::HttpRoute | GatewayKind::GrpcRoute);
        let tls = is_http
            .then(|| backend_tls::of_port(self.state, &key, &port.name))
            .flatten();
        Ok(Target {
            service: key,
            port: number,
            tls,
        })
    }
}
