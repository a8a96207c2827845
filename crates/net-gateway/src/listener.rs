//! The listeners of a Gateway: their conflicts, certificates, and the routes that they allow.

use skep_api::{Namespace, ObjectKey, Service};
use skep_state::State;

use crate::{
    Fault, GROUP, GatewayKind,
    plan::{KeyPair, ListenerPlan, Protocol},
    references::Referrer,
    spec::{GatewaySpec, ListenerSpec},
};

/// A listener, with the faults that its conditions report.
#[derive(Debug)]
pub struct Listener<'a> {
    /// The entry of `spec.listeners`.
    pub spec: &'a ListenerSpec,
    /// For the condition `Accepted`.
    pub refusal: Option<Fault>,
    /// For `Conflicted`.
    pub conflict: Option<Fault>,
    /// For `ResolvedRefs`.
    pub unresolved: Option<Fault>,
    certificates: Vec<KeyPair>,
    client_authorities: Option<String>,
    suggested_authorities: Option<String>,
}

impl<'a> Listener<'a> {
    /// `bytes_left` is the bytes of certificates that the Gateway may still have.
    pub(crate) fn check(
        referrer: Referrer<'_>,
        gateway: &GatewaySpec,
        spec: &'a ListenerSpec,
        bytes_left: &mut usize,
    ) -> Self {
        let conflict = gateway
            .listeners
            .iter()
            .find_map(|other| spec.conflict_with(other));
        let unsupported = spec.protocol().is_none().then(|| {
            let message = format!(
                "the protocol {} is not served: use HTTP, HTTPS, TLS, TCP or UDP",
                spec.protocol
            );
            Fault::new("UnsupportedProtocol", message)
        });
        let mut listener = Self {
            spec,
            refusal: unsupported.or(conflict.clone()),
            conflict,
            unresolved: None,
            certificates: Vec::new(),
            client_authorities: None,
            suggested_authorities: None,
        };
        if spec.protocol().is_some_and(Protocol::is_terminated) {
            listener.unresolved = listener.resolve_tls(referrer, gateway, bytes_left).err();
        }
        listener.unresolved = listener.unresolved.or_else(|| spec.invalid_kind());
        listener
    }

    /// Its protocol, if it is to have a port: also without certificates, so that its hosts do not fall to another listener.
    pub fn open_protocol(&self) -> Option<Protocol> {
        self.spec.protocol().filter(|_| self.conflict.is_none())
    }

    /// The reason why it serves nothing, whatever the Gateway's address.
    pub fn obstacle(&self) -> Option<&Fault> {
        let lacks_certificate =
            self.spec.protocol().is_some_and(Protocol::is_terminated) && self.certificates.is_empty();
        self.refusal
            .as_ref()
            .or(self.unresolved.as_ref().filter(|_| lacks_certificate))
    }

    pub(crate) fn into_plan(self, service: &Service) -> Option<ListenerPlan> {
        let protocol = self.open_protocol()?;
        let spec = self.spec;
        let mut ports = service.spec.ports.iter();
        let port =
            ports.find(|port| port.port == i32::from(spec.port) && port.protocol == protocol.transport())?;
        Some(ListenerPlan {
            name: spec.name.clone(),
            hostname: spec.hostname.clone(),
            protocol,
            port: spec.port,
            node_port: u16::try_from(port.node_port).ok().filter(|port| *port != 0)?,
            certificates: self.certificates,
            client_authorities: self.client_authorities,
            suggested_authorities: self.suggested_authorities,
        })
    }

    /// Keeps the certificates that can be used, and returns the first fault.
    fn resolve_tls(
        &mut self,
        referrer: Referrer<'_>,
        gateway: &GatewaySpec,
        bytes_left: &mut usize,
    ) -> Result<(), Fault> {
        const INVALID: &str = "InvalidCertificateRef";
        let mut take = |bytes: usize| {
            let full = || Fault::new(INVALID, "the certificates of the Gateway exceed 1 MiB: divide it");
            bytes_left
                .checked_sub(bytes)
                .map(|left| *bytes_left = left)
                .ok_or_else(full)
        };
        let frontend = &gateway.tls.frontend;
        let of_port = frontend.per_port.iter().find(|one| one.port == self.spec.port);
        let validation = of_port
            .map_or(&frontend.default, |one| &one.tls)
            .validation
            .as_ref();
        if let Some(validation) = validation.filter(|_| self.spec.protocol() == Some(Protocol::Https)) {
            let authorities =
                referrer.authorities(&validation.ca_certificate_refs, "InvalidCACertificateKind");
            let authorities = authorities.inspect_err(|fault| {
                self.refusal
                    .get_or_insert(Fault::new("NoValidCACertificate", &fault.message));
            })?;
            take(authorities.len())?;
            match validation.is_insecure() {
                true => self.suggested_authorities = Some(authorities),
                false => self.client_authorities = Some(authorities),
            }
        }
        let references = &self.spec.tls.certificate_refs;
        let mut fault = references
            .is_empty()
            .then(|| Fault::new(INVALID, "name a Secret in tls.certificateRefs"));
        for reference in references {
            match referrer.key_pair(reference, INVALID) {
                Ok(pair) => {
                    take(pair.chain.len() + pair.key.len())?;
                    self.certificates.push(pair);
                }
                Err(found) => fault = fault.or(Some(found)),
            }
        }
        fault.map_or(Ok(()), Err)
    }
}

impl ListenerSpec {
    /// `None` for one that skep does not serve.
    pub fn protocol(&self) -> Option<Protocol> {
        Some(match self.protocol.as_str() {
            "HTTP" => Protocol::Http,
            "HTTPS" => Protocol::Https,
            "TLS" if self.tls.mode == "Passthrough" => Protocol::TlsPassthrough,
            "TLS" => Protocol::TlsTerminate,
            "TCP" => Protocol::Tcp,
            "UDP" => Protocol::Udp,
            _ => return None,
        })
    }

    /// The kinds of routes that may attach.
    pub fn kinds(&self) -> impl Iterator<Item = GatewayKind> {
        let stated = &self.allowed_routes.kinds;
        let possible = self.possible_kinds().iter().copied();
        possible.filter(|kind| stated.is_empty() || stated.iter().any(|one| one.is(GROUP, kind.as_str())))
    }

    /// True if routes of `namespace` may attach to this listener of a Gateway in `own`.
    pub(crate) fn allows_namespace(&self, state: &State, own: &str, namespace: &str) -> bool {
        let allowed = &self.allowed_routes.namespaces;
        match allowed.from.as_str() {
            "All" => true,
            "Selector" => {
                let object = state.get::<Namespace>(&ObjectKey::cluster(namespace));
                let mut labels = object.map_or_default(|object| object.metadata.labels.clone());
                labels.insert("kubernetes.io/metadata.name".to_owned(), namespace.to_owned());
                allowed
                    .selector
                    .as_ref()
                    .is_some_and(|selector| selector.matches(&labels))
            }
            _ => own == namespace,
        }
    }

    fn possible_kinds(&self) -> &'static [GatewayKind] {
        match self.protocol() {
            Some(Protocol::Http | Protocol::Https) => &[GatewayKind::HttpRoute, GatewayKind::GrpcRoute],
            Some(Protocol::TlsPassthrough | Protocol::TlsTerminate) => &[GatewayKind::TlsRoute],
            Some(Protocol::Tcp) => &[GatewayKind::TcpRoute],
            Some(Protocol::Udp) => &[GatewayKind::UdpRoute],
            None => &[],
        }
    }

    fn invalid_kind(&self) -> Option<Fault> {
        let possible = self.possible_kinds();
        let mut stated = self.allowed_routes.kinds.iter();
        let other = stated.find(|one| !possible.iter().any(|kind| one.is(GROUP, kind.as_str())))?;
        let message = format!(
            "a listener for {} takes no {}: remove it from allowedRoutes.kinds",
            self.protocol,
            other.kind_name()
        );
        Some(Fault::new("InvalidRouteKinds", message))
    }

    fn conflict_with(&self, other: &Self) -> Option<Fault> {
        let own = self.protocol()?;
        let theirs = other.protocol()?;
        if std::ptr::eq(self, other) || self.port != other.port || own.transport() != theirs.transport() {
            return None;
        }
        let name = &other.name;
        let port = self.port;
        if own != theirs && !(own.is_tls() && theirs.is_tls()) {
            let message = format!(
                "listener {name} has port {port} with the protocol {}: give one of them another port",
                other.protocol
            );
            return Some(Fault::new("ProtocolConflict", message));
        }
        let message =
            || format!("listener {name} has port {port} with the same hostname: change one of them");
        (self.hostname == other.hostname).then(|| Fault::new("HostnameConflict", message()))
    }
}
