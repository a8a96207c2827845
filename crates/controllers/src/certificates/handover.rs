//! Prepares a Certificate for cert-manager, so that taking it over changes no key.

use skep_api::{Certificate, Counterpart, Kind, Object};
use skep_net_gateway::GatewayKind;
use skep_state::{Change, State};

use super::Content;

const ALGORITHM: &str = "cert-manager.io/private-key-algorithm";
const SIZE: &str = "cert-manager.io/private-key-size";

/// States the type of the present key once cert-manager's definitions are installed. For a Certificate that is made from an
/// Ingress or a Gateway, that object has to state it.
pub fn state_key(state: &State, certificate: &Certificate, content: &Content) -> Option<Change> {
    if !state.has_definitions_of(Counterpart::CertManager) {
        return None;
    }
    let (algorithm, size) = content.key_to_state(&certificate.spec)?;
    let owner = certificate
        .metadata
        .controller()
        .and_then(|owner| state.by_uid(&owner.uid));
    let applicant = owner.filter(|owner| {
        [Kind::Ingress, GatewayKind::Gateway.kind()].contains(&owner.kind())
            && owner.meta().namespace == certificate.metadata.namespace
    });
    let Some(applicant) = applicant else {
        let mut stated = certificate.clone();
        let key = stated.spec.private_key.get_or_insert_default();
        key.algorithm = Some(algorithm);
        key.size = size;
        return Some(Change::update(stated));
    };
    let mut stated = Object::clone(applicant);
    let annotations = &mut stated.meta_mut().annotations;
    if annotations
        .insert(ALGORITHM.to_owned(), format!("{algorithm:?}"))
        .is_some()
    {
        return None;
    }
    annotations.extend((size != 0).then(|| (SIZE.to_owned(), size.to_string())));
    Some(Change::update(stated))
}
