//! Runs blocking work, mostly disk I/O.
//!
//! On a multi-threaded runtime it runs on the blocking thread pool. On a single-threaded runtime it runs in place, so that
//! the order of events does not depend on other threads; the simulation relies on that.

use std::{io, thread};

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::oneshot,
};

/// Niceness of background work: about a tenth of the processor time of other threads.
const NICE: i32 = 10;

/// True if blocking work runs in place. Panics outside a runtime.
pub(crate) fn in_place() -> bool {
    Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread
}

/// Runs blocking work and waits for it.
///
/// # Errors
/// If the runtime shuts down first, or the work panics on another thread.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    if in_place() {
        return Ok(work());
    }
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)
}

/// Runs long background work on a thread of its own, with low priority.
///
/// # Errors
/// As for [`blocking`].
pub(crate) async fn aside<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    if in_place() {
        return Ok(work());
    }
    let (done, result) = oneshot::channel();
    thread::Builder::new()
        .name("skep-aside".to_owned())
        .spawn(move || {
            lower_priority();
            // The receiver is gone if the store has stopped.
            done.send(work()).ok();
        })?;
    result
        .await
        .map_err(|_| io::Error::other("the work was not done"))
}

/// On Linux, the niceness applies to the calling thread only.
fn lower_priority() {
    if let Err(error) = rustix::process::setpriority_process(None, NICE) {
        tracing::debug!(%error, "cannot lower a background thread's priority");
    }
}
