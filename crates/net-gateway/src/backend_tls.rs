//! BackendTLSPolicies: which one applies to a port, and the check that it asks for.

use skep_api::{CustomObject, ObjectKey};
use skep_state::State;

use crate::{
    Fault, GatewayKind,
    plan::BackendTls,
    references::Referrer,
    spec::{self, PolicySpec, Reference},
};

/// A BackendTLSPolicy.
#[derive(Debug)]
pub struct BackendTlsPolicy<'a> {
    object: &'a CustomObject,
    spec: PolicySpec,
}

impl<'a> BackendTlsPolicy<'a> {
    /// `None` if its fields are not those of the API.
    pub fn of(object: &'a CustomObject) -> Option<Self> {
        Some(Self {
            object,
            spec: spec::of(object).ok()?,
        })
    }

    /// The check of the backend's certificate.
    ///
    /// # Errors
    /// An authority cannot be used; no connection is made then.
    pub fn check(&self, state: &State) -> Result<BackendTls, Fault> {
        let validation = &self.spec.validation;
        if validation.ca_certificate_refs.is_empty() && validation.well_known.as_deref() != Some("System") {
            return Err(Fault::new(
                "InvalidCACertificateRef",
                "no authority is known: state caCertificateRefs, or `wellKnownCACertificates: System`",
            ));
        }
        let referrer = Referrer {
            state,
            kind: GatewayKind::BackendTlsPolicy,
            namespace: &self.object.metadata.namespace,
        };
        Ok(BackendTls {
            hostname: validation.hostname.clone(),
            authorities: referrer.authorities(&validation.ca_certificate_refs, "InvalidKind")?,
            names: validation.subject_alt_names.clone(),
        })
    }

    /// The fault if an older policy has one of its targets.
    pub fn conflict(&self, state: &State) -> Option<Fault> {
        self.targets().find_map(|(service, section)| {
            let winner =
                oldest(state, &service, section).filter(|key| key.name != self.object.metadata.name)?;
            let message =
                format!("BackendTLSPolicy {winner} is older, and has the target {service} too: remove one");
            Some(Fault::new("Conflicted", message))
        })
    }

    /// Its Services, each with the name of a port or none.
    pub(crate) fn targets(&self) -> impl Iterator<Item = (ObjectKey, Option<&str>)> {
        let services = self
            .spec
            .target_refs
            .iter()
            .filter(|target: &&Reference| target.is("", "Service"));
        services.map(|target| {
            (
                ObjectKey::new(&self.object.metadata.namespace, &target.name),
                target.section_name.as_deref(),
            )
        })
    }
}

/// The policy for a port: one that names it, else one for the whole Service.
pub(crate) fn of_port(state: &State, service: &ObjectKey, port: &str) -> Option<ObjectKey> {
    oldest(state, service, Some(port)).or_else(|| oldest(state, service, None))
}

fn oldest(state: &State, service: &ObjectKey, section: Option<&str>) -> Option<ObjectKey> {
    let policies = GatewayKind::BackendTlsPolicy
        .list(state, Some(&service.namespace))
        .filter_map(BackendTlsPolicy::of);
    let competing = policies.filter(|policy| {
        policy
            .targets()
            .any(|target| target.0 == *service && target.1 == section)
    });
    let first = competing.min_by_key(|policy| policy.object.metadata.creation_timestamp)?;
    Some(first.object.metadata.key())
}
