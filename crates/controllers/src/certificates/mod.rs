//! Certificates: which are due, what their secrets hold, and how they are doing.
//!
//! There are neither keys nor connections here. `skep_server_certificates` reads secrets and signs; the leader does what [`next`] decides
//! and writes the statuses and secrets that this module makes.

mod annotated;
mod backoff;
mod content;
mod handover;
mod next;
mod readiness;
mod secret;
mod solver;
mod status;

pub use skep_admission::certificates::{AnyIssuer, OWN_CA, own_issuer};

pub(crate) use annotated::AnnotatedController;
pub use backoff::next_try;
pub use content::{Content, key_of, names};
pub use handover::state_key;
pub use next::{ExistingSecret, Step, acme_names, check_issued, keeps_key, next};
pub use readiness::issuer_warning;
pub use secret::{TLS_SECRET, filled, labelled, left_to_cert_manager};
pub use solver::{Challenge, challenge};
pub use status::{failed, issued, issuer_status, issuing, status};

/// The component of events about certificates.
pub const COMPONENT: &str = "certificate-controller";
