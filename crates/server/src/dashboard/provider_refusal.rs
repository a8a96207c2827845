//! [`ProviderRefusal`]: why an identity provider has not exchanged a code for an ID token, and whether another attempt can help.

use http::StatusCode;
use serde_json::Value;

use crate::failure::Failure;

/// Of the provider's own words. Entra ID's descriptions are the longest, and begin with the reason.
const REASON_CHARS_MAX: usize = 400;

/// An answer of the token endpoint (RFC 6749, 5.2). Each variant has the provider's reason as one line of plain text.
#[derive(Debug, thiserror::Error)]
pub(super) enum ProviderRefusal {
    #[error(
        "the identity provider refuses this server ({0}): an administrator has to check --oidc-client-id, \
         --oidc-client-secret-file and the client's settings at the provider"
    )]
    Client(String),
    #[error(
        "the identity provider refuses the sign-in ({0}): an administrator has to check the client's settings at the provider"
    )]
    Settings(String),
    /// Usually the code has expired, but providers also use this error for a wrong redirect URI or a disabled user.
    #[error(
        "the identity provider refuses the code of this sign-in ({0}): try again, and tell an administrator if that fails too"
    )]
    Code(String),
    #[error("the identity provider is out of service ({0}): try again later")]
    Outage(String),
}

impl ProviderRefusal {
    /// Anybody can provoke a refusal and read it, so the client's `secret` is hidden in case the provider quotes it.
    pub(super) fn of(status: StatusCode, answer: &Value, secret: Option<&str>) -> Self {
        let error = answer["error"].as_str();
        let mut reason = match (error, answer["error_description"].as_str()) {
            (Some(error), Some(description)) => format!("{error}: {description}"),
            (Some(error), None) => error.to_owned(),
            (None, _) if status.is_success() => "its answer has no ID token".to_owned(),
            (None, _) => format!("it answers {status}"),
        };
        if let Some(secret) = secret.filter(|secret| !secret.is_empty()) {
            reason = reason.replace(secret, "***");
        }
        let reason = plain(&reason);
        let is_outage = status.is_server_error()
            || matches!(
                status,
                StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS
            );
        match error {
            Some("invalid_client" | "unauthorized_client") => Self::Client(reason),
            Some("invalid_grant") => Self::Code(reason),
            Some("server_error" | "temporarily_unavailable") => Self::Outage(reason),
            _ if is_outage => Self::Outage(reason),
            _ => Self::Settings(reason),
        }
    }
}

impl From<ProviderRefusal> for Failure {
    fn from(refusal: ProviderRefusal) -> Self {
        match refusal {
            ProviderRefusal::Outage(_) => Self::Unavailable(refusal.to_string()),
            _ => Self::Unauthenticated(refusal.to_string()),
        }
    }
}

/// One bounded line, without control characters, and without the backticks that the dashboard renders as code.
fn plain(text: &str) -> String {
    let is_plain = |c: char| c != '`' && (c.is_ascii_graphic() || c.is_alphanumeric());
    let words = text.split(|c| !is_plain(c)).filter(|word| !word.is_empty());
    let mut line = Vec::from_iter(words).join(" ");
    if let Some((end, _)) = line.char_indices().nth(REASON_CHARS_MAX) {
        line.replace_range(end.., "…");
    }
    line
}
