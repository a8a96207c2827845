//! Routes whose parent is a Service (GEP-1294). The proxies for mutual TLS apply them at the client.
//!
//! A port of the Service stands in the place of a listener. Plans have keys of their own, so that a node's proxy for Gateways and
//! its netd each get only their routes.

use skep_api::{
    CustomObject, Namespace, ObjectKey, Protocol, Service, ServicePort,
    mtls::{LABEL, Mode},
};

use crate::{Fault, GatewayKind, Name, plan::Attachment, references::Referrer, spec::Reference};

/// The first format whose agents apply these routes.
pub const SINCE: u32 = 22;
/// The kinds that may have a Service as their parent.
pub const KINDS: [GatewayKind; 2] = [GatewayKind::HttpRoute, GatewayKind::GrpcRoute];
const KEY_PREFIX: &str = "mesh.";
/// The values of `appProtocol`, and the first words of port names, that stand for HTTP without TLS.
const HTTP: [&str; 6] = [
    "http",
    "http2",
    "h2c",
    "grpc",
    "kubernetes.io/h2c",
    "kubernetes.io/ws",
];

/// The key of a route's plan for the mesh.
pub fn plan_key(route: &Name) -> ObjectKey {
    let mut key = route.to_key();
    key.name.insert_str(0, KEY_PREFIX);
    key
}

/// The reverse of [`plan_key`]; `None` for other plans.
pub fn route_of(key: &ObjectKey) -> Option<Name> {
    Name::from_key(&ObjectKey::new(
        &key.namespace,
        key.name.strip_prefix(KEY_PREFIX)?,
    ))
}

/// The [`Attachment::listener`] of a port, for all clients or for those of one namespace.
pub fn listener(port: i32, clients: Option<&str>) -> String {
    match clients {
        Some(namespace) => format!("port {port} for clients in namespace {namespace}"),
        None => format!("port {port}"),
    }
}

/// True if a parent of the route is a Service.
pub fn has_service_parent(route: &CustomObject) -> bool {
    let parents = route
        .field("spec.parentRefs")
        .and_then(|parents| parents.as_array());
    parents.is_some_and(|parents| parents.iter().any(|parent| parent["kind"] == "Service"))
}

pub(crate) fn is_service(parent: &Reference) -> bool {
    parent.kind.as_deref() == Some("Service")
}

impl Referrer<'_> {
    pub(crate) fn is_in_mesh(self) -> bool {
        self.state
            .get::<Namespace>(&ObjectKey::cluster(self.namespace))
            .and_then(Mode::of)
            .is_some()
    }

    /// A route in another namespace than its Service applies only to the clients of its own.
    pub(crate) fn attach_to_service(self, parent: &Reference) -> Result<Vec<Attachment>, Fault> {
        let key = parent.key(self.namespace);
        let ports = self
            .service_ports(parent, &key)
            .map_err(|message| Fault::new("NoMatchingParent", message))?;
        let clients = Some(self.namespace).filter(|namespace| *namespace != key.namespace);
        let attachment = |port| Attachment {
            gateway: key.clone(),
            listener: listener(port, clients),
            hostnames: vec![String::new()],
        };
        Ok(ports.into_iter().map(attachment).collect())
    }

    fn service_ports(self, parent: &Reference, key: &ObjectKey) -> Result<Vec<i32>, String> {
        // Linkerd's routes have the group `core`.
        if !matches!(parent.group.as_deref(), Some("" | "core")) {
            return Err("the parent is no Service of Kubernetes: write `group: \"\"`".to_owned());
        }
        if !KINDS.contains(&self.kind) {
            return Err("a Service takes only an HTTPRoute or a GRPCRoute".to_owned());
        }
        if !self.is_in_mesh() {
            return Err(format!(
                "namespace {0} is not in the mesh: skep label namespace {0} {LABEL}=permissive",
                self.namespace
            ));
        }
        let service = self
            .state
            .get::<Service>(key)
            .ok_or_else(|| format!("Service {key} does not exist"))?;
        if service.is_headless() || service.external_name().is_some() {
            return Err(format!(
                "Service {key} has no cluster IP, by which its connections are recognized"
            ));
        }
        let mut ports = Vec::from_iter(service.spec.ports.iter().filter(|port| is_selected(port, parent)));
        // Another protocol at a routed port would break.
        if ports.len() > 1 {
            ports.retain(|port| is_http(port));
        }
        if ports.is_empty() {
            return Err(format!(
                "Service {key} has no such port for HTTP: state the `port` of the parent"
            ));
        }
        Ok(ports.iter().map(|port| port.port).collect())
    }
}

fn is_selected(port: &ServicePort, parent: &Reference) -> bool {
    port.protocol == Protocol::Tcp
        && parent.port.is_none_or(|number| i32::from(number) == port.port)
        && parent.section_name.as_ref().is_none_or(|name| *name == port.name)
}

fn is_http(port: &ServicePort) -> bool {
    let word = port
        .app_protocol
        .as_deref()
        .or_else(|| port.name.split('-').next());
    word.is_some_and(|word| HTTP.iter().any(|known| known.eq_ignore_ascii_case(word)))
}
