//! Agreement on the state's format: which servers support it, when it is raised, and what has to wait until then.
//!
//! Nothing that a server does not support is written to the log: `skep_api::format` lists the format of each kind and
//! field.

mod supported;
mod wait;

pub(crate) use supported::{SupportedFormats, known_to_all};
pub(crate) use wait::check_change;

pub(crate) use self::{supported::info_of, wait::check_newcomer};
