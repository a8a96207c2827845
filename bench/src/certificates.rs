//! A CA for peers, and one certificate for their servers and clients: `ca.pem`, `member.pem` and `member.key`.

use std::{fs, path::Path, sync::Arc};

use rcgen::{BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair};
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};

pub(crate) fn write(dir: &Path) {
    let write =
        |name: &str, text: String| fs::write(dir.join(name), text).expect("the directory takes files");
    let mut params = CertificateParams::new(Vec::new()).expect("no names");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    write("ca.pem", params.self_signed(&key).expect("a CA").pem());
    let ca = Issuer::new(params, key);
    let names = ["127.0.0.1", "localhost"].map(str::to_owned);
    let mut params = CertificateParams::new(names).expect("names");
    params
        .distinguished_name
        .push(DnType::OrganizationName, "system:masters");
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    write(
        "member.pem",
        params.signed_by(&key, &ca).expect("a certificate").pem(),
    );
    write("member.key", key.serialize_pem());
}

pub(crate) fn client_config(dir: &Path) -> Arc<ClientConfig> {
    let read = |name: &str| fs::read(dir.join(name)).expect("a file that was written before");
    let certificate = |name: &str| CertificateDer::from_pem_slice(&read(name)).expect("a certificate");
    let mut roots = RootCertStore::empty();
    roots.add(certificate("ca.pem")).expect("a CA");
    let key = PrivateKeyDer::from_pem_slice(&read("member.key")).expect("a key");
    let mut config = ClientConfig::builder_with_provider(skep_http::crypto_provider())
        .with_safe_default_protocol_versions()
        .expect("the provider knows them")
        .with_root_certificates(roots)
        .with_client_auth_cert(vec![certificate("member.pem")], key)
        .expect("key and certificate fit");
    config.alpn_protocols = vec![b"h2".to_vec()];
    Arc::new(config)
}
