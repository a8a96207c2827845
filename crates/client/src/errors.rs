//! Classifies the errors of calls, and describes them in kubectl's style.

use std::error::Error as _;

use skep_proto::FieldError;
use tonic::{Code, Status};

use crate::ResourceId;

/// The refusals of a server that callers tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The object does not exist.
    NotFound,
    /// An object has the name already.
    AlreadyExists,
    /// The object has changed or was replaced: read it again before a retry.
    Conflict,
    /// The user may not make the request.
    Forbidden,
    /// A limit or a disruption budget is exhausted: retry later.
    TooManyRequests,
    /// Any other error; see [`is_retryable`].
    Other,
}

impl ErrorKind {
    /// The kind of an operation's error. An [`InFile`] is meant for the user, and counts as [`Self::Other`].
    pub fn of(error: &anyhow::Error) -> Self {
        error.downcast_ref().map_or(Self::Other, Self::of_status)
    }

    /// The kind of a call's error.
    pub fn of_status(status: &Status) -> Self {
        match reason(status).as_str() {
            "NotFound" => Self::NotFound,
            "AlreadyExists" => Self::AlreadyExists,
            "Conflict" => Self::Conflict,
            "Forbidden" => Self::Forbidden,
            "TooManyRequests" => Self::TooManyRequests,
            _ => Self::Other,
        }
    }
}

/// An object that is missing in a list; reported as if it had been requested by name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Error from server (NotFound): {} \"{}\" not found", .0.kind.qualified(), .0.name)]
pub struct NotFound(pub ResourceId);

/// A server's error about a document of a file.
#[derive(Debug, thiserror::Error)]
#[error("{}", describe_status(.status).replacen(": ", &format!(": {origin}: "), 1))]
pub struct InFile {
    /// The file.
    pub origin: String,
    /// The server's error.
    #[source]
    pub status: Status,
}

/// Adds the file's name to a server's error.
pub fn about(origin: &str, status: Status) -> anyhow::Error {
    InFile {
        origin: origin.to_owned(),
        status,
    }
    .into()
}

/// `Error from server (NotFound): …` for errors of the server, else `error: …`.
pub fn describe(error: &anyhow::Error) -> String {
    if let Some(status) = error.downcast_ref::<Status>() {
        return describe_status(status);
    }
    if error.is::<NotFound>() || error.is::<InFile>() {
        return error.to_string();
    }
    format!("error: {error:#}")
}

/// As [`describe`] without the leading `error: `, for use inside a sentence.
pub fn message(error: &anyhow::Error) -> String {
    describe(error).trim_start_matches("error: ").to_owned()
}

/// Puts a sentence before an error. A context would not be shown before an error of the server.
pub fn after(sentence: impl std::fmt::Display, error: &anyhow::Error) -> anyhow::Error {
    anyhow::anyhow!("{sentence}: {}", message(error))
}

/// The reason of a failed call in Kubernetes' terms, such as `NotFound`.
pub fn reason(status: &Status) -> String {
    if let Some(detail) = skep_grpc::status::detail(status).filter(|detail| !detail.reason.is_empty()) {
        return detail.reason;
    }
    match status.code() {
        Code::NotFound => "NotFound",
        Code::AlreadyExists => "AlreadyExists",
        Code::Aborted => "Conflict",
        Code::InvalidArgument => "Invalid",
        Code::OutOfRange => "Expired",
        Code::PermissionDenied => "Forbidden",
        Code::Unauthenticated => "Unauthorized",
        Code::FailedPrecondition => "BadRequest",
        Code::ResourceExhausted => "TooManyRequests",
        Code::DeadlineExceeded => "Timeout",
        Code::Unavailable => "ServiceUnavailable",
        Code::Unimplemented => "MethodNotAllowed",
        _ => "InternalError",
    }
    .to_owned()
}

/// True if the requested object does not exist.
pub fn is_not_found(error: &anyhow::Error) -> bool {
    ErrorKind::of(error) == ErrorKind::NotFound
}

/// The result, or `None` if the user may not make the request: for reads that a command can do without.
///
/// # Errors
/// Any other error of the result.
pub fn if_permitted<T>(result: anyhow::Result<T>) -> anyhow::Result<Option<T>> {
    match result {
        Err(error) if ErrorKind::of(&error) == ErrorKind::Forbidden => Ok(None),
        result => result.map(Some),
    }
}

/// True if the connection broke or was refused.
pub fn is_connection_lost(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(is_unavailable)
}

/// True if the cluster may answer the same request later: as [`is_connection_lost`], also for a document of a file.
pub fn is_retryable(error: &anyhow::Error) -> bool {
    is_connection_lost(error)
        || error
            .downcast_ref::<InFile>()
            .is_some_and(|error| is_unavailable(&error.status))
}

/// True if the server or the agent has aborted a stream, and asks for another attempt.
pub fn is_aborted(error: &anyhow::Error) -> bool {
    error.downcast_ref().map(Status::code) == Some(Code::Aborted)
}

/// True if a server or an agent is too old for the request.
pub fn is_unimplemented(error: &anyhow::Error) -> bool {
    error.downcast_ref().map(Status::code) == Some(Code::Unimplemented)
}

/// True if an admission webhook did not answer. Like kube-apiserver, servers have no reason for that, only these words.
pub fn is_webhook_unreachable(error: &anyhow::Error) -> bool {
    error.to_string().contains("failed calling webhook")
}

/// True for the refusal of an old server that does not know this kind of stream. Only its message tells it from a bad request.
pub(crate) fn is_unknown_stream(status: &Status) -> bool {
    status.message().starts_with("the first message must be start")
}

/// True if a watch that has ended with this status can resume at its last revision.
pub(crate) fn is_resumable(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::Unknown | Code::Cancelled)
}

fn is_unavailable(status: &Status) -> bool {
    status.code() == Code::Unavailable || status.source().is_some()
}

fn describe_status(status: &Status) -> String {
    if let Some(cause) = status.source() {
        return format!(
            "error: the connection to the server was lost: {}",
            innermost(cause)
        );
    }
    let detail = skep_grpc::status::detail(status).unwrap_or_default();
    let message = match whole_lines(status.message()) {
        "" if status.code() == Code::Unimplemented => {
            "the server does not know this command: compare the versions with `skep version`, and upgrade the server"
        }
        "" => status.code().description(),
        message => message,
    };
    let mut text = format!("Error from server ({}): {message}", reason(status));
    let lists = message.contains("\n* ");
    let bullet = if lists { "\n* " } else { "\n  " };
    // The message may contain the causes already; each is printed once.
    let named = |cause: &FieldError| {
        let line = format!("{}: {}", cause.field, cause.message);
        message.contains(if lists { &line } else { &cause.message })
    };
    for cause in detail.causes.iter().filter(|cause| !named(cause)) {
        text.push_str(bullet);
        if !cause.field.is_empty() {
            text.push_str(&cause.field);
            text.push_str(": ");
        }
        text.push_str(&cause.message);
    }
    if detail.causes_omitted > 0 {
        text.push_str(&format!("{bullet}and {} more", detail.causes_omitted));
    }
    text
}

/// Removes a list item that was truncated at the end of a message; the full list follows.
fn whole_lines(message: &str) -> &str {
    match message.strip_suffix('…').and_then(|cut| cut.rsplit_once("\n* ")) {
        Some((whole, _)) => whole,
        None => message,
    }
}

/// The root cause of an error.
pub fn innermost<'a>(
    mut error: &'a (dyn std::error::Error + 'static),
) -> &'a (dyn std::error::Error + 'static) {
    while let Some(cause) = error.source() {
        error = cause;
    }
    error
}

/// An error's message on a single line.
pub fn one_line(error: &anyhow::Error) -> String {
    let text = message(error);
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use skep_grpc::status;
    use skep_proto::ErrorDetail;

    use super::*;

    #[test]
    fn an_error_without_a_message_gets_a_fallback() {
        assert!(describe_status(&Status::unimplemented("")).ends_with("and upgrade the server"));
        assert!(describe_status(&Status::internal("")).ends_with("): Internal error"));
    }

    #[test]
    fn a_long_list_of_causes_is_reported_once_and_in_whole_lines() {
        let cause = |index: usize| FieldError {
            field: format!("spec.containers[{index}].resources.requests[cpu]"),
            reason: "Invalid".to_owned(),
            message: "-1 is below 0".to_owned(),
        };
        let causes: Vec<FieldError> = (0..40).map(cause).collect();
        let lines = causes
            .iter()
            .map(|cause| format!("\n* {}: {}", cause.field, cause.message));
        let message = format!("pod \"web\" is invalid:{}", lines.collect::<String>());
        let detail = ErrorDetail {
            reason: "Invalid".to_owned(),
            message: message.clone(),
            causes,
            ..ErrorDetail::default()
        };
        let status = status::with_detail(Code::InvalidArgument, detail);
        assert!(status.message().ends_with('…'), "it is cut");
        assert_eq!(
            describe_status(&status),
            format!("Error from server (Invalid): {message}")
        );
    }

    #[test]
    fn a_lost_connection_is_retried_also_for_a_document() {
        assert!(is_retryable(&Status::unavailable("").into()));
        assert!(is_retryable(&about("a.yaml", Status::unavailable(""))));
        assert!(!is_retryable(&about("a.yaml", Status::permission_denied(""))));
    }

    #[test]
    fn a_context_does_not_hide_the_kind() {
        let error = anyhow::Error::from(Status::aborted("")).context("cannot write");
        assert_eq!(ErrorKind::of(&error), ErrorKind::Conflict);
    }
}
