//! Whether an issuer can sign.

use skep_admission::certificates::AnyIssuer;
use skep_api::Condition;

use super::COMPONENT;
use crate::EventNote;

/// The condition of certificates and issuers that can be used.
pub(super) const READY: &str = "Ready";

/// An event that explains why the issuer cannot sign.
pub fn issuer_warning(issuer: AnyIssuer<'_>, message: &str) -> EventNote {
    match issuer {
        AnyIssuer::Local(issuer) => EventNote::warning(issuer, COMPONENT, "NotReady", message),
        AnyIssuer::Cluster(issuer) => EventNote::warning(issuer, COMPONENT, "NotReady", message),
    }
}

/// `None` if the issuer can sign, and else why not.
pub(super) fn why_not_ready(issuer: AnyIssuer<'_>) -> Option<String> {
    let conditions = &issuer.status().conditions;
    if Condition::is_true(conditions, READY) {
        return None;
    }
    let known = Condition::find(conditions, READY).map(|condition| condition.message.as_str());
    Some(known.unwrap_or("it is being looked at").to_owned())
}
