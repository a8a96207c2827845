//! Backup schedules.

use skep_api::{BackupSchedule, Time};

use super::{AGE, Column, NAME, shown};
use crate::{age::age, cells::or_none};

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("SCHEDULE", "string", "When backups are made."),
    shown("REPOSITORY", "string", "Where they are kept."),
    shown(
        "LAST GOOD",
        "string",
        "The age of the latest backup that has everything.",
    ),
    AGE,
    shown(
        "MESSAGE",
        "string",
        "The step that is under way, or why the latest attempt has failed.",
    ),
];

pub(super) fn row(schedule: &BackupSchedule, now: Time) -> Vec<String> {
    let spec = &schedule.spec;
    let status = &schedule.status;
    let good = status.last_success.as_ref().map(|last| age(now, Some(last.time)));
    let message = match &status.last_attempt {
        Some(last) if status.progress.is_empty() => &last.error,
        _ => &status.progress,
    };
    vec![
        schedule.metadata.name.clone(),
        format!(
            "{}{}",
            spec.schedule,
            if spec.suspend { " (suspended)" } else { "" }
        ),
        spec.repository.clone(),
        or_none(good.unwrap_or_default()),
        age(now, schedule.metadata.creation_timestamp),
        message.clone(),
    ]
}
