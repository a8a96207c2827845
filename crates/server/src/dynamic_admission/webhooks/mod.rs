//! Admission webhooks: finds those that a request concerns, and calls them.

mod address;
mod call;
mod failing;
mod hook;

pub(super) use call::{WebhookResponse, call};
pub(crate) use hook::{Hook, hooks};
