//! Defaults and validation of Certificates and their issuers.

use expect_test::expect;
use serde_json::Value;
use skep_api::Kind;

use super::{admitted, completed, document, refused};

#[test]
fn a_certificate_gets_its_defaults() {
    completed(
        Kind::Certificate,
        "{secretName: web-tls, issuerRef: {name: ca}, dnsNames: ['*.example.com'], duration: 2160h0m0s, renewBefore: 360h}",
        &expect![[r#"
            dnsNames:
            - "*.example.com"
            duration: 2160h0m0s
            issuerRef:
              group: cert-manager.io
              kind: Issuer
              name: ca
            renewBefore: 360h
            secretName: web-tls
        "#]],
    );
}

#[test]
fn a_certificate_is_sound() {
    refused(
        document(Kind::Certificate, "{}"),
        &expect![[r#"
        spec.secretName: is missing
        spec.issuerRef.name: is missing
        spec.dnsNames: is missing; write the names that the certificate is for"#]],
    );
    refused(
        document(
            Kind::Certificate,
            "{secretName: a, issuerRef: {name: a, kind: AWSPCAIssuer}, dnsNames: [a_b], ipAddresses: [a], uris: [a], emailAddresses: [a],
              duration: 30m, renewBefore: soon, renewBeforePercentage: 100, usages: [flying], privateKey: {algorithm: ECDSA, size: 2048},
              keystores: {jks: {create: true}}, nameConstraints: {critical: true}}",
        ),
        &expect![[r#"
            spec.issuerRef.kind: `AWSPCAIssuer` is not supported: write Issuer or ClusterIssuer, or the group of an external issuer
            spec.dnsNames[0]: `a_b` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
            spec.ipAddresses[0]: `a` is not an IP address such as 10.0.0.1
            spec.uris[0]: `a` is not a URI such as spiffe://example.com/web
            spec.emailAddresses[0]: `a` is not an e-mail address such as admin@example.com
            spec.duration: 30m is less than 60m
            spec.renewBefore: `soon` is not a duration such as 30s, 5m or 1h30m
            spec.renewBeforePercentage: 100 is not between 1 and 99
            spec.privateKey.size: 2048 is not supported for ECDSA: write one of 256, 384
            spec.usages[0]: `flying` is not supported: write one of signing, digital signature, content commitment, key encipherment, key agreement, data encipherment, cert sign, crl sign, encipher only, decipher only, any, server auth, client auth, code signing, email protection, s/mime, ipsec end system, ipsec tunnel, ipsec user, timestamping, ocsp signing, microsoft sgc, netscape sgc"#]],
    );
    refused(
        document(
            Kind::Certificate,
            "{secretName: a, issuerRef: {name: a}, commonName: a, duration: 24h, renewBefore: 48h, privateKey: {algorithm: Ed25519, size: 256}}",
        ),
        &expect![[r#"
            spec.renewBefore: must be shorter than duration, which is 2160h where not stated
            spec.privateKey.size: must be left out for Ed25519"#]],
    );
}

#[test]
fn an_issuer_has_one_signing_method() {
    let acme = "{acme: {server: 'https://acme.example.com/directory', email: a@example.com, privateKeySecretRef: {name: a},
      solvers: [{http01: {ingress: {ingressClassName: nginx, podTemplate: {spec: {}}}}}]}}";
    for spec in ["{selfSigned: {}}", "{ca: {secretName: ca}}", acme] {
        let decoded = admitted(document(Kind::ClusterIssuer, spec));
        assert_eq!(decoded.warnings, Vec::<String>::new());
    }
    refused(
        document(Kind::Issuer, "{}"),
        &expect!["spec: needs one of acme, ca and selfSigned, such as `selfSigned: {}`"],
    );
    admitted(document(Kind::Issuer, "{vault: {server: x}}"));
    refused(
        document(Kind::Issuer, "{selfSigned: {}, ca: {secretName: a}}"),
        &expect!["spec: has ca and selfSigned; only one of them may be set"],
    );
}

#[test]
fn an_acme_issuer_is_sound() {
    refused(
        document(
            Kind::Issuer,
            "{acme: {server: 'http://a', email: a, caBundle: eA==, skipTLSVerify: true, externalAccountBinding: {},
              solvers: [{dns01: {route53: {region: a}}}, {http01: {ingress: {class: a, name: b}}}]}}",
        ),
        &expect![[r#"
            spec.acme.server: `http://a` is not an address that begins with https://
            spec.acme.email: `a` is not an e-mail address such as admin@example.com
            spec.acme.privateKeySecretRef.name: is missing
            spec.acme.caBundle: is not a PEM certificate in base64: write what `base64 -w0 ca.crt` prints
            spec.acme.caBundle: has no effect where skipTLSVerify is true: remove one of them
            spec.acme.externalAccountBinding.keyID: is missing
            spec.acme.externalAccountBinding.keySecretRef.name: is missing
            spec.acme.solvers[1].http01.ingress: has several of class, ingressClassName and name; only one of them may be set"#]],
    );
}

fn acme_issuer(kind: Kind, solvers: &str) -> Value {
    let acme = format!("server: 'https://a', privateKeySecretRef: {{name: a}}, solvers: [{solvers}]");
    document(kind, &format!("{{acme: {{{acme}}}}}"))
}

#[test]
fn a_name_server_is_a_host_or_an_address_with_an_optional_port() {
    for server in [
        "ns.a.com",
        "NS.a.com.:",
        "192.0.2.1:5353",
        "[2001:db8::1]",
        "[2001:db8::1]:53",
    ] {
        admitted(acme_issuer(
            Kind::Issuer,
            &format!("{{dns01: {{rfc2136: {{nameserver: '{server}'}}}}}}"),
        ));
    }
}

#[test]
fn only_a_cluster_issuer_may_have_a_hook() {
    let hook = "{selector: {dnsZones: [a.com]}, dns01: {hook: {program: /bin/dns}}}";
    admitted(acme_issuer(Kind::ClusterIssuer, hook));
    refused(
        acme_issuer(Kind::Issuer, hook),
        &expect![
            "spec.acme.solvers[0].dns01.hook: runs a program on the servers, which only a ClusterIssuer may: ask an administrator for one"
        ],
    );
}

#[test]
fn a_dns01_solver_has_one_valid_provider() {
    refused(
        acme_issuer(
            Kind::ClusterIssuer,
            "{dns01: {}}, {dns01: {hook: {program: dns}}}, {http01: {}, dns01: {}},
             {dns01: {rfc2136: {nameserver: '2001:db8::1', tsigAlgorithm: sha256, tsigKeyName: a..b}}}",
        ),
        &expect![[r#"
            spec.acme.solvers[0].dns01: needs rfc2136, cloudflare, or a hook: a program on the servers that writes the record at any DNS provider
            spec.acme.solvers[1].dns01.hook.program: must be an absolute path without `..`
            spec.acme.solvers[1].selector: needs dnsZones or dnsNames: the names for which certificates may have the hook run
            spec.acme.solvers[2]: has http01 and dns01; write a solver for each
            spec.acme.solvers[3].dns01.rfc2136.nameserver: must be a host with an optional port, such as ns1.example.com, 192.0.2.1:53 or [2001:db8::1]:53
            spec.acme.solvers[3].dns01.rfc2136.tsigAlgorithm: is not supported: write one of HMACMD5, HMACSHA1, HMACSHA256, HMACSHA512
            spec.acme.solvers[3].dns01.rfc2136.tsigKeyName: is not a DNS name: write the key's name as the name server has it
            spec.acme.solvers[3].dns01.rfc2136.tsigSecretSecretRef.name: is missing
            spec.acme.solvers[3].dns01.rfc2136.tsigSecretSecretRef.key: is missing"#]],
    );
}
