//! Checks images against policies: registries, signatures of cosign and Notation, and scan reports.
//!
//! Servers, agents and `skep image verify` share one [`Checker`]. A verified [`Signature`] is copied into an annotation
//! ([`Signatures`]) and verified again by each reader, so later checks need no registry and trust no writer.

mod annotation;
mod checker;
mod first_of;
mod impact;
mod lookup;
mod notation;
mod rules;
pub mod scan;
mod signature;
mod signers;

pub use annotation::Signatures;
pub use checker::{Checker, Evidence, Lookup, PolicyDecision, Violation};
pub use first_of::FirstOf;
pub use impact::{ScanReports, violating_pods};
pub use lookup::{VerifyError, verify};
pub use notation::NotationError;
pub use signature::{Signature, verify_blob};
pub use signers::Signers;
pub use skep_api::PublicKey;
