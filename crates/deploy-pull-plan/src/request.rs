//! The requests in the annotation `skep.io/sync`, which a server acknowledges in the status.

use skep_api::{Application, ApplicationSource};

/// Begins a request that only has the source polled. The sync of a parent must not override the guards of its children.
pub const POLL_REQUEST: &str = "poll-";

/// The request that no server has acted on yet.
pub fn open_request(app: &Application) -> Option<&str> {
    let request = app.metadata.annotations.get(ApplicationSource::SYNC)?;
    let is_answered = app
        .status
        .source
        .as_ref()
        .is_some_and(|status| status.request == *request);
    (!is_answered && !request.is_empty()).then_some(request.as_str())
}

/// True while a request is open that overrides the window and earlier attempts.
pub fn is_sync_requested(app: &Application) -> bool {
    open_request(app).is_some_and(|request| !request.starts_with(POLL_REQUEST))
}
