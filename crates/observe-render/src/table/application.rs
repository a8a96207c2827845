//! Applications.

use skep_api::{Application, Condition, Time};

use super::{AGE, Column, NAME, shown};
use crate::age::age;

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("RELEASE", "string", "The number of the last release."),
    shown("SOURCE", "string", "Where that release comes from."),
    shown("HEALTH", "string", "The reason of the condition Ready."),
    shown("SYNC", "string", "The reason of the condition Synced."),
    AGE,
    shown("MESSAGE", "string", "Why it is not synced, or not healthy."),
];

pub(super) fn row(app: &Application, now: Time) -> Vec<String> {
    let release = app.spec.releases.last();
    let health = app.health();
    let synced = Condition::find(&app.status.conditions, Application::SYNCED);
    let problem = synced
        .filter(|synced| !matches!(&*synced.reason, "Synced" | "Absent"))
        .or(health);
    vec![
        app.metadata.name.clone(),
        release.map_or_else(|| "<none>".to_owned(), |release| release.number.to_string()),
        release.map_or("<none>", |release| &release.source).to_owned(),
        health.map_or("Unknown", |health| &health.reason).to_owned(),
        synced.map_or("<none>", |synced| &synced.reason).to_owned(),
        age(now, app.metadata.creation_timestamp),
        problem.map_or_default(|problem| problem.message.clone()),
    ]
}
