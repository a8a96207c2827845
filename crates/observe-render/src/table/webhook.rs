//! Webhook configurations as table rows.

use skep_api::{ObjectMeta, Time, Webhook};

use super::{AGE, Column, NAME, shown};
use crate::age::age;

pub(super) const COLUMNS: &[Column] = &[NAME, shown("WEBHOOKS", "integer", "How many it has."), AGE];

pub(super) fn row(meta: &ObjectMeta, webhooks: &[Webhook], now: Time) -> Vec<String> {
    vec![
        meta.name.clone(),
        webhooks.len().to_string(),
        age(now, meta.creation_timestamp),
    ]
}
