//! Ingresses, their classes, certificates and issuers as rows.

use std::collections::BTreeSet;

use skep_api::{Certificate, Condition, Ingress, IngressClass, ObjectMeta, Time, duration};

use super::{AGE, Column, NAME, network::outside_addresses, shown, wide};
use crate::{
    age::age,
    cells::{first_of, or_none},
};

const READY: Column = shown("READY", "string", "Whether it can be used.");
const STATUS: Column = wide("STATUS", "string", "How it is doing, in words.");

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("CLASS", "string", "Who serves it."),
    shown("HOSTS", "string", "The hosts that it is for."),
    shown("ADDRESS", "string", "Where it is reached from outside."),
    shown("PORTS", "string", "The ports that it is reached at."),
    AGE,
];

pub(super) fn row(ingress: &Ingress, now: Time) -> Vec<String> {
    let hosts = ingress.spec.rules.iter().map(|rule| rule.host.clone());
    let hosts: Vec<String> = hosts.filter(|host| !host.is_empty()).collect();
    let hosts = first_of(&hosts);
    vec![
        ingress.metadata.name.clone(),
        or_none(ingress.class().unwrap_or_default()),
        if hosts.is_empty() { "*".to_owned() } else { hosts },
        outside_addresses(&ingress.status.load_balancer).join(","),
        ports(ingress),
        age(now, ingress.metadata.creation_timestamp),
    ]
}

/// `80, 443`, or the ports that its nodes have instead.
fn ports(ingress: &Ingress) -> String {
    let addresses = &ingress.status.load_balancer.ingress;
    let others: BTreeSet<i32> = addresses
        .iter()
        .flat_map(|address| &address.ports)
        .map(|port| port.port)
        .collect();
    if !others.is_empty() && addresses.iter().all(|address| !address.ports.is_empty()) {
        let others: Vec<String> = others.iter().map(ToString::to_string).collect();
        return others.join(", ");
    }
    let usual = if ingress.spec.tls.is_empty() {
        "80"
    } else {
        "80, 443"
    };
    usual.to_owned()
}

pub(super) const CLASS_COLUMNS: &[Column] = &[
    NAME,
    shown("CONTROLLER", "string", "The program that serves its ingresses."),
    shown("PARAMETERS", "string", "Settings of its own; skep has none."),
    AGE,
    wide("DEFAULT", "boolean", "Whether ingresses without a class have it."),
];

pub(super) fn class_row(class: &IngressClass, now: Time) -> Vec<String> {
    vec![
        class.metadata.name.clone(),
        class.spec.controller.clone(),
        or_none(""),
        age(now, class.metadata.creation_timestamp),
        class.is_default_class().to_string(),
    ]
}

pub(super) const CERTIFICATE_COLUMNS: &[Column] = &[
    NAME,
    READY,
    shown("SECRET", "string", "The secret that it is kept in."),
    shown("EXPIRES", "string", "How long it is still valid."),
    AGE,
    wide("ISSUER", "string", "Who signs it."),
    STATUS,
];

pub(super) fn certificate_row(certificate: &Certificate, now: Time) -> Vec<String> {
    let spec = &certificate.spec;
    let status = &certificate.status;
    let (ready, message) = readiness(&status.conditions);
    vec![
        certificate.metadata.name.clone(),
        ready,
        spec.secret_name.clone(),
        or_none(status.not_after.map_or(String::new(), |end| until(now, end))),
        age(now, certificate.metadata.creation_timestamp),
        spec.issuer_ref.name.clone(),
        message,
    ]
}

/// `in 89d`, or `3d ago`.
pub(crate) fn until(now: Time, end: Time) -> String {
    if end > now {
        format!("in {}", duration::human(end.since(now)))
    } else {
        format!("{} ago", duration::human(now.since(end)))
    }
}

pub(super) const ISSUER_COLUMNS: &[Column] = &[NAME, READY, AGE, STATUS];

pub(super) fn issuer_row(meta: &ObjectMeta, conditions: &[Condition], now: Time) -> Vec<String> {
    let (ready, message) = readiness(conditions);
    vec![
        meta.name.clone(),
        ready,
        age(now, meta.creation_timestamp),
        message,
    ]
}

/// The status and message of the condition `Ready`; both empty until a controller has set it.
fn readiness(conditions: &[Condition]) -> (String, String) {
    let ready = Condition::find(conditions, "Ready");
    ready.map_or_else(Default::default, |ready| {
        (format!("{:?}", ready.status), ready.message.clone())
    })
}
