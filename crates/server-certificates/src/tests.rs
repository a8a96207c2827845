//! Keys in all forms, and what is signed with them.

use expect_test::expect;
use skep_api::{
    CertificateSpec, PrivateKeyAlgorithm as Algorithm, PrivateKeyEncoding as Encoding, Secret, X509Subject,
};
use skep_controllers::certificates::check_issued;
use skep_test_kit::{at, start};

use super::*;

fn spec(host: &str) -> CertificateSpec {
    CertificateSpec {
        dns_names: vec![host.to_owned()],
        ..CertificateSpec::default()
    }
}

fn secret(issued: &Issued, key: &str) -> Secret {
    Secret {
        data: issued.entries(key),
        ..Secret::default()
    }
}

fn authority(name: &str) -> (Secret, Authority) {
    let (made, key) = Authority::create(name, start()).unwrap();
    let secret = secret(&made, &key);
    let authority = Authority::read(&secret, start()).unwrap();
    (secret, authority)
}

#[test]
fn a_key_is_read_again_in_each_form_and_signs() {
    let mut transcript = String::new();
    for (algorithm, bits) in [
        (Algorithm::ECDSA, 256),
        (Algorithm::ECDSA, 384),
        (Algorithm::Ed25519, 256),
        (Algorithm::RSA, 2048),
    ] {
        let key = PrivateKey::generate(algorithm, bits).unwrap();
        let signed = self_signed(&spec("a.com"), &key, start()).unwrap();
        for encoding in [Encoding::PKCS1, Encoding::PKCS8] {
            let text = key.pem(encoding);
            let content = read(&secret(&signed, &text), None).unwrap();
            assert_eq!(content.key, (algorithm, bits));
            let label = text.lines().next().unwrap();
            transcript.push_str(&format!("{algorithm:?} {bits} {encoding:?}: {label}\n"));
        }
    }
    expect![[r#"
        ECDSA 256 PKCS1: -----BEGIN EC PRIVATE KEY-----
        ECDSA 256 PKCS8: -----BEGIN PRIVATE KEY-----
        ECDSA 384 PKCS1: -----BEGIN EC PRIVATE KEY-----
        ECDSA 384 PKCS8: -----BEGIN PRIVATE KEY-----
        Ed25519 256 PKCS1: -----BEGIN PRIVATE KEY-----
        Ed25519 256 PKCS8: -----BEGIN PRIVATE KEY-----
        RSA 2048 PKCS1: -----BEGIN RSA PRIVATE KEY-----
        RSA 2048 PKCS8: -----BEGIN PRIVATE KEY-----
    "#]]
    .assert_eq(&transcript);
}

#[test]
fn a_ca_signs_the_requested_spec_and_its_successor_is_noticed() {
    let (_, ca) = authority("one");
    let key = PrivateKey::generate(Algorithm::ECDSA, 256).unwrap();
    let requested = CertificateSpec {
        ip_addresses: vec!["10.0.0.1".to_owned(), "fd00:0::1".to_owned()],
        uris: vec!["spiffe://a.com/web".to_owned()],
        email_addresses: vec!["web@a.com".to_owned()],
        common_name: "web".to_owned(),
        subject: Some(X509Subject {
            organizations: vec!["Company".to_owned()],
            countries: vec!["CH".to_owned()],
            serial_number: "7".to_owned(),
            ..X509Subject::default()
        }),
        duration: Some("24h".to_owned()),
        ..spec("*.a.com")
    };
    let issued = ca.sign(&requested, &key, start()).unwrap();
    let held = secret(&issued, &key.pem(Encoding::PKCS1));
    let content = read(&held, Some(&ca)).unwrap();
    assert_eq!(check_issued(&requested, &content, start()), Ok(()));
    assert_eq!(content.not_after, at(24 * 3600));
    assert!(content.is_of_issuer && !content.is_ca);
    let (_, other) = authority("other");
    assert!(!read(&held, Some(&other)).unwrap().is_of_issuer);
}

#[test]
fn a_ca_below_another_is_served_with_its_certificates() {
    let (_, root) = authority("root");
    let key = PrivateKey::generate(Algorithm::ECDSA, 384).unwrap();
    let between = CertificateSpec {
        is_ca: true,
        common_name: "between".to_owned(),
        ..CertificateSpec::default()
    };
    let issued = root.sign(&between, &key, start()).unwrap();
    let between = secret(&issued, &key.pem(Encoding::PKCS1));
    let between = Authority::read(&between, start()).unwrap();
    let leaf = PrivateKey::generate(Algorithm::Ed25519, 256).unwrap();
    let leaf = between.sign(&spec("a.com"), &leaf, start()).unwrap();
    assert_eq!(leaf.chain.matches("BEGIN CERTIFICATE").count(), 2);
    assert_eq!(leaf.ca, issued.ca, "the root, which clients trust");
}

#[test]
fn the_defects_of_a_secret_are_reported() {
    let (ca, _) = authority("one");
    let (other, _) = authority("other");
    let key = PrivateKey::generate(Algorithm::ECDSA, 256).unwrap();
    let leaf = self_signed(&spec("a.com"), &key, start()).unwrap();
    let leaf = secret(&leaf, &key.pem(Encoding::PKCS8));
    let with = |name: &str, value: Option<&String>| {
        let mut secret = ca.clone();
        match value {
            Some(value) => secret.data.insert(name.to_owned(), value.clone()),
            None => secret.data.remove(name),
        };
        secret
    };
    let text = BASE64_STANDARD.encode("text");
    let wrong = [
        Authority::read(&with(KEY, None), start()),
        Authority::read(&with(KEY, Some(&text)), start()),
        Authority::read(&with(CERTIFICATE, Some(&text)), start()),
        Authority::read(&with(KEY, other.data.get(KEY)), start()),
        Authority::read(&leaf, start()),
        Authority::read(&ca, at(11 * 365 * 24 * 3600)),
    ];
    let transcript: Vec<String> = wrong
        .into_iter()
        .map(|read| read.unwrap_err().to_string())
        .collect();
    expect![[r#"
        it has no entry `tls.key`
        `tls.key` holds no private key in PEM of RSA, ECDSA (P-256, P-384) or Ed25519
        `tls.crt` holds no certificate in PEM: it has no line `-----BEGIN CERTIFICATE-----`
        `tls.key` is not the key of the certificate in `tls.crt`
        the certificate in `tls.crt` is not that of a CA: a Certificate for one has `isCA: true`
        the CA has expired at 2035-12-30T00:00:00Z: replace it"#]]
    .assert_eq(&transcript.join("\n"));
}
