//! CPU-bound work on async threads.

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::JoinError,
};

use crate::failure::Failure;

/// Runs CPU-bound work while other tasks of this thread move to another one, so that heartbeats between servers are not
/// delayed. On a single-threaded runtime, as in simulations, it runs in place.
pub(crate) fn long<T>(work: impl FnOnce() -> T) -> T {
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::CurrentThread => work(),
        _ => tokio::task::block_in_place(work),
    }
}

/// Runs work on a blocking thread, also in simulations.
pub(crate) async fn spawn<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Failure> {
    let result = tokio::task::spawn_blocking(work).await;
    result.map_err(|error| Failure::Internal(error.to_string()))
}

/// Runs work that may not end on a blocking thread, while the calling task goes on. In simulations, it runs in place.
pub(crate) async fn offload<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    if Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread {
        return work();
    }
    match tokio::task::spawn_blocking(work)
        .await
        .map_err(JoinError::try_into_panic)
    {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The runtime is shutting down.
        Err(Err(_)) => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, time::Duration};

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn others_go_on_beside_it_though_there_is_one_thread() {
        let worked = tokio::spawn(async {
            let (others, receiver) = mpsc::channel();
            tokio::spawn(async move { others.send(()) });
            long(|| receiver.recv_timeout(Duration::from_secs(30)))
        });
        assert_eq!(worked.await.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn a_runtime_of_a_single_thread_does_it_in_place() {
        assert_eq!(long(|| 7), 7);
    }
}
