//! Measures volumes, and streams them from and into tar archives.

use std::{path::Path, process::Stdio, sync::Arc};

use futures::{Stream, StreamExt};
use skep_api::{PersistentVolume, VolumeData};
use skep_proto::VolumeUsage;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    process::{Child, Command},
    sync::mpsc,
};

use super::{
    Result, Storage, StorageError,
    backend::Backend,
    error::At,
    folder::{self, Scratch},
    id,
    manage::manage,
    pause, program, size_bytes,
};
use crate::blocking::blocking;

const CHUNK_BYTES: usize = 64 << 10;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// The same files give the same archive, so that a repository of backups finds what it has already.
const CREATE: [&str; 6] = [
    "--create",
    "--sparse",
    "--one-file-system",
    "--sort=name",
    "--pax-option=exthdr.name=%d/PaxHeaders/%f,exthdr.mtime=0,delete=atime,delete=ctime",
    ".",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compression {
    None,
    Gzip,
}

pub(crate) async fn usage(storage: &Storage, volume: &PersistentVolume) -> Result<VolumeUsage> {
    if volume.external().is_some() {
        return super::csi::usage(storage, volume).await;
    }
    let backend = Backend::of(&storage.data_dir, volume)?;
    // Mounting must not coincide with another mount of a loop file, or with its expansion.
    let alone = storage.lock(id(volume)).await;
    blocking(move || {
        let data = backend.open()?;
        drop(alone);
        Ok(VolumeUsage {
            used_bytes: folder::used_bytes(&data.path)?,
            free_bytes: folder::free_bytes(&data.path)?,
        })
    })
    .await
}

/// Sends the archive. A volume in use is copied first, so that its pods are paused for the disk's time, not the network's.
pub(crate) async fn back_up(
    storage: &Arc<Storage>,
    volume: &PersistentVolume,
    compression: Compression,
    out: mpsc::Sender<Vec<u8>>,
) -> Result<()> {
    let backend = Backend::of(&storage.data_dir, volume)?;
    let alone = storage.lock(id(volume)).await;
    let backup = storage.lock_of(&backup_lock(id(volume))).try_write_owned();
    let _backup =
        backup.map_err(|_| StorageError::NotNow("another backup of this volume is under way".to_owned()))?;
    let place = match &backend {
        Backend::Folder(folder) if folder.is_local() => folder.place()?.path.clone(),
        _ => storage.data_dir.join(super::FOLDER).join(id(volume)),
    };
    let data = blocking(move || backend.open()).await?;
    let writers = pause::writers(storage, id(volume)).await?;
    if writers.is_empty() {
        return pack(&data.path, compression, out).await;
    }
    let scratch = blocking(move || Scratch::beside(&place, "backup")).await?;
    let sent = async {
        pause::copy(storage, writers, &data.path, &scratch.path, out.closed()).await?;
        drop((data, alone));
        pack(&scratch.path, compression, out).await
    }
    .await;
    blocking(move || drop(scratch)).await;
    sent
}

pub(super) fn backup_lock(id: &str) -> String {
    format!("{id}/backup")
}

/// Provisions the volume from an archive: whole, or not at all.
pub(crate) async fn restore(
    storage: &Arc<Storage>,
    volume: &PersistentVolume,
    archive: impl Stream<Item = Result<Vec<u8>>>,
) -> Result<()> {
    let Backend::Folder(folder) = Backend::of(&storage.data_dir, volume)? else {
        return Err(StorageError::NotWithDocker("a restore"));
    };
    let alone = storage.lock(id(volume)).await;
    let (bytes, is_new) = (size_bytes(volume), volume.status.data == VolumeData::Pending);
    let draft = blocking(move || {
        if !is_new || folder.exists()? {
            return Err(StorageError::NotNow("the volume has data already".to_owned()));
        }
        folder.draft(bytes)
    })
    .await?;
    let filled = unpack(&draft.data.path, archive).await;
    blocking(move || filled.and_then(|()| draft.commit())).await?;
    drop(alone);
    manage(storage, volume).await;
    Ok(())
}

pub(super) async fn pack(data: &Path, compression: Compression, out: mpsc::Sender<Vec<u8>>) -> Result<()> {
    let mut child = tar(data, compression, &CREATE)?;
    let mut archive = child.stdout.take().expect("it is piped");
    let sent = async move {
        loop {
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            // Without a reader, tar ends with an error.
            if archive.read_buf(&mut chunk).await.at("archive", data)? == 0 || out.send(chunk).await.is_err()
            {
                return Ok(());
            }
        }
    };
    finish(child, sent).await
}

/// GNU tar writes nothing outside an empty folder: it refuses `..`, and creates symlinks that lead out only at the end.
pub(super) async fn unpack(data: &Path, archive: impl Stream<Item = Result<Vec<u8>>>) -> Result<()> {
    let (mut archive, mut head) = (std::pin::pin!(archive.fuse()), Vec::new());
    while head.len() < GZIP_MAGIC.len()
        && let Some(chunk) = archive.next().await
    {
        head.extend(chunk?);
    }
    let compression = if head.starts_with(&GZIP_MAGIC) {
        Compression::Gzip
    } else {
        Compression::None
    };
    let mut archive = futures::stream::iter([Ok(head)]).chain(archive);
    let mut child = tar(data, compression, &["--extract", "--same-permissions"])?;
    let mut input = child.stdin.take().expect("it is piped");
    let received = async move {
        // If tar stops reading, its own message says why.
        while let Some(chunk) = archive.next().await
            && input.write_all(&chunk?).await.is_ok()
        {}
        Ok(())
    };
    finish(child, received).await
}

fn tar(folder: &Path, compression: Compression, mode: &[&str]) -> Result<Child> {
    Command::from(program::command("tar"))
        .args([
            "--file=-",
            "--numeric-owner",
            "--xattrs",
            "--xattrs-include=*",
            "--warning=no-timestamp",
            "--directory",
        ])
        .arg(folder)
        .args((compression == Compression::Gzip).then_some("--gzip"))
        .args(mode)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| program::not_started("tar", &error))
}

async fn finish(child: Child, pipe: impl Future<Output = Result<()>>) -> Result<()> {
    let (piped, ended) = tokio::join!(pipe, child.wait_with_output());
    piped.and(program::outcome("tar", ended).map(drop))
}
