//! Serves the usage, backup and restore of persistent volumes and paths.

use std::sync::Arc;

use futures::{Stream, TryStreamExt, stream};
use skep_agent_storage::{self as storage, Compression, Form, Listing, Piece, Source, StorageError, Upload};
use skep_api::{FromValue, PersistentVolume, convert};
use skep_proto::{
    ArchiveForm, LISTING_BYTES_MAX, Opened, VolumeOperation, VolumeTask, VolumeUsage,
    tunnel_down::Message as Down, tunnel_up::Message as Up,
};
use tokio::sync::mpsc;

use super::tunnel::Tunnel;
use crate::streams::Refusal;

pub(super) async fn serve(tunnel: &mut Tunnel, task: VolumeTask) -> Result<(), Refusal> {
    let done = match task.operation() {
        VolumeOperation::Inspect if !task.engine_volumes.is_empty() => {
            return find_in_engine(tunnel, task.engine_volumes).await;
        }
        VolumeOperation::Usage | VolumeOperation::Inspect => usage(tunnel, &task).await,
        VolumeOperation::Backup | VolumeOperation::BackupTogether => back_up(tunnel, task).await,
        VolumeOperation::Restore | VolumeOperation::RestoreInPlace => Box::pin(restore(tunnel, &task)).await,
    };
    done.map_err(|error| {
        let reason = match error {
            StorageError::NoSpaceForCopy(_) => "NoRoom",
            StorageError::NextLayout => "TryAgain",
            _ => "BadRequest",
        };
        Refusal::new(reason, error.to_string())
    })?;
    tunnel.send(Up::ExitCode(0)).await;
    Ok(())
}

async fn find_in_engine(tunnel: &mut Tunnel, names: Vec<String>) -> Result<(), Refusal> {
    let Some(engine) = tunnel.handles.runtime.storage() else {
        return Err(Refusal::new("BadRequest", "this engine has no volumes"));
    };
    let mut found = VolumeUsage::default();
    // The name becomes a part of the engine's URL.
    let is_name = |name: &String| {
        name.starts_with(|one: char| one.is_ascii_alphanumeric())
            && name
                .chars()
                .all(|one| one.is_ascii_alphanumeric() || "_.-".contains(one))
    };
    for name in names.into_iter().filter(is_name) {
        let exists = engine.has_volume(&name).await;
        if !exists.map_err(|error| Refusal::engine(&error))? {
            continue;
        }
        let is_busy = engine.is_volume_busy(&name).await;
        if is_busy.map_err(|error| Refusal::engine(&error))? {
            found.busy_engine_volumes.push(name.clone());
        }
        found.engine_volumes.push(name);
    }
    tunnel.send(Up::Usage(found)).await;
    tunnel.send(Up::ExitCode(0)).await;
    Ok(())
}

fn source(task: &VolumeTask) -> Result<Source, StorageError> {
    if !task.path.is_empty() {
        return Ok(Source::Path(task.path.clone()));
    }
    PersistentVolume::from_value(convert::value_from_struct(
        task.volume.clone().unwrap_or_default(),
    ))
    .map(|volume| Source::Volume(Box::new(volume)))
    .map_err(|error| StorageError::NotNow(format!("this agent cannot read the volume: {error}")))
}

async fn usage(tunnel: &mut Tunnel, task: &VolumeTask) -> Result<(), StorageError> {
    let usage = match task.operation() {
        VolumeOperation::Inspect => source(task)?.inspect(&tunnel.handles.storage).await?,
        _ => source(task)?.usage(&tunnel.handles.storage).await?,
    };
    tunnel.send(Up::Usage(usage)).await;
    Ok(())
}

async fn restore(tunnel: &mut Tunnel, task: &VolumeTask) -> Result<(), StorageError> {
    let storage = Arc::clone(&tunnel.handles.storage);
    let upload = Upload {
        pieces: Box::pin(received(tunnel)),
        has_changes: task.form() == ArchiveForm::Changes,
        existing: task.existing(),
    };
    let aside = match (task.operation(), source(task)?) {
        (VolumeOperation::Restore, Source::Volume(volume)) => {
            storage::restore(&storage, &volume, upload).await?
        }
        (_, source) => storage::restore_in_place(&storage, &source, upload).await?,
    };
    if let Some(aside) = aside {
        tunnel
            .send(Up::Stderr(aside.display().to_string().into_bytes()))
            .await;
    }
    Ok(())
}

async fn back_up(tunnel: &mut Tunnel, task: VolumeTask) -> Result<(), StorageError> {
    let is_together = task.operation() == VolumeOperation::BackupTogether;
    let is_base = task.form() == ArchiveForm::Base;
    let mut sources = Vec::new();
    for member in if is_together { task.members } else { vec![task] } {
        let form = match member.form() {
            ArchiveForm::Changes => Form::Changes(listing(tunnel).await?),
            _ if member.uncompressed => Form::Whole(Compression::None),
            _ => Form::Whole(Compression::Gzip),
        };
        sources.push((source(&member)?, form));
    }
    let (out, mut chunks) = mpsc::channel(1);
    let volumes = Arc::clone(&tunnel.handles.storage);
    // A task of its own resumes the pods and removes its copy even if the session ends.
    let packed = tokio::spawn(async move {
        match &sources[..] {
            [(source, _)] if is_base => storage::read_base(&volumes, source, &out).await,
            _ => storage::back_up(&volumes, sources, &out).await,
        }
    });
    loop {
        let chunk = tokio::select! {
            chunk = chunks.recv() => chunk,
            incoming = tunnel.down.message() => match incoming {
                Ok(Some(_)) => continue,
                // The reader has gone; dropping the receiver ends the copy and the pause.
                Ok(None) | Err(_) => return Err(StorageError::BrokenOff),
            },
        };
        let message = match chunk {
            Some(Piece::Data(data)) => Up::Stdout(data),
            Some(Piece::Copied) if is_together => Up::Opened(Opened::default()),
            Some(Piece::End) if is_together || is_base => Up::StdoutClosed(true),
            // The exit code ends a single file.
            Some(_) => continue,
            None => break,
        };
        if !tunnel.send(message).await {
            return Err(StorageError::BrokenOff);
        }
    }
    packed.await.map_err(|_| StorageError::BrokenOff)?
}

async fn listing(tunnel: &mut Tunnel) -> Result<Listing, StorageError> {
    let mut pieces = std::pin::pin!(received(tunnel));
    let mut bytes = Vec::new();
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
        let incoming = down.message().await.ok().flatten();
        match incoming.and_then(|incoming| incoming.message) {
            Some(Down::Stdin(chunk)) => Ok(Some((Piece::Data(chunk), down))),
            Some(Down::StdinClosed(_)) => Ok(Some((Piece::End, down))),
            _ => Err(StorageError::BrokenOff),
        }
    })
}
