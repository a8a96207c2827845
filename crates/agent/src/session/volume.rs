//! Serves the usage, backup and restore of a persistent volume.

use std::sync::Arc;

use futures::stream;
use skep_api::{PersistentVolume, convert};
use skep_proto::{VolumeOperation, VolumeTask, tunnel_down::Message as Down, tunnel_up::Message as Up};
use tokio::sync::mpsc;

use super::tunnel::Tunnel;
use crate::{
    storage::{self, Compression, StorageError},
    streams::Refusal,
};

pub(super) async fn serve(tunnel: &mut Tunnel, task: VolumeTask) -> Result<(), Refusal> {
    let operation = task.operation();
    let compression = if task.uncompressed {
        Compression::None
    } else {
        Compression::Gzip
    };
    let volume = serde_json::from_value(convert::value_from_struct(task.volume.unwrap_or_default()));
    let volume = volume.map_err(|error| {
        Refusal::new(
            "BadRequest",
            format!("this agent cannot read the volume: {error}"),
        )
    })?;
    let done = match operation {
        VolumeOperation::Usage => usage(tunnel, &volume).await,
        VolumeOperation::Backup => back_up(tunnel, volume, compression).await,
        VolumeOperation::Restore => restore(tunnel, &volume).await,
    };
    done.map_err(|error| Refusal::new("BadRequest", error.to_string()))?;
    tunnel.send(Up::ExitCode(0)).await;
    Ok(())
}

async fn usage(tunnel: &mut Tunnel, volume: &PersistentVolume) -> Result<(), StorageError> {
    let usage = storage::usage(&tunnel.handles.storage, volume).await?;
    tunnel.send(Up::Usage(usage)).await;
    Ok(())
}

async fn back_up(
    tunnel: &mut Tunnel,
    volume: PersistentVolume,
    compression: Compression,
) -> Result<(), StorageError> {
    let (out, mut chunks) = mpsc::channel(1);
    let volumes = Arc::clone(&tunnel.handles.storage);
    // A task of its own resumes the pods and removes its copy even if the session ends.
    let packed = tokio::spawn(async move { storage::back_up(&volumes, &volume, compression, out).await });
    loop {
        let chunk = tokio::select! {
            chunk = chunks.recv() => chunk,
            heard = tunnel.down.message() => match heard {
                Ok(Some(_)) => continue,
                // The reader has gone; dropping the receiver ends the copy and the pause.
                Ok(None) | Err(_) => return Err(broken_off()),
            },
        };
        let Some(chunk) = chunk else { break };
        if !tunnel.send(Up::Stdout(chunk)).await {
            return Err(broken_off());
        }
    }
    packed.await.map_err(|_| broken_off())?
}

async fn restore(tunnel: &mut Tunnel, volume: &PersistentVolume) -> Result<(), StorageError> {
    let archive = stream::try_unfold(&mut tunnel.down, |down| async {
        match down
            .message()
            .await
            .ok()
            .flatten()
            .and_then(|heard| heard.message)
        {
            Some(Down::Stdin(chunk)) => Ok(Some((chunk, down))),
            Some(Down::StdinClosed(_)) => Ok(None),
            _ => Err(broken_off()),
        }
    });
    storage::restore(&tunnel.handles.storage, volume, archive).await
}

fn broken_off() -> StorageError {
    StorageError::NotNow("the transfer was broken off".to_owned())
}
