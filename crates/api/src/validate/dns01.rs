//! The dns-01 solvers of issuers.

use super::meta;
use crate::{AcmeCloudflare, AcmeDns01, AcmeRfc2136, AcmeSolver, IssuerSpec, errors::Errors, path::Path};

/// Checks the `dns01` of the solver at `path`.
pub(super) fn check(solver: &AcmeSolver, dns01: &AcmeDns01, path: &Path<'_>, errors: &mut Errors) {
    let own = path.field("dns01");
    let others = dns01.providers_of_cert_manager();
    match (&dns01.rfc2136, &dns01.cloudflare, &dns01.hook) {
        (Some(server), None, None) => rfc2136(server, &own.field("rfc2136"), errors),
        (None, Some(login), None) => cloudflare(login, &own.field("cloudflare"), errors),
(None, None, Some(hook)) => {
            program(&hook.program, &own.field("hook").field("program"), errors);
            // Else any namespace could have the program run, and name servers queried, for a domain of its choice.
            let selector = solver.selector.as_ref();
            if selector.is_none_or(|one| one.dns_names.is_empty() && one.dns_zones.is_empty()) {
                errors.required(
                    &path.field("selector"),
                    "needs dnsZones or dnsNames: the names for which certificates may have the hook run",
                );
            }
        }
        (None, None, None) if others.iter().any(|(_, is_stated)| *is_stated) => {}
        (None, None, None) => errors.required(
            &own,
            "needs rfc2136, cloudflare, or a hook: a program on the servers that writes the record at any DNS provider",
        ),
        _ => errors.invalid(&own, "only one of rfc2136, cloudflare and hook may be set"),
    }
}

/// Refuses hooks in the spec of a namespaced Issuer, which is found at `path`.
pub(crate) fn forbid_hooks(spec: &IssuerSpec, path: &Path<'_>, errors: &mut Errors) {
    let solvers = spec.acme.iter().flat_map(|acme| &acme.solvers);
    for (index, solver) in solvers.enumerate() {
        if solver.dns01.as_ref().is_some_and(|dns01| dns01.hook.is_some()) {
            errors.forbidden(
                &path
                    .field("acme")
                    .field("solvers")
                    .index(index)
                    .field("dns01")
                    .field("hook"),
                "runs a program on the servers, which only a ClusterIssuer may: ask an administrator for one",
            );
        }
    }
}

fn program(file: &str, path: &Path<'_>, errors: &mut Errors) {
    let is_plain =
        file.starts_with('/') && !file.contains(char::is_control) && file.split('/').all(|part| part != "..");
    if !is_plain {
        errors.invalid(path, "must be an absolute path without `..`");
    }
}

fn cloudflare(login: &AcmeCloudflare, path: &Path<'_>, errors: &mut Errors) {
    let (field, secret) = match (&login.api_token_secret_ref, &login.api_key_secret_ref) {
        (Some(token), None) => ("apiTokenSecretRef", token),
        (None, Some(key)) => {
            meta::required(&login.email, &path.field("email"), errors);
            ("apiKeySecretRef", key)
        }
        _ => {
            errors.invalid(path, "needs exactly one of apiTokenSecretRef and apiKeySecretRef");
            return;
        }
    };
    meta::reference(&secret.name, &path.field(field).field("name"), errors);
    meta::required(&secret.key, &path.field(field).field("key"), errors);
}

fn rfc2136(server: &AcmeRfc2136, path: &Path<'_>, errors: &mut Errors) {
    if server.address().is_none() {
        errors.invalid(
            &path.field("nameserver"),
            "must be a host with an optional port, such as ns1.example.com, 192.0.2.1:53 or [2001:db8::1]:53",
        );
    }
    if server.algorithm().is_none() {
        errors.invalid(
            &path.field("tsigAlgorithm"),
            "is not supported: write one of HMACMD5, HMACSHA1, HMACSHA256, HMACSHA512",
        );
    }
    let name = &server.tsig_key_name;
    let secret = &server.tsig_secret_secret_ref;
    if name.is_empty() && secret.name.is_empty() {
        return;
    }
    meta::required(name, &path.field("tsigKeyName"), errors);
    if !name.is_empty() && !is_key_name(name) {
        errors.invalid(
            &path.field("tsigKeyName"),
            "is not a DNS name: write the key's name as the name server has it",
        );
    }
    let reference = path.field("tsigSecretSecretRef");
    meta::reference(&secret.name, &reference.field("name"), errors);
    meta::required(&secret.key, &reference.field("key"), errors);
}

fn is_key_name(name: &str) -> bool {
    let name = name.strip_suffix('.').unwrap_or(name);
    let is_label =
        |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(|b| b.is_ascii_graphic());
    name.len() <= 253 && name.split('.').all(is_label)
}
