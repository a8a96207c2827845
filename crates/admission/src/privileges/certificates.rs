//! The privileges of Certificates and Issuers: the cluster's CA beyond a namespace's own names, and calls to ACME servers and
//! name servers.

use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use skep_api::{
    AcmeIssuer, AcmeSolver, Certificate, CertificateSpec, Issuer, Kind, Namespace, ObjectKey, Service,
    duration,
};
use skep_state::State;

use super::{Hosts, Privilege};
use crate::{
    certificates::{AnyIssuer, own_issuer},
    grants::Setting,
};

/// The longest life of a certificate of the cluster's CA: it cannot be revoked, and outlasts its user's access.
const LIFE_MAX: Duration = Duration::from_secs(366 * 24 * 3600);

/// Usages with which a key speaks for the CA, or for more than a host.
const CA_USAGES: [&str; 6] = [
    "any",
    "cert sign",
    "code signing",
    "crl sign",
    "ocsp signing",
    "timestamping",
];

/// The directories of Let's Encrypt, which every namespace may use.
const PUBLIC_ACME_SERVERS: [&str; 2] = [
    "https://acme-v02.api.letsencrypt.org/directory",
    "https://acme-staging-v02.api.letsencrypt.org/directory",
];

pub(super) fn of_certificate(state: &State, hosts: &Hosts<'_>, certificate: &Certificate) -> Vec<Privilege> {
    let namespace = &certificate.metadata.namespace;
    let spec = &certificate.spec;
    let issuer = AnyIssuer::of(state, certificate);
    let is_shared = spec.issuer_ref.kind == Kind::ClusterIssuer.as_str();
    let is_own_name = || is_shared && spec.issuer_ref.name == own_issuer().metadata.name;
    if issuer.map_or_else(is_own_name, AnyIssuer::has_own_ca) {
        let mut privileges = of_names(state, hosts, certificate);
        privileges.extend(of_addresses(state, namespace, spec));
        privileges.extend(of_authority(spec));
        return privileges;
    }
    // Others trust what a ClusterIssuer or an ACME server signs, and the proxy answers challenges for all hosts.
    let is_trusted =
        |issuer: AnyIssuer<'_>| issuer.spec().acme.is_some() || is_shared && issuer.spec().ca.is_some();
    if issuer.map_or(is_shared, is_trusted) {
        of_hosts(hosts, certificate)
    } else {
        Vec::new()
    }
}

/// An Issuer may become one of an ACME server after its Certificates were written.
pub(super) fn of_issuer(state: &State, hosts: &Hosts<'_>, issuer: &Issuer) -> Vec<Privilege> {
    let Some(acme) = &issuer.spec.acme else {
        return Vec::new();
    };
    let mut privileges = of_name_servers(acme);
    if !PUBLIC_ACME_SERVERS.contains(&acme.server.as_str()) {
        let why = "the cluster's servers call this address from their own machines".to_owned();
        privileges.push(Privilege::new(
            Setting::AcmeServers,
            &acme.server,
            "spec.acme.server",
            why,
        ));
    }
    for certificate in state.list::<Certificate>(Some(&issuer.metadata.namespace)) {
        let reference = &certificate.spec.issuer_ref;
        if reference.name == issuer.metadata.name && reference.kind != Kind::ClusterIssuer.as_str() {
            privileges.extend(
                of_hosts(hosts, certificate)
                    .into_iter()
                    .map(|privilege| Privilege {
                        field: "spec.acme".to_owned(),
                        why: format!("its Certificate {}: {}", certificate.metadata.name, privilege.why),
                        ..privilege
                    }),
            );
        }
    }
    privileges
}

fn of_name_servers(acme: &AcmeIssuer) -> Vec<Privilege> {
    let privilege = |(index, solver): (usize, &AcmeSolver)| {
        let server = &solver.dns01.as_ref()?.rfc2136.as_ref()?.nameserver;
        let field = format!("spec.acme.solvers[{index}].dns01.rfc2136.nameserver");
        let why =
            "the cluster's servers send DNS messages to this address from their own machines".to_owned();
        Some(Privilege::new(Setting::NameServers, server, &field, why))
    };
    acme.solvers.iter().enumerate().filter_map(privilege).collect()
}

/// The names for which clients may accept the certificate, with their fields.
fn names(spec: &CertificateSpec) -> impl Iterator<Item = (&'static str, String)> {
    let common = Some(("spec.commonName", &spec.common_name)).filter(|(_, name)| !name.is_empty());
    let names = spec
        .dns_names
        .iter()
        .map(|name| ("spec.dnsNames", name))
        .chain(common);
    names.map(|(field, name)| (field, name.trim_end_matches('.').to_ascii_lowercase()))
}

fn of_hosts(hosts: &Hosts<'_>, certificate: &Certificate) -> Vec<Privilege> {
    let namespace = &certificate.metadata.namespace;
    let names = names(&certificate.spec);
    names
        .filter_map(|(field, name)| hosts.for_certificate(namespace, &name, field))
        .collect()
}

fn of_names(state: &State, hosts: &Hosts<'_>, certificate: &Certificate) -> Vec<Privilege> {
    let namespace = &certificate.metadata.namespace;
    let privilege = |(field, name): (&str, String)| match namespace_in(state, &name) {
        Some(named) if named != namespace => {
            let why = format!(
                "{} is a name in the cluster outside namespace {namespace}",
                name.escape_debug()
            );
            Some(Privilege::new(Setting::Hosts, &name, field, why))
        }
        _ => hosts.for_certificate(namespace, &name, field),
    };
    names(&certificate.spec).filter_map(privilege).collect()
}

/// The place of the namespace in a name that the cluster's DNS answers, such as `shop` in `web.shop.svc` or `web.shop`.
fn namespace_in<'a>(state: &State, name: &'a str) -> Option<&'a str> {
    let short = name.strip_suffix(".cluster.local");
    let Some((rest, last)) = short.unwrap_or(name).rsplit_once('.') else {
        return short.or(Some(name).filter(|name| name.contains('*')));
    };
    if matches!(last, "svc" | "pod") {
        return rest.rsplit('.').next();
    }
    // A namespace may be called like a top-level domain: `shop.example.dev` is a pod's name only below a Service `example`.
    let is_inside = match rest.rsplit_once('.') {
        Some((_, service)) => state.get::<Service>(&ObjectKey::new(last, service)).is_some(),
        None => state.get::<Namespace>(&ObjectKey::cluster(last)).is_some(),
    };
    (is_inside || short.is_some()).then_some(last)
}

fn of_addresses(state: &State, namespace: &str, spec: &CertificateSpec) -> Vec<Privilege> {
    let mut own = BTreeSet::new();
    for service in state
        .list::<Service>(Some(namespace))
        .filter(|_| !spec.ip_addresses.is_empty())
    {
        own.extend(service.spec.cluster_ip.parse::<IpAddr>());
    }
    let addresses = spec
        .ip_addresses
        .iter()
        .map(|address| ("spec.ipAddresses", address.clone()));
    let privilege = |(field, text): (&str, String)| {
        let address: IpAddr = text.parse().ok()?;
        let why = format!("{address} is not the cluster IP of a Service in namespace {namespace}");
        (!address.is_loopback() && !own.contains(&address))
            .then(|| Privilege::new(Setting::Addresses, &text, field, why))
    };
    addresses.chain(names(spec)).filter_map(privilege).collect()
}

fn of_authority(spec: &CertificateSpec) -> Vec<Privilege> {
    let life = spec
        .duration
        .iter()
        .filter(|text| duration::parse(text).is_ok_and(|life| life > LIFE_MAX));
    let usages = spec
        .usages
        .iter()
        .filter(|usage| CA_USAGES.contains(&usage.as_str()));
    let requested: [(&str, &str, BTreeSet<String>); 5] = [
        (
            "spec.isCA",
            "a CA, which could sign any name",
            spec.is_ca.then(String::new).into_iter().collect(),
        ),
        (
            "spec.duration",
            "a certificate for more than 366 days",
            life.cloned().collect(),
        ),
        (
            "spec.usages",
            "a certificate that signs for it",
            usages.cloned().collect(),
        ),
        (
            "spec.uris",
            "a URI, of which it knows no owner",
            spec.uris.iter().cloned().collect(),
        ),
        (
            "spec.emailAddresses",
            "an e-mail address, of which it knows no owner",
            spec.email_addresses.iter().cloned().collect(),
        ),
    ];
    let privilege = |(field, what, uses): (&str, &str, BTreeSet<String>)| {
        Privilege::new(
            Setting::Ca,
            "true",
            field,
            format!("the cluster's CA signs {what}"),
        )
        .used_for(uses)
    };
    requested
        .into_iter()
        .filter(|(.., uses)| !uses.is_empty())
        .map(privilege)
        .collect()
}
