//! Follows references to certificates and authorities. A reference leads into another namespace only with a ReferenceGrant.

use skep_api::{ConfigMap, ObjectKey, Secret};
use skep_state::State;

use crate::{
    GROUP, GatewayKind,
    plan::KeyPair,
    spec::{self, GrantSpec, Reference},
};

/// The types of Secrets that may be named. The cluster's own keys have others.
const SECRET_TYPES: [&str; 3] = ["kubernetes.io/tls", "Opaque", ""];

/// The most bytes of one list of authorities.
const AUTHORITIES_BYTES_MAX: usize = 512 << 10;

/// Why a condition does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The reason that the Gateway API defines for it.
    pub reason: &'static str,
    /// The fault and its remedy.
    pub message: String,
}

impl Fault {
    /// A fault.
    pub fn new(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
        }
    }
}

/// The object that has the references.
#[derive(Clone, Copy)]
pub(crate) struct Referrer<'a> {
    pub(crate) state: &'a State,
    pub(crate) kind: GatewayKind,
    pub(crate) namespace: &'a str,
}

impl Referrer<'_> {
    /// `invalid` is the reason for all faults but a missing grant.
    pub(crate) fn key_pair(self, reference: &Reference, invalid: &'static str) -> Result<KeyPair, Fault> {
        if !reference.is("", "Secret") {
            let message = format!(
                "certificate {} is a {}: name a Secret",
                reference.name,
                reference.kind_name()
            );
            return Err(Fault::new(invalid, message));
        }
        let secret = self.permitted(reference, "Secret")?;
        let entry = |key, label| {
            pem(self.secret_entry(&secret, key), label).map_err(|why| {
            Fault::new(invalid, format!("`{key}` of Secret {secret} {why}: create it with `kubectl create secret tls`, or name an issuer"))
        })
        };
        let chain = entry("tls.crt", "CERTIFICATE")?;
        let key = entry("tls.key", "PRIVATE KEY")?;
        Ok(KeyPair { secret, chain, key })
    }

    /// The `ca.crt` of all references. `other_kind` is the reason for one that is neither ConfigMap nor Secret.
    pub(crate) fn authorities(
        self,
        references: &[Reference],
        other_kind: &'static str,
    ) -> Result<String, Fault> {
        let invalid = |message| Fault::new("InvalidCACertificateRef", message);
        let mut all = String::new();
        for reference in references {
            let Some(kind) = ["ConfigMap", "Secret"]
                .into_iter()
                .find(|kind| reference.is("", kind))
            else {
                let message = format!(
                    "authority {} is a {}: name a ConfigMap or a Secret",
                    reference.name,
                    reference.kind_name()
                );
                return Err(Fault::new(other_kind, message));
            };
            let key = self.permitted(reference, kind)?;
            let text = match kind {
                "Secret" => self.secret_entry(&key, "ca.crt"),
                _ => self
                    .state
                    .get::<ConfigMap>(&key)
                    .and_then(|map| map.data.get("ca.crt").cloned()),
            };
            all += &pem(text, "CERTIFICATE")
                .map_err(|why| invalid(format!("`ca.crt` of {kind} {key} {why}")))?;
            all.push('\n');
            if all.len() > AUTHORITIES_BYTES_MAX {
                return Err(invalid(format!(
                    "the authorities have more than {AUTHORITIES_BYTES_MAX} bytes: name fewer"
                )));
            }
        }
        Ok(all)
    }

    fn secret_entry(self, key: &ObjectKey, entry: &str) -> Option<String> {
        let secret = self
            .state
            .get::<Secret>(key)
            .filter(|secret| SECRET_TYPES.contains(&secret.r#type.as_str()))?;
        let bytes = secret.bytes(entry)?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Checked before the object is looked up, so that a status does not reveal what another namespace has.
    pub(crate) fn permitted(self, reference: &Reference, kind: &str) -> Result<ObjectKey, Fault> {
        let key = reference.key(self.namespace);
        let is_from = |from: &Reference| {
            from.is(GROUP, self.kind.as_str()) && from.namespace.as_deref() == Some(self.namespace)
        };
        let is_to = |to: &Reference| to.is("", kind) && (to.name.is_empty() || to.name == key.name);
        let is_granted = || {
            let grants = GatewayKind::ReferenceGrant.list(self.state, Some(&key.namespace));
            let mut grants = grants.filter_map(|grant| spec::of::<GrantSpec>(grant).ok());
            grants.any(|grant| grant.from.iter().any(is_from) && grant.to.iter().any(is_to))
        };
        if key.namespace == self.namespace || is_granted() {
            return Ok(key);
        }
        let message = format!(
            "{kind} {key} is in another namespace: create a ReferenceGrant there, from the kind {} in namespace {}",
            self.kind, self.namespace
        );
        Err(Fault::new("RefNotPermitted", message))
    }
}

/// The text, if it has a PEM section whose label ends like this. The proxy parses the content, and reports its faults as events.
fn pem(text: Option<String>, label: &str) -> Result<String, &'static str> {
    let text = text.ok_or("does not exist")?;
    let text = text.trim_start_matches('\u{feff}');
    let end = format!("{label}-----");
    let has = |start: &str| {
        text.lines()
            .any(|line| line.starts_with(start) && line.trim_end().ends_with(&end))
    };
    (has("-----BEGIN ") && has("-----END "))
        .then(|| text.to_owned())
        .ok_or("is not in PEM")
}
