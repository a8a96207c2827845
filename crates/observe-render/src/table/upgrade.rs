//! Upgrades.

use skep_api::{Time, Upgrade};

use super::{AGE, Column, NAME, shown};
use crate::age::age;

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("VERSION", "string", "The version of the new programs."),
    shown("PHASE", "string", "The phase of the upgrade as a whole."),
    shown(
        "UPGRADED",
        "string",
        "Servers and nodes that run the new program.",
    ),
    AGE,
    shown("MESSAGE", "string", "What the upgrade does or waits for."),
];

pub(super) fn row(upgrade: &Upgrade, now: Time) -> Vec<String> {
    let status = &upgrade.status;
    vec![
        upgrade.metadata.name.clone(),
        upgrade.spec.version.clone(),
        format!("{:?}", status.phase),
        format!("{}/{}", status.upgraded, status.machines),
        age(now, upgrade.metadata.creation_timestamp),
        status.message.clone(),
    ]
}
