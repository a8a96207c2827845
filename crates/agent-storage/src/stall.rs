//! Ends a transfer whose reader has stalled, once a pod waits for the data that the transfer has locked.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use tokio::{
    sync::{RwLock, mpsc},
    time::timeout,
};

use super::{Result, Storage, StorageError, archive::Piece};

/// A reader that takes nothing for so long has stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Marks the volume or path with this id as wanted by a pod, while the result lives. Only the count of references matters.
pub(super) fn want(storage: &Storage, id: &str) -> Arc<RwLock<()>> {
    storage.lock_of(&format!("{id}/wanted"))
}

/// Passes the pieces on. Fails if `out` stalls while a pod waits for one of `ids`, on this node or on that of the other copy.
pub(super) async fn relay(
    storage: &Storage,
    ids: &BTreeSet<String>,
    pieces: mpsc::Receiver<Piece>,
    out: &mpsc::Sender<Piece>,
) -> Result<()> {
    let handovers = storage.handovers.subscribe();
    let is_wanted = || {
        let is_leaving =
            handovers.has_changed().unwrap_or(false) && ids.contains(handovers.borrow().as_str());
        is_leaving || ids.iter().any(|id| Arc::strong_count(&want(storage, id)) > 1)
    };
    relay_unless(is_wanted, pieces, out).await
}

async fn relay_unless(
    is_wanted: impl Fn() -> bool,
    mut pieces: mpsc::Receiver<Piece>,
    out: &mpsc::Sender<Piece>,
) -> Result<()> {
    while let Some(piece) = pieces.recv().await {
        let permit = loop {
            if let Ok(permit) = timeout(STALL_TIMEOUT, out.reserve()).await {
                break permit.map_err(|_| StorageError::BrokenOff)?;
            }
            if is_wanted() {
                return Err(StorageError::NotNow(format!(
                    "a pod needed the data while the destination took nothing for {} s: check the destination, and try again",
                    STALL_TIMEOUT.as_secs()
                )));
            }
        };
        permit.send(piece);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Relays three pieces to a reader that pauses before each; returns the result, and how many have arrived.
    async fn read_with(pause: Duration, is_wanted: bool) -> (Result<()>, usize) {
        let (source, pieces) = mpsc::channel(3);
        for _ in 0..3 {
            source.send(Piece::End).await.unwrap();
        }
        drop(source);
        let (out, mut reader) = mpsc::channel(1);
        let relayed = async move { relay_unless(|| is_wanted, pieces, &out).await };
        let read = async {
            let mut count = 0;
            loop {
                tokio::time::sleep(pause).await;
                if reader.recv().await.is_none() {
                    return count;
                }
                count += 1;
            }
        };
        tokio::join!(relayed, read)
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_reader_gives_way_to_a_pod() {
        let outcome = read_with(STALL_TIMEOUT * 2, true).await;
        assert!(
            matches!(outcome, (Err(StorageError::NotNow(_)), 1)),
            "{outcome:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_gets_everything_if_it_is_only_slow_or_no_pod_waits() {
        assert!(matches!(
            read_with(STALL_TIMEOUT * 3 / 4, true).await,
            (Ok(()), 3)
        ));
        assert!(matches!(read_with(STALL_TIMEOUT * 20, false).await, (Ok(()), 3)));
    }
}
