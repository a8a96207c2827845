//! Rows of service accounts, roles, bindings and certificate signing requests.

use std::time::Duration;

use skep_api::{
    CertificateSigningRequest, ObjectKey, ObjectMeta, RoleRef, ServiceAccount, Subject, Time, duration,
};

use super::{AGE, Column, NAME, shown, wide};
use crate::{age::age, cells::or_none};

pub(super) const ACCOUNT_COLUMNS: &[Column] = &[
    NAME,
    shown("SECRETS", "integer", "How many secrets it lists."),
    AGE,
];

pub(super) const ROLE_COLUMNS: &[Column] = &[NAME, shown("CREATED AT", "date", "When it was created.")];

pub(super) const BINDING_COLUMNS: &[Column] = &[
    NAME,
    shown("ROLE", "string", "The role that is granted."),
    AGE,
    wide("USERS", "string", "Users that get the role."),
    wide("GROUPS", "string", "Groups that get the role."),
    wide("SERVICEACCOUNTS", "string", "Service accounts that get the role."),
];

pub(super) const REQUEST_COLUMNS: &[Column] = &[
    NAME,
    AGE,
    shown("SIGNERNAME", "string", "The signer that is asked."),
    shown("REQUESTOR", "string", "The user that made the request."),
    shown("REQUESTEDDURATION", "string", "The requested lifetime."),
    shown(
        "CONDITION",
        "string",
        "The decision, and whether the certificate is issued.",
    ),
];

pub(super) fn account_row(account: &ServiceAccount, now: Time) -> Vec<String> {
    let meta = &account.metadata;
    vec![
        meta.name.clone(),
        account.secrets.len().to_string(),
        age(now, meta.creation_timestamp),
    ]
}

pub(super) fn role_row(meta: &ObjectMeta) -> Vec<String> {
    vec![
        meta.name.clone(),
        meta.creation_timestamp.unwrap_or_default().to_string(),
    ]
}

pub(super) fn binding_row(meta: &ObjectMeta, role: &RoleRef, subjects: &[Subject], now: Time) -> Vec<String> {
    let names = |kind: &str| {
        let subjects = subjects.iter().filter(|subject| subject.kind == kind);
        let names = subjects.map(|subject| ObjectKey::new(&subject.namespace, &subject.name).to_string());
        Vec::from_iter(names).join(", ")
    };
    vec![
        meta.name.clone(),
        format!("{}/{}", role.kind, role.name),
        age(now, meta.creation_timestamp),
        names(Subject::USER),
        names(Subject::GROUP),
        names(Subject::SERVICE_ACCOUNT),
    ]
}

pub(super) fn request_row(request: &CertificateSigningRequest, now: Time) -> Vec<String> {
    let spec = &request.spec;
    let lifetime = spec
        .expiration_seconds
        .map(|seconds| Duration::from_secs(seconds.unsigned_abs().into()));
    vec![
        request.metadata.name.clone(),
        age(now, request.metadata.creation_timestamp),
        spec.signer_name.clone(),
        spec.username.clone(),
        or_none(lifetime.map_or_default(duration::human)),
        request.summary(),
    ]
}
