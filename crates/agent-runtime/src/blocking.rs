//! Runs blocking work, mostly disk I/O.
//!
//! On a multi-threaded runtime it runs on the blocking thread pool. On a single-threaded runtime it runs in place, so that
//! the order of events does not depend on other threads; the simulation relies on that.

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::JoinError,
};

/// Runs blocking work and waits for it; propagates a panic.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    if Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread {
        return work();
    }
    match joined(tokio::task::spawn_blocking(work).await) {
        Some(result) => result,
        // The runtime drops this task next.
        None => std::future::pending().await,
    }
}

/// The result of a task; `None` if it was cancelled, as when the runtime shuts down. A panic, which aborts the program before
/// it gets here, is propagated for tests.
pub fn joined<T>(result: Result<T, JoinError>) -> Option<T> {
    match result.map_err(JoinError::try_into_panic) {
        Ok(value) => Some(value),
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        Err(Err(_)) => None,
    }
}
