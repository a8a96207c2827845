//! Rows of Secrets, and of the kinds that generate them.

use skep_api::{
    Condition, ExternalSecret, SealedSecret, Secret, SecretSource, SecretSyncStatus, Time, duration,
};

use super::{AGE, Column, NAME, shown, wide};
use crate::{
    age::age,
    cells::{NONE, first_of},
};

const READY: Column = shown("READY", "string", "Whether the Secret has the current values.");
const STATUS: Column = shown("STATUS", "string", "The result of the last sync.");
const MESSAGE: Column = wide("MESSAGE", "string", "The result in full.");

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("TYPE", "string", "What the data is for."),
    shown("DATA", "integer", "How many keys it has."),
    AGE,
    wide("CHANGED", "string", "How long ago the data last changed."),
    wide("ROTATION", "string", "When the data is due for rotation."),
];

pub(super) const SOURCE_COLUMNS: &[Column] = &[
    NAME,
    shown("TYPE", "string", "Vault, AWS, a directory or a program."),
    shown("LOCATION", "string", "The URL, the region or the path."),
    shown("NAMESPACES", "string", "The namespaces that may read from it."),
    AGE,
];

pub(super) const EXTERNAL_COLUMNS: &[Column] = &[
    NAME,
    shown("SOURCE", "string", "The SecretSource."),
    shown("REFRESH", "string", "How often the source is read."),
    READY,
    STATUS,
    AGE,
    MESSAGE,
];

pub(super) const SEALED_COLUMNS: &[Column] = &[NAME, READY, STATUS, AGE, MESSAGE];

pub(super) fn row(secret: &Secret, now: Time) -> Vec<String> {
    let meta = &secret.metadata;
    vec![
        meta.name.clone(),
        secret.r#type.clone(),
        secret.data.len().to_string(),
        age(now, meta.creation_timestamp),
        secret
            .changed_at()
            .map_or_else(|| NONE.to_owned(), |changed| age(now, Some(changed))),
        match secret.rotation_due() {
            None => "never".to_owned(),
            Some(due) if due <= now => "overdue".to_owned(),
            Some(due) => format!("in {}", duration::human(due.since(now))),
        },
    ]
}

pub(super) fn source_row(source: &SecretSource, now: Time) -> Vec<String> {
    let meta = &source.metadata;
    let spec = &source.spec;
    let (r#type, location) = match (&spec.vault, &spec.aws) {
        (Some(vault), _) => ("vault", &vault.server),
        (_, Some(aws)) => ("aws", &aws.region),
        _ if spec.program.is_empty() => ("directory", &spec.directory),
        _ => ("program", &spec.program),
    };
    vec![
        meta.name.clone(),
        r#type.to_owned(),
        location.clone(),
        first_of(&spec.namespaces),
        age(now, meta.creation_timestamp),
    ]
}

pub(super) fn external_row(external: &ExternalSecret, now: Time) -> Vec<String> {
    let meta = &external.metadata;
    let spec = &external.spec;
    let [ready, reason, message] = readiness(&external.status);
    vec![
        meta.name.clone(),
        spec.source.clone(),
        duration::human(spec.interval()),
        ready,
        reason,
        age(now, meta.creation_timestamp),
        message,
    ]
}

pub(super) fn sealed_row(sealed: &SealedSecret, now: Time) -> Vec<String> {
    let meta = &sealed.metadata;
    let [ready, reason, message] = readiness(&sealed.status);
    vec![
        meta.name.clone(),
        ready,
        reason,
        age(now, meta.creation_timestamp),
        message,
    ]
}

fn readiness(status: &SecretSyncStatus) -> [String; 3] {
    match Condition::find(&status.conditions, "Ready") {
        Some(ready) => [
            format!("{:?}", ready.status),
            ready.reason.clone(),
            ready.message.clone(),
        ],
        None => ["Unknown", "Pending", NONE].map(str::to_owned),
    }
}
