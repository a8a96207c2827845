//! Audit events in the format `audit.k8s.io/v1`, and the policy that selects them.

mod event;
mod policy;
mod trail;

pub use event::{Event, Origin};
pub use policy::{Level, Policy};
pub use trail::Trail;
