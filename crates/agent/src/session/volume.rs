//! Serves the usage, backup and restore of a persistent volume.

use std::sync::Arc;

use futures::{Stream, TryStreamExt, stream};
use skep_api::{FromValue, PersistentVolume, convert};
use skep_proto::{
    ArchiveForm, LISTING_BYTES_MAX, VolumeOperation, VolumeTask, tunnel_down::Message as Down,
    tunnel_up::Message as Up,
};
use tokio::sync::mpsc;

use super::tunnel::Tunnel;
use crate::{
    storage::{self, Compression, Form, Listing, Piece, StorageError},
    streams::Refusal,
};

pub(super) async fn serve(tunnel: &mut Tunnel, task: VolumeTask) -> Result<(), Refusal> {
    let (operation, form) = (task.operation(), task.form());
    let compression = if task.uncompressed {
        Compression::None
    } else {
        Compression::Gzip
    };
    let volume = PersistentVolume::from_value(convert::value_from_struct(task.volume.unwrap_or_default()));
    let volume = volume.map_err(|error| {
        Refusal::new(
            "BadRequest",
            format!("this agent cannot read the volume: {error}"),
        )
    })?;
    let done = match operation {
        VolumeOperation::Usage => usage(tunnel, &volume).await,
        VolumeOperation::Backup => back_up(tunnel, volume, form, compression).await,
        VolumeOperation::Restore => {
            let storage = Arc::clone(&tunnel.handles.storage);
            storage::restore(&storage, &volume, received(tunnel), form == ArchiveForm::Changes).await
        }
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
    form: ArchiveForm,
    compression: Compression,
) -> Result<(), StorageError> {
    let form = match form {
        ArchiveForm::Whole => Form::Whole(compression),
        ArchiveForm::Base => Form::Base,
        ArchiveForm::Changes => Form::Changes(listing(tunnel).await?),
    };
    let (out, mut chunks) = mpsc::channel(1);
    let volumes = Arc::clone(&tunnel.handles.storage);
    // A task of its own resumes the pods and removes its copy even if the session ends.
    let packed = tokio::spawn(async move { storage::back_up(&volumes, &volume, form, &out).await });
    loop {
        let chunk = tokio::select! {
            chunk = chunks.recv() => chunk,
            heard = tunnel.down.message() => match heard {
                Ok(Some(_)) => continue,
                // The reader has gone; dropping the receiver ends the copy and the pause.
                Ok(None) | Err(_) => return Err(StorageError::BrokenOff),
            },
        };
        let message = match chunk {
            Some(Piece::Data(data)) => Up::Stdout(data),
            Some(Piece::End) => Up::StdoutClosed(true),
            None => break,
        };
        if !tunnel.send(message).await {
            return Err(StorageError::BrokenOff);
        }
    }
    packed.await.map_err(|_| StorageError::BrokenOff)?
}

async fn listing(tunnel: &mut Tunnel) -> Result<Listing, StorageError> {
    let (mut pieces, mut bytes) = (std::pin::pin!(received(tunnel)), Vec::new());
    while let Some(Piece::Data(data)) = pieces.try_next().await? {
        bytes.extend(data);
        if bytes.len() > LISTING_BYTES_MAX {
            return Err(StorageError::NotNow(format!(
                "the listing of a base has at most {LISTING_BYTES_MAX} bytes"
            )));
        }
    }
    Ok(Listing::from_bytes(&bytes))
}

/// Ends with an error.
fn received(tunnel: &mut Tunnel) -> impl Stream<Item = Result<Piece, StorageError>> {
    stream::try_unfold(&mut tunnel.down, |down| async {
        let heard = down.message().await.ok().flatten();
        match heard.and_then(|heard| heard.message) {
            Some(Down::Stdin(chunk)) => Ok(Some((Piece::Data(chunk), down))),
            Some(Down::StdinClosed(_)) => Ok(Some((Piece::End, down))),
            _ => Err(StorageError::BrokenOff),
        }
    })
}
