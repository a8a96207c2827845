//! The warnings that are collected while a host is built.

use skep_api::ObjectKey;

use crate::annotations::Warning;

/// Problems by Ingress.
pub(super) type Warnings = Vec<(ObjectKey, Warning)>;

pub(super) fn warning(reason: &'static str, message: String) -> Warning {
    Warning { reason, message }
}
