//! [`Signers`]: the roots of trust of one verification.

use skep_api::{NotationTrust, PublicKey, Time};

/// Whose signatures are accepted, and when.
#[derive(Clone, Copy)]
pub struct Signers<'a> {
    /// For cosign.
    pub keys: &'a [PublicKey],
    /// For Notation.
    pub notation: Option<&'a NotationTrust>,
    /// The time at which a signature and its certificates must not have expired.
    pub at: Time,
    /// The time by which the certificates must have become valid.
    pub now: Time,
}
