//! Classifies the engine's errors.

use bollard::errors::Error;
use skep_agent_runtime::RuntimeError;

/// The remedy if the engine has no runtime for GPUs.
const NO_GPU_RUNTIME: &str = "to bring GPUs into containers, install the NVIDIA container toolkit on the node, run \
                              `nvidia-ctk runtime configure`, and restart the engine";

/// The message for a missing mount source. The engine blames the caller, but the source may return.
const NO_SOURCE: &str = "bind source path does not exist";

/// Converts an error, keeping the engine's message.
pub(super) fn from(error: Error) -> RuntimeError {
    match error {
        Error::DockerResponseServerError { status_code, message } => classify(status_code, message),
        Error::SocketNotFoundError(path) => RuntimeError::Unavailable(format!("no socket at {path}")),
        Error::RequestTimeoutError => RuntimeError::Unavailable("timed out".to_owned()),
        Error::HyperLegacyError { err } => RuntimeError::Unavailable(chain(&err)),
        Error::HyperResponseError { err } => RuntimeError::Unavailable(chain(&err)),
        Error::IOError { err } => RuntimeError::Unavailable(chain(&err)),
        Error::DockerStreamError { error } => classify_text(error),
        other => RuntimeError::Engine(chain(&other)),
    }
}

pub(super) fn is_not_found(error: &Error) -> bool {
    status(error) == Some(404)
}

/// True if a start has lost its shim. Since containerd 2.3.2, the shim may also end between the creation of the task and its start,
/// and Docker passes that error on without a prefix.
pub(super) fn is_shim_gone(error: &Error) -> bool {
    let Error::DockerResponseServerError { message, .. } = error else {
        return false;
    };
    let causes = ["failed to start shim", "connection reset by peer", "broken pipe"];
    message.contains("ttrpc: closed")
        || message.contains("failed to create task") && causes.iter().any(|cause| message.contains(cause))
}

/// The HTTP status of the engine's answer.
pub(super) fn status(error: &Error) -> Option<u16> {
    match error {
        Error::DockerResponseServerError { status_code, .. } => Some(*status_code),
        _ => None,
    }
}

/// Classifies an error by its HTTP status and message.
pub(super) fn classify(status: u16, message: String) -> RuntimeError {
    match status {
        404 => RuntimeError::NotFound(message),
        401 => RuntimeError::Unauthorized(message),
        // The engine has been replaced, and the API version is about to be negotiated again.
        400 if message.starts_with("client version ") => RuntimeError::Unavailable(message),
        // The engine answers 400 if the request is at fault, and 500 if it is itself.
        400 if !message.contains(NO_SOURCE) => match classify_text(message) {
            RuntimeError::Engine(message) => RuntimeError::Invalid(message),
            other => other,
        },
        _ => classify_text(message),
    }
}

fn classify_text(message: String) -> RuntimeError {
    let lower = message.to_lowercase();
    let mentions = |words: &[&str]| words.iter().any(|word| lower.contains(word));
    if mentions(&[
        "unauthorized",
        "no basic auth credentials",
        "authentication required",
        "access denied",
    ]) {
        RuntimeError::Unauthorized(message)
    } else if mentions(&["manifest unknown", "repository does not exist"]) {
        RuntimeError::NotFound(message)
    } else if is_address_in_use(&lower) {
        RuntimeError::AddressInUse(message)
    } else if mentions(&["unable to find user", "unable to find group"]) {
        // The fault is in the image's files, although the engine reports its own.
        RuntimeError::Invalid(message)
    } else if mentions(&["oom_score_adj"]) {
        RuntimeError::OomScore(message)
    } else if mentions(&["could not select device driver"]) {
        RuntimeError::Engine(format!("{message}; {NO_GPU_RUNTIME}"))
    } else {
        RuntimeError::Engine(message)
    }
}

/// True if another container has the requested address. The message for a host port is nearly the same; newer engines
/// prefix it with the failed operation.
fn is_address_in_use(lower: &str) -> bool {
    let held = lower.ends_with("address already in use") && !lower.contains("bind:");
    held || lower.contains("requested address is already in use")
}

/// Joins the error and its causes without repetitions: bollard's own message says too little.
pub(super) fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let words = error.to_string();
        if !text.contains(&words) {
            text.push_str(": ");
            text.push_str(&words);
        }
        cause = error.source();
    }
    text
}
