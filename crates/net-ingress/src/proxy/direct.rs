//! Responses of the proxy itself.

use std::io::ErrorKind;

use http::{
    HeaderValue, Response, StatusCode,
    header::{CONTENT_TYPE, LOCATION},
};

use super::{Reply, entry::Entry};
use crate::upstream::Cause;

/// A response without an endpoint.
#[derive(Debug)]
pub(super) enum Direct {
    /// The answer to an ACME challenge.
    Text(String),
    /// The request is at fault, or not wanted.
    Refused(StatusCode, &'static str),
    /// A service is at fault: the reason for the client, and the details for the owner of the Ingress.
    Failed(StatusCode, &'static str, String),
    Redirect(StatusCode, HeaderValue),
    /// The response to a CORS preflight request.
    Preflight,
}

impl Direct {
    pub(super) fn refuse(status: StatusCode, why: &'static str) -> Self {
        Self::Refused(status, why)
    }

    pub(super) fn status(&self) -> StatusCode {
        match self {
            Self::Text(_) => StatusCode::OK,
            Self::Refused(status, _) | Self::Failed(status, ..) | Self::Redirect(status, _) => *status,
            Self::Preflight => StatusCode::NO_CONTENT,
        }
    }

    /// Adds the location of a failure.
    pub(super) fn at(self, location: impl std::fmt::Display) -> Self {
        match self {
            Self::Failed(status, why, details) => Self::Failed(status, why, format!("{location}: {details}")),
            other => other,
        }
    }

    /// Notes the cause for the access log, and a failure also for an event.
    pub(super) fn explain(&self, entry: &mut Entry) {
        let cause = match self {
            Self::Refused(_, why) => *why,
            Self::Failed(status, _, details) => {
                if let Some(route) = &entry.route {
                    route.counters.fail(format!("{}: {details}", status.as_u16()));
                }
                details
            }
            _ => return,
        };
        if let Some(access) = &mut entry.access {
            cause.clone_into(&mut access.cause);
        }
    }

    pub(super) fn into_response(self, mut entry: Entry) -> Response<Reply> {
        self.explain(&mut entry);
        let status = self.status();
        let (location, text) = match self {
            Self::Text(text) => (None, text),
            Self::Refused(_, why) | Self::Failed(_, why, _) => (None, format!("{status}\n{why}\n")),
            Self::Redirect(_, target) => (Some(target), String::new()),
            Self::Preflight => (None, String::new()),
        };
        entry.status = status;
        let has_text = !text.is_empty();
        let mut response = Response::new(Reply::text(text, entry));
        *response.status_mut() = status;
        let headers = response.headers_mut();
        if let Some(location) = location {
            headers.insert(LOCATION, location);
        }
        if has_text {
            headers.insert(
                CONTENT_TYPE,
                HeaderValue::from_static("text/plain; charset=utf-8"),
            );
        }
        response
    }
}

impl From<Cause> for Direct {
    fn from(cause: Cause) -> Self {
        let (status, why) = match &cause {
            Cause::ClientSilent => {
                return Self::refuse(StatusCode::REQUEST_TIMEOUT, "The request paused for too long.");
            }
            Cause::ClientBroken => {
                return Self::refuse(StatusCode::BAD_REQUEST, "The body is malformed or incomplete.");
            }
            Cause::TooLong => {
                return Self::refuse(
                    StatusCode::PAYLOAD_TOO_LARGE,
                    "The body is longer than this address takes.",
                );
            }
            Cause::Connect(error) if error.kind() == ErrorKind::TimedOut => (
                StatusCode::GATEWAY_TIMEOUT,
                "No endpoint of the service took a connection in time.",
            ),
            Cause::Connect(error) if error.kind() == ErrorKind::InvalidData => (
                StatusCode::BAD_GATEWAY,
                "The TLS handshake with the service failed.",
            ),
            Cause::Connect(_) => (
                StatusCode::BAD_GATEWAY,
                "No endpoint of the service takes connections.",
            ),
            Cause::Broken(error) if error.is_parse() => {
                (StatusCode::BAD_GATEWAY, "The answer of the service is not HTTP.")
            }
            Cause::Broken(_) => (
                StatusCode::BAD_GATEWAY,
                "The service broke off before it answered.",
            ),
            Cause::Silent => (StatusCode::GATEWAY_TIMEOUT, "The service did not answer in time."),
        };
        Self::Failed(status, why, cause.to_string())
    }
}
