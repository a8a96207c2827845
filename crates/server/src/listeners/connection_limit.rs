//! Limits the number of connections by the limit on open files, minus a reserve for the log and the snapshots.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use rustix::process::{Resource, getrlimit};
use skep_pki::{Listener, Stream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// File descriptors reserved for other uses: the log opens a file every 2 MiB, and fails if it cannot.
const RESERVE: std::ops::RangeInclusive<usize> = 64..=4096;

/// Delay after a failed accept, for example for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The most concurrent connections.
pub(super) fn connections_max() -> usize {
    let files = getrlimit(Resource::Nofile).current;
    let files = files.and_then(|files| usize::try_from(files).ok());
    beside_reserve(files.unwrap_or(Semaphore::MAX_PERMITS))
}

fn beside_reserve(files: usize) -> usize {
    let reserve = (files / 4).clamp(*RESERVE.start(), *RESERVE.end());
    files.saturating_sub(reserve).clamp(1, Semaphore::MAX_PERMITS)
}

/// Accepts connections until `shutdown` and serves each in a task of its own. Above the limit, new connections wait in the
/// kernel's queue.
pub(super) async fn accept<F>(
    mut listener: Listener,
    shutdown: &CancellationToken,
    serve: impl Fn(Stream, SocketAddr) -> F,
) where
    F: Future<Output = ()> + Send + 'static,
{
    let connections = connections_max();
    let capacity = Arc::new(Semaphore::new(connections));
    let mut is_full = false;
    loop {
        let was_full = std::mem::replace(&mut is_full, capacity.available_permits() == 0);
        if is_full && !was_full {
            tracing::warn!(
                connections,
                "connection limit reached: raise the limit of open files (LimitNOFILE), or add servers"
            );
        }
        let next = async {
            let permit = capacity.clone().acquire_owned().await;
            let permit = permit.expect("the semaphore is never closed");
            listener.accept().await.map(|accepted| (accepted, permit))
        };
        let next: io::Result<_> = tokio::select! {
            next = next => next,
            () = shutdown.cancelled() => return,
        };
        match next {
            Ok(((stream, peer), permit)) => {
                let served = serve(stream, peer);
                tokio::spawn(async move {
                    served.await;
                    drop(permit);
                });
            }
            Err(error) => pause_after(&error).await,
        }
    }
}

pub(super) async fn pause_after(error: &io::Error) {
    tracing::warn!(%error, "cannot accept a connection");
    tokio::time::sleep(ACCEPT_PAUSE).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_files_to_the_log() {
        assert_eq!(beside_reserve(1024), 768);
        assert_eq!(beside_reserve(524_288), 520_192);
        assert_eq!(beside_reserve(100), 36);
        assert_eq!(beside_reserve(10), 1);
    }
}
