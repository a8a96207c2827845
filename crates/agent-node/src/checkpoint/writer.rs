//! Writes the checkpoint in batches, and a last time before the agent ends.

use std::{sync::Arc, time::Duration};

use skep_agent_runtime::blocking::blocking;
use skep_sys::Backoff;
use tokio_util::sync::CancellationToken;

use super::{Checkpoint, Disk, Location, error::CheckpointError};

/// Debounce: changes within this time are written together.
const COALESCE: Duration = Duration::from_millis(100);

const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// Writes changes until `stop` is cancelled. If the disk was not available, tries to open it again for each write.
pub async fn write(
    checkpoint: Arc<Checkpoint>,
    mut disk: Option<Disk>,
    location: Location,
    stop: CancellationToken,
) {
    let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
    loop {
        tokio::select! {
            () = checkpoint.changed() => {}
            () = stop.cancelled() => {}
        }
        pause(COALESCE, &stop).await;
        let is_last = stop.is_cancelled();
        match write_once(&checkpoint, disk.take(), location.clone()).await {
            Ok(written) => {
                disk = Some(written);
                backoff.reset();
            }
            Err(error) => {
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "the checkpoint cannot be written; what runs is not affected"
                );
                pause(backoff.next_delay(), &stop).await;
            }
        }
        if is_last {
            return;
        }
    }
}

async fn pause(duration: Duration, stop: &CancellationToken) {
    tokio::select! {
        () = tokio::time::sleep(duration) => {}
        () = stop.cancelled() => {}
    }
}

async fn write_once(
    checkpoint: &Checkpoint,
    disk: Option<Disk>,
    location: Location,
) -> Result<Disk, CheckpointError> {
    let mut disk = match disk {
        Some(disk) => disk,
        None => {
            let (disk, saved) = blocking(move || Disk::open_once_closed(&location)).await?;
            checkpoint.found(&saved.names);
            disk
        }
    };
    let changes = Arc::new(checkpoint.take());
    let theirs = Arc::clone(&changes);
    let written = blocking(move || disk.write(&theirs).map(|()| disk)).await;
    if written.is_err() {
        checkpoint.requeue(&changes);
    }
    written
}
