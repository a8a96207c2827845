//! The issuer of a Certificate, and the Certificates that annotations ask for.

mod applicant;
mod issuer;

pub use applicant::Applicant;
pub use issuer::{AnyIssuer, OWN_CA, own_issuer, reference};

/// The annotation with the name of the Certificate that a secret belongs to.
pub const CERTIFICATE_NAME: &str = "cert-manager.io/certificate-name";
