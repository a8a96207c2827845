//! Gateways of skep's classes.

use std::net::IpAddr;

use skep_api::{CustomObject, ObjectKey, Service, hash, names};
use skep_state::State;

use crate::{
    Fault, GatewayKind, Listener,
    plan::{GatewayPlan, KeyPair},
    references::Referrer,
    spec::GatewaySpec,
};

/// The `controllerName` of the classes that skep serves.
pub const CONTROLLER: &str = "skep.io/gateway";

/// The most bytes of certificates, keys and authorities in the plan of a Gateway.
const TLS_BYTES_MAX: usize = 1 << 20;

/// A Gateway whose class names skep.
#[derive(Debug)]
pub struct Gateway<'a> {
    /// The object.
    pub object: &'a CustomObject,
    /// The parsed `spec`.
    pub spec: GatewaySpec,
    class: Result<(), Fault>,
}

/// Whether a GatewayClass is accepted; `None` if it is another controller's.
pub fn check_class(class: &CustomObject) -> Option<Result<(), Fault>> {
    let is_own = class
        .field("spec.controllerName")
        .is_some_and(|name| name == CONTROLLER);
    is_own.then(|| match class.field("spec.parametersRef") {
        Some(_) => Err(no_parameters(&format!(
            "spec.parametersRef from GatewayClass {}",
            class.metadata.name
        ))),
        None => Ok(()),
    })
}

impl<'a> Gateway<'a> {
    /// `None` if it does not exist, or is another controller's.
    pub fn get(state: &'a State, key: &ObjectKey) -> Option<Self> {
        Self::of(state, GatewayKind::Gateway.named(key.clone()).get(state)?)
    }

    /// `None` if the object is no Gateway, or another controller's.
    pub fn of(state: &State, object: &'a CustomObject) -> Option<Self> {
        let spec = GatewaySpec::of(object)?;
        let class = GatewayKind::GatewayClass.named(ObjectKey::cluster(&spec.gateway_class_name));
        let class = check_class(class.get(state)?)?;
        Some(Self { object, spec, class })
    }

    /// Checks all but the listeners, and returns the addresses that it asks for.
    ///
    /// # Errors
    /// The fault for the condition `Accepted`.
    pub fn check(&self) -> Result<Vec<IpAddr>, Fault> {
        self.class.clone()?;
        if self.spec.infrastructure.parameters_ref.is_some() {
            return Err(no_parameters("spec.infrastructure.parametersRef"));
        }
        let mut addresses = Vec::new();
        for (index, address) in self.spec.addresses.iter().enumerate() {
            let is_ip = address.r#type.as_deref().is_none_or(|name| name == "IPAddress");
            match address.value.parse() {
                Ok(address) if is_ip => addresses.push(address),
                _ if is_ip && address.value.is_empty() => {}
                _ => {
                    let message = format!(
                        "spec.addresses[{index}] is no IP address: state one of an AddressPool, or none"
                    );
                    return Err(Fault::new("UnsupportedAddress", message));
                }
            }
        }
        Ok(addresses)
    }

    /// The listeners, with their conflicts and certificates resolved.
    pub fn listeners(&self, state: &State) -> Vec<Listener<'_>> {
        let mut bytes_left = TLS_BYTES_MAX;
        let listeners = self.spec.listeners.iter();
        listeners
            .map(|spec| Listener::check(self.referrer(state), &self.spec, spec, &mut bytes_left))
            .collect()
    }

    /// The certificate for backends; `None` if it names none.
    pub fn client_certificate(&self, state: &State) -> Option<Result<KeyPair, Fault>> {
        let reference = self.spec.tls.backend.client_certificate_ref.as_ref()?;
        Some(
            self.referrer(state)
                .key_pair(reference, "InvalidClientCertificateRef"),
        )
    }

    /// The key of the Service that gives the Gateway of this key its address.
    pub fn service_key(gateway: &ObjectKey) -> ObjectKey {
        let mut name = format!("{}-gateway", gateway.name);
        if names::dns_1035_label(&name).is_some() {
            let start: String = gateway.name.replace('.', "-").chars().take(45).collect();
            name = format!(
                "gateway-{start}-{}",
                hash::word(hash::fnv(&[gateway.name.as_bytes()]), 8)
            );
        }
        ObjectKey::new(&gateway.namespace, name)
    }

    /// The Service that a Gateway owns.
    pub fn service<'b>(state: &'b State, gateway: &CustomObject) -> Option<&'b Service> {
        let service = state.get::<Service>(&Self::service_key(&gateway.metadata.key()))?;
        (service.metadata.controller()?.uid == gateway.metadata.uid).then_some(service)
    }

    pub(crate) fn plan(&self, state: &State) -> Option<GatewayPlan> {
        self.check().ok()?;
        let service = Self::service(state, self.object)?;
        let meta = &self.object.metadata;
        let listeners = self.listeners(state).into_iter();
        Some(GatewayPlan {
            uid: meta.uid.clone(),
            access_log: meta
                .annotations
                .get(skep_api::marks::ACCESS_LOG)
                .is_some_and(|value| value == "true"),
            client_certificate: self.client_certificate(state).and_then(Result::ok),
            listeners: listeners
                .filter_map(|listener| listener.into_plan(service))
                .collect(),
        })
    }

    fn referrer<'b>(&'b self, state: &'b State) -> Referrer<'b> {
        Referrer {
            state,
            kind: GatewayKind::Gateway,
            namespace: &self.object.metadata.namespace,
        }
    }
}

fn no_parameters(field: &str) -> Fault {
    Fault::new(
        "InvalidParameters",
        format!("skep has no kind of parameters: remove {field}"),
    )
}
