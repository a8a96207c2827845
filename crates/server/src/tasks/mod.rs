//! What a server does in the background while it leads.

mod autoscaling;
pub(crate) mod bootstrap;
mod certificates;
mod checks;
pub(crate) mod controllers;
mod format;
mod images;
mod pod_api;
pub(crate) mod secrets;
mod signer;
pub(crate) mod upgrade;

pub(crate) use self::format::raise;
pub(crate) use self::format::raise_when_all_know;
pub(crate) use self::images::keep_copies;
pub(crate) use self::pod_api::keep_published;
pub(crate) use self::pod_api::publish;
pub(crate) use self::signer::keep_signing;
