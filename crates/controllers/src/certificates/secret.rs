//! The secrets of Certificates: whose they are, and what they look like.

use skep_admission::certificates::CERTIFICATE_NAME;
use skep_api::marks::{ISSUED_FOR, SECRET_TEMPLATE};
use skep_api::{
    Certificate, CertificatePrivateKey, CertificateSecretTemplate, ObjectKey, ObjectMeta, Secret, StringMap,
    hash::{fnv, word},
};
use skep_state::State;

/// The type of secrets with a certificate and its key.
pub const TLS_SECRET: &str = "kubernetes.io/tls";

const ISSUER: &str = "cert-manager.io/issuer-name";
const ISSUER_KIND: &str = "cert-manager.io/issuer-kind";
const ISSUER_GROUP: &str = "cert-manager.io/issuer-group";

/// The secret with these entries: a new one, or the present one with what it has besides.
pub fn filled(certificate: &Certificate, present: Option<&Secret>, data: StringMap) -> Secret {
    let mut secret = present.cloned().unwrap_or_else(|| Secret {
        metadata: ObjectMeta {
            name: certificate.spec.secret_name.clone(),
            namespace: certificate.metadata.namespace.clone(),
            ..ObjectMeta::default()
        },
        r#type: TLS_SECRET.to_owned(),
        ..Secret::default()
    });
    // The certificate may have come with one before.
    secret.data.remove("ca.crt");
    secret.data.extend(data);
    let issuer = &certificate.spec.issuer_ref;
    let annotations = [
        (CERTIFICATE_NAME, certificate.metadata.name.clone()),
        (ISSUER, issuer.name.clone()),
        (ISSUER_KIND, issuer.kind.clone()),
        (ISSUER_GROUP, issuer.group.clone()),
        (ISSUED_FOR, fingerprint(certificate)),
    ];
    let annotations = annotations.map(|(name, value)| (name.to_owned(), value));
    secret.metadata.annotations.extend(annotations);
    labelled(certificate, &secret).unwrap_or(secret)
}

/// The secret with the labels and annotations of its template; `None` if it has them already.
pub fn labelled(certificate: &Certificate, secret: &Secret) -> Option<Secret> {
    let wanted = certificate.spec.secret_template.clone().unwrap_or_default();
    let mut changed = secret.clone();
    let meta = &mut changed.metadata;
    if let Some(text) = meta.annotations.remove(SECRET_TEMPLATE)
        && let Ok(before) = serde_json::from_str::<CertificateSecretTemplate>(&text)
    {
        meta.labels.retain(|name, _| !before.labels.contains_key(name));
        meta.annotations
            .retain(|name, _| !before.annotations.contains_key(name));
    }
    if wanted != CertificateSecretTemplate::default() {
        let text = serde_json::to_string(&wanted).expect("plain JSON");
        meta.annotations.insert(SECRET_TEMPLATE.to_owned(), text);
        meta.labels.extend(wanted.labels);
        meta.annotations.extend(wanted.annotations);
    }
    (changed != *secret).then_some(changed)
}

/// The Certificate that a secret belongs to.
pub(super) fn holder<'a>(state: &'a State, secret: &Secret) -> Option<&'a Certificate> {
    let name = secret.metadata.annotations.get(CERTIFICATE_NAME)?;
    let holder = state.get::<Certificate>(&ObjectKey::new(&secret.metadata.namespace, name))?;
    (holder.spec.secret_name == secret.metadata.name).then_some(holder)
}

/// True if the certificate in the secret was issued for the current spec, as far as the secret records it.
pub(super) fn is_issued_for(certificate: &Certificate, secret: &Secret) -> bool {
    let annotations = &secret.metadata.annotations;
    if let Some(hash) = annotations.get(ISSUED_FOR) {
        return [certificate, &without_key_type(certificate)]
            .into_iter()
            .any(|one| *hash == fingerprint(one));
    }
    let issuer = &certificate.spec.issuer_ref;
    let is_same = |name: &str, value: &str| annotations.get(name).is_none_or(|noted| noted == value);
    is_same(ISSUER, &issuer.name) && is_same(ISSUER_KIND, &issuer.kind)
}

/// The secret without skep's record of its issuance, which cert-manager would let go out of date; `None` if it has none.
pub fn left_to_cert_manager(secret: &Secret) -> Option<Secret> {
    let mut left = secret.clone();
    left.metadata.annotations.remove(ISSUED_FOR).map(|_| left)
}

/// To state the type of the present key asks for no other certificate.
fn without_key_type(certificate: &Certificate) -> Certificate {
    let mut plain = certificate.clone();
    let key = plain.spec.private_key.take().map(|key| CertificatePrivateKey {
        algorithm: None,
        size: 0,
        ..key
    });
    plain.spec.private_key = key.filter(|key| *key != CertificatePrivateKey::default());
    plain
}

/// A hash of all that a certificate depends on.
fn fingerprint(certificate: &Certificate) -> String {
    let mut spec = certificate.spec.implemented();
    spec.secret_name.clear();
    spec.secret_template = None;
    spec.renew_before = None;
    spec.renew_before_percentage = None;
    spec.revision_history_limit = None;
    if let Some(key) = &mut spec.private_key {
        key.rotation_policy = None;
    }
    let text = serde_json::to_vec(&spec).expect("plain JSON");
    word(fnv(&[&text]), 12)
}
