//! [`ApiError`]: a failed request, sent as Kubernetes' `Status` object.

use http::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};
use skep_api::Kind;
use skep_grpc::status;
use skep_proto::error_messages;
use tonic::Code;

use crate::{Response, response};

/// A failed request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ApiError {
    /// The HTTP status.
    pub code: StatusCode,
    /// Kubernetes' `StatusReason`, such as `NotFound`.
    pub reason: &'static str,
    /// For people.
    pub message: String,
    /// Sent even if empty: `kubectl debug` dereferences it.
    pub details: Box<Details>,
    /// Of an expired list: a continue token for clients that accept pages of different states.
    pub next: Option<String>,
}

/// The object that an error is about, and the causes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Details {
    /// Name of the object.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// API group of the object.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// The kind if the reason is `Invalid`, else the resource (`pods`), as in Kubernetes.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// One for each wrong field or obstacle.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
    /// Sent as headers.
    #[serde(skip)]
    pub warnings: Vec<String>,
}

/// A wrong field or an obstacle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Cause {
    /// Kubernetes' `CauseType`, such as `FieldValueRequired`.
    pub reason: String,
    /// For people.
    pub message: String,
    /// Path of the field.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub field: String,
}

/// The reason of a cause that names an unknown field.
pub(crate) const UNKNOWN_FIELD: &str = "FieldUnknown";

/// The reason of a cause that names a value of the wrong type.
pub(crate) const WRONG_TYPE: &str = "FieldValueTypeInvalid";

/// The first reason of a status code is its default.
const REASONS: [(&str, StatusCode); 16] = [
    ("BadRequest", StatusCode::BAD_REQUEST),
    ("Unauthorized", StatusCode::UNAUTHORIZED),
    ("Forbidden", StatusCode::FORBIDDEN),
    ("NotFound", StatusCode::NOT_FOUND),
    ("MethodNotAllowed", StatusCode::METHOD_NOT_ALLOWED),
    ("NotAcceptable", StatusCode::NOT_ACCEPTABLE),
    ("Conflict", StatusCode::CONFLICT),
    ("AlreadyExists", StatusCode::CONFLICT),
    ("Expired", StatusCode::GONE),
    ("RequestEntityTooLarge", StatusCode::PAYLOAD_TOO_LARGE),
    ("UnsupportedMediaType", StatusCode::UNSUPPORTED_MEDIA_TYPE),
    ("Invalid", StatusCode::UNPROCESSABLE_ENTITY),
    ("TooManyRequests", StatusCode::TOO_MANY_REQUESTS),
    ("InternalError", StatusCode::INTERNAL_SERVER_ERROR),
    ("ServiceUnavailable", StatusCode::SERVICE_UNAVAILABLE),
    ("Timeout", StatusCode::GATEWAY_TIMEOUT),
];

impl ApiError {
    /// An error with the usual reason of its status code.
    pub fn new(code: StatusCode, message: impl Into<String>) -> Self {
        let known = REASONS.iter().find(|(_, other)| *other == code);
        Self {
            code,
            reason: known.map_or("", |(reason, _)| reason),
            message: message.into(),
            details: Box::default(),
            next: None,
        }
    }

    /// 400.
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    /// 404.
    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    /// 500.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    }

    /// Adds a cause.
    #[must_use]
    pub fn because(mut self, reason: &str, field: &str, message: impl Into<String>) -> Self {
        self.details.causes.push(Cause {
            reason: reason.to_owned(),
            message: message.into(),
            field: field.to_owned(),
        });
        self
    }

    /// The denial of a webhook, which has only the reason that the webhook gives.
    #[must_use]
    pub fn denied(mut self, reason: &str, warnings: Vec<String>) -> Self {
        let known = REASONS.iter().find(|(known, _)| *known == reason);
        self.reason = known.map_or("", |(reason, _)| reason);
        self.details.warnings = warnings;
        self
    }

    /// Translates an error of the gRPC API.
    pub fn from_detail(code: Code, detail: skep_proto::ErrorDetail) -> Self {
        let mut error = Self::new(http_status(code), detail.message);
        if let Some(known) = REASONS.iter().find(|(reason, _)| *reason == detail.reason) {
            (error.reason, error.code) = *known;
        }
        error.details.causes = detail.causes.into_iter().map(Cause::from).collect();
        error.restate_causes();
        if let Some(object) = detail.r#ref {
            error.details.name = object.name;
            match Kind::from_name(&object.kind) {
                Some(kind) => error = error.about(kind),
                None => error.details.kind = object.kind,
            }
        }
        error
    }

    /// The message of an invalid object ends with its causes, which have gained Kubernetes' words.
    fn restate_causes(&mut self) {
        let causes = &self.details.causes;
        let Some(subject) = error_messages::parse_invalid(&self.message).filter(|_| !causes.is_empty())
        else {
            return;
        };
        let lines = causes.iter().map(|Cause { field, message, .. }| {
            let colon = if field.is_empty() { "" } else { ": " };
            format!("{field}{colon}{message}")
        });
        let lines: Vec<String> = lines.collect();
        let joined = match lines.as_slice() {
            [line] => line.clone(),
            lines => format!("[{}]", lines.join(", ")),
        };
        self.message = error_messages::invalid(subject, &[joined]);
    }

    /// Names the kind of the object in the details.
    #[must_use]
    pub fn about(mut self, kind: Kind) -> Self {
        let name = if self.reason == "Invalid" {
            kind.as_str()
        } else {
            kind.plural()
        };
        (self.details.group, self.details.kind) = (kind.group().to_owned(), name.to_owned());
        self
    }

    /// The `Status` object.
    pub fn to_value(&self) -> Value {
        let metadata = self
            .next
            .as_ref()
            .map_or_else(|| json!({}), |next| json!({ "continue": next }));
        json!({
            "apiVersion": "v1",
            "kind": "Status",
            "metadata": metadata,
            "status": "Failure",
            "code": self.code.as_u16(),
            "reason": self.reason,
            "message": self.message,
            "details": self.details,
        })
    }

    /// The response, in JSON.
    pub fn into_response(self) -> Response {
        response::warn(
            response::status(self.code, self.to_value()),
            &self.details.warnings,
        )
    }
}

impl From<tonic::Status> for ApiError {
    fn from(failed: tonic::Status) -> Self {
        match status::detail(&failed) {
            Some(detail) => Self::from_detail(failed.code(), detail),
            None => Self::new(http_status(failed.code()), failed.message()),
        }
    }
}

impl From<skep_proto::FieldError> for Cause {
    fn from(error: skep_proto::FieldError) -> Self {
        let (reason, words) = match error.reason.as_str() {
            "Required" => ("FieldValueRequired", "Required value"),
            "Invalid" | "Immutable" => ("FieldValueInvalid", "Invalid value"),
            "Unknown" => (UNKNOWN_FIELD, ""),
            "NotSupported" | "NotImplemented" => ("FieldValueNotSupported", "Unsupported value"),
            "Duplicate" => ("FieldValueDuplicate", "Duplicate value"),
            "TooLong" => ("FieldValueTooLong", "Too long"),
            "WrongType" => (WRONG_TYPE, "Invalid value"),
            "Forbidden" => ("FieldValueForbidden", "Forbidden"),
            other => (other, ""),
        };
        Self {
            reason: reason.to_owned(),
            message: introduced(words, error.message),
            field: error.field,
        }
    }
}

/// Begins a message with the words that Kubernetes' clients look for, and with the value if the message begins with it.
fn introduced(words: &str, message: String) -> String {
    let value = message.strip_prefix('`').and_then(|rest| rest.split_once("` "));
    match value {
        _ if words.is_empty() => message,
        _ if message == "is missing" => words.to_owned(),
        Some((value, rest)) => format!("{words}: {value:?}: {rest}"),
        None => format!("{words}: {message}"),
    }
}

fn http_status(code: Code) -> StatusCode {
    match code {
        Code::InvalidArgument | Code::FailedPrecondition => StatusCode::BAD_REQUEST,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::OutOfRange => StatusCode::GONE,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}
