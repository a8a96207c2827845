//! Telemetry exports.

use skep_api::{TelemetryExport, Time};

use super::{AGE, Column, NAME, shown};
use crate::age::age;

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("ENDPOINT", "string", "The receiver."),
    shown("STATE", "string", "The worst state of its deliveries."),
    AGE,
    shown("MESSAGE", "string", "The signal and the cause of that state."),
];

pub(super) fn row(export: &TelemetryExport, now: Time) -> Vec<String> {
    let worst = export
        .status
        .deliveries
        .iter()
        .rev()
        .max_by_key(|delivery| delivery.state);
    let cause = worst.filter(|worst| !worst.message.is_empty());
    vec![
        export.metadata.name.clone(),
        export.spec.endpoint.clone(),
        format!("{:?}", worst.map_or_default(|worst| worst.state)),
        age(now, export.metadata.creation_timestamp),
        String::from_iter(cause.map(|worst| format!("{:?}: {}", worst.signal, worst.message))),
    ]
}
