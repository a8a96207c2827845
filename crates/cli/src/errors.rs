//! Error messages in kubectl's style, and exit codes.

use std::{error::Error as _, io, process::ExitCode};

use skep_proto::FieldError;
use tonic::{Code, Status};

use crate::args::ResourceId;

/// An object that is missing in a list; reported as if it had been requested by name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Error from server (NotFound): {} \"{}\" not found", .0.kind.qualified(), .0.name)]
pub(crate) struct NotFound(pub(crate) ResourceId);

/// A server's error about a document of a file.
#[derive(Debug, thiserror::Error)]
#[error("{}", describe_status(.status).replacen(": ", &format!(": {origin}: "), 1))]
pub(crate) struct InFile {
    /// The file.
    pub(crate) origin: String,
    /// The server's error.
    #[source]
    pub(crate) status: Status,
}

/// Collects the failures of a command that continues with the remaining objects; each is printed at once.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    count: usize,
}

impl Failures {
    /// Prints and counts a failure.
    pub(crate) fn add(&mut self, error: &anyhow::Error) {
        self.count += 1;
        report(error);
    }

    /// Records the error of a result, or returns its value.
    pub(crate) fn keep<T>(&mut self, result: anyhow::Result<T>) -> Option<T> {
        result.inspect_err(|error| self.add(error)).ok()
    }

    /// True if there were failures.
    pub(crate) fn any(&self) -> bool {
        self.count > 0
    }

    /// 0 without failures, else 1.
    pub(crate) fn exit_code(&self) -> ExitCode {
        if self.count == 0 {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        }
    }
}

/// Prints the error of a command and returns the exit code. A closed standard output is no error.
pub(crate) fn exit_code(error: &anyhow::Error) -> ExitCode {
    let broken_pipe = error.chain().any(|cause| {
        cause
            .downcast_ref::<io::Error>()
            .is_some_and(|io| io.kind() == io::ErrorKind::BrokenPipe)
    });
    if broken_pipe {
        return ExitCode::SUCCESS;
    }
    report(error);
    ExitCode::FAILURE
}

/// Prints an error in kubectl's style.
pub(crate) fn report(error: &anyhow::Error) {
    eprintln!("{}", describe(error));
}

/// `Error from server (NotFound): …` for errors of the server, else `error: …`.
pub(crate) fn describe(error: &anyhow::Error) -> String {
    if let Some(status) = error.downcast_ref::<Status>() {
        return describe_status(status);
    }
    if error.is::<NotFound>() || error.is::<InFile>() {
        return error.to_string();
    }
    format!("error: {error:#}")
}

/// The reason of a failed call in Kubernetes' terms, such as `NotFound`.
pub(crate) fn reason(status: &Status) -> String {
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
pub(crate) fn is_not_found(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<Status>()
        .is_some_and(|status| reason(status) == "NotFound")
}

/// The result, or `None` if the user may not make the request: for reads that a command can do without.
///
/// # Errors
/// Any other error of the result.
pub(crate) fn if_permitted<T>(result: anyhow::Result<T>) -> anyhow::Result<Option<T>> {
    match result {
        Err(error)
            if error
                .downcast_ref()
                .is_some_and(|status| reason(status) == "Forbidden") =>
        {
            Ok(None)
        }
        result => result.map(Some),
    }
}

/// True if the connection broke or was refused.
pub(crate) fn is_connection_lost(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<Status>()
        .is_some_and(|status| status.code() == Code::Unavailable || status.source().is_some())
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
pub(crate) fn innermost<'a>(
    mut error: &'a (dyn std::error::Error + 'static),
) -> &'a (dyn std::error::Error + 'static) {
    while let Some(cause) = error.source() {
        error = cause;
    }
    error
}

#[cfg(test)]
mod tests {
    use skep_grpc::status;
    use skep_proto::ErrorDetail;

    use super::*;

    #[test]
    fn an_error_without_a_message_still_says_something() {
        assert!(describe_status(&Status::unimplemented("")).ends_with("and upgrade the server"));
        assert!(describe_status(&Status::internal("")).ends_with("): Internal error"));
    }

    #[test]
    fn a_list_of_causes_that_is_too_long_for_its_message_is_told_once_and_in_whole_lines() {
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
}
