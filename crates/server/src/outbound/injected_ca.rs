//! The CA that cert-manager's injector would write into a webhook configuration, a definition or an APIService.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_api::{Certificate, ObjectKey, ObjectMeta, Secret};
use skep_http::Trust;
use skep_state::State;

const FROM_CERTIFICATE: &str = "cert-manager.io/inject-ca-from";
const FROM_SECRET: &str = "cert-manager.io/inject-ca-from-secret";
const ALLOWED: &str = "cert-manager.io/allow-direct-injection";

/// In base64, as a `caBundle`. Looked up for each request, so that a new CA counts at once.
pub(crate) fn injected_ca<'a>(state: &'a State, meta: &ObjectMeta) -> Option<&'a String> {
    let named = |annotation: &str| {
        let (namespace, name) = meta.annotations.get(annotation)?.split_once('/')?;
        Some(ObjectKey::new(namespace, name))
    };
    let secret = match named(FROM_CERTIFICATE) {
        Some(key) => {
            let name = &state.get::<Certificate>(&key)?.spec.secret_name;
            state.get::<Secret>(&ObjectKey::new(key.namespace, name))?
        }
        None => state.get::<Secret>(&named(FROM_SECRET)?).filter(|secret| {
            secret
                .metadata
                .annotations
                .get(ALLOWED)
                .is_some_and(|value| value == "true")
        })?,
    };
    secret.data.get(skep_server_certificates::CA)
}

/// The injected CA, or else the stated one.
pub(crate) fn trust(state: &State, meta: &ObjectMeta, stated: Option<Vec<u8>>) -> Trust {
    let injected = injected_ca(state, meta).and_then(|ca| STANDARD.decode(ca).ok());
    Trust::of_bundle(injected.or(stated).unwrap_or_default())
}
