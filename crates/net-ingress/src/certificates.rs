//! Parses certificates from secrets, and generates the fallback certificate.

use std::sync::Arc;

use base64::{Engine, prelude::BASE64_STANDARD};
use rustls::{
    ServerConfig,
    client::verify_server_name,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
    server::{ParsedCertificate, ResolvesServerCert, danger::ClientCertVerifier},
    sign::CertifiedKey,
};
use skep_api::Secret;
use skep_net_gateway::plan::KeyPair;

/// Reads `tls.crt` and `tls.key`.
///
/// # Errors
/// The certificate or its key is unusable.
pub(crate) fn read(secret: &Secret) -> Result<Arc<CertifiedKey>, String> {
    let entry = |key: &str| -> Result<Vec<u8>, String> {
        let text = secret
            .data
            .get(key)
            .ok_or_else(|| format!("it has no entry `{key}`"))?;
        BASE64_STANDARD
            .decode(text)
            .map_err(|error| format!("`{key}`: {error}"))
    };
    parse(&entry("tls.crt")?, &entry("tls.key")?)
}

/// As [`read`], for a certificate in a plan.
pub(crate) fn of_pair(pair: &KeyPair) -> Result<Arc<CertifiedKey>, String> {
    parse(pair.chain.as_bytes(), pair.key.as_bytes())
        .map_err(|error| format!("secret {}: {error}", pair.secret))
}

fn parse(chain: &[u8], key: &[u8]) -> Result<Arc<CertifiedKey>, String> {
    let chain = CertificateDer::pem_slice_iter(chain)
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| format!("`tls.crt` holds no certificate in PEM: {error}"))?;
    if chain.is_empty() {
        return Err("`tls.crt` holds no certificate in PEM".to_owned());
    }
    let key = PrivateKeyDer::from_pem_slice(key)
        .map_err(|error| format!("`tls.key` holds no private key in PEM: {error}"))?;
    CertifiedKey::from_der(chain, key, &skep_http::crypto_provider())
        .map(Arc::new)
        .map_err(|error| match error {
            rustls::Error::General(_) => {
                "`tls.key` is not supported: use RSA of 2048 to 4096 bits, P-256, P-384 or Ed25519".to_owned()
            }
            error => format!("`tls.crt` and `tls.key` do not go together: {error}"),
        })
}

/// True if the certificate is valid for this host, or for names below it in the case of `*.example.com`.
pub(crate) fn covers(certificate: &CertifiedKey, host: &str) -> bool {
    certificate.end_entity_cert().is_ok_and(|leaf| is_for(leaf, host))
}

/// As [`covers`], for a certificate without its key.
pub(crate) fn is_for(leaf: &CertificateDer<'_>, host: &str) -> bool {
    let name = host.replacen('*', "any", 1);
    let Ok(name) = ServerName::try_from(name.as_str()) else {
        return false;
    };
    ParsedCertificate::try_from(leaf)
        .and_then(|parsed| verify_server_name(&parsed, &name))
        .is_ok()
}

/// TLS for HTTP/2 and HTTP/1.1.
pub(crate) fn server_config(
    certificates: Arc<dyn ResolvesServerCert>,
    clients: Arc<dyn ClientCertVerifier>,
) -> ServerConfig {
    let mut config = ServerConfig::builder_with_provider(skep_http::crypto_provider())
        .with_safe_default_protocol_versions()
        .expect("the provider has suites for all versions")
        .with_client_cert_verifier(clients)
        .with_cert_resolver(certificates);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    config
}

/// A self-signed certificate, for clients that send no host name or an unknown one.
pub(crate) fn self_signed() -> Arc<CertifiedKey> {
    let pair =
        rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("the system gives random bytes");
    let made = rcgen::CertificateParams::new(["ingress.invalid".to_owned()])
        .and_then(|params| params.self_signed(&pair))
        .expect("the name is valid");
    let key = PrivateKeyDer::try_from(pair.serialize_der()).expect("it was written as a key");
    let certificate = CertifiedKey::from_der(vec![made.der().clone()], key, &skep_http::crypto_provider());
    Arc::new(certificate.expect("the key was made for it"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(certificate: &str, key: &str) -> Secret {
        let data = [("tls.crt", certificate), ("tls.key", key)]
            .into_iter()
            .map(|(name, text)| (name.to_owned(), BASE64_STANDARD.encode(text)))
            .collect();
        Secret {
            data,
            ..Secret::default()
        }
    }

    #[test]
    fn an_invalid_certificate_is_reported() {
        let made = |host: &str| rcgen::generate_simple_self_signed(vec![host.to_owned()]).unwrap();
        let a = made("a.com");
        let b = made("*.b.com");
        let a_key = a.signing_key.serialize_pem();
        let b_key = b.signing_key.serialize_pem();
        let error = |secret: &Secret| read(secret).unwrap_err();
        assert_eq!(error(&Secret::default()), "it has no entry `tls.crt`");
        assert_eq!(
            error(&secret("x", &a_key)),
            "`tls.crt` holds no certificate in PEM"
        );
        assert!(error(&secret(&a.cert.pem(), "x")).starts_with("`tls.key` holds no private key in PEM"));
        assert!(error(&secret(&a.cert.pem(), &b_key)).contains("do not go together"));
        let good = read(&secret(&b.cert.pem(), &b_key)).unwrap();
        assert!(covers(&good, "shop.b.com") && covers(&good, "*.b.com"));
        assert!(!covers(&good, "b.com") && !covers(&self_signed(), "b.com"));
    }
}
