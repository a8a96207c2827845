//! Kubernetes' Pod Security Standards: the table of controls, the policy of a namespace, hardening, and audits. Pure.
//!
//! <https://kubernetes.io/docs/concepts/security/pod-security-standards/>

pub mod audit;
mod controls;
mod harden;
mod policy;
mod standard;
mod strict;

pub use controls::{CONTROLS, Control};
pub use harden::{harden, harden_ephemeral};
pub use policy::{Policy, ineffective_labels};
pub use standard::{Standard, Violation};
pub use strict::{harden_strictly, is_added_tmp};
