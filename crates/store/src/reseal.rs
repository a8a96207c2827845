//! Encrypts a directory that is in plaintext or under another key. Runs when the directory is opened, and can be interrupted at
//! any point: the directory's identity names the old key until everything is done.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use skep_sys::file::{Durability, rename, sync_dir};

use crate::{
    OpenError,
    directory::{self, Directory, io_at},
    log::{Log, open_log},
    periodic_snapshots,
    snapshot::{self, SealedWriter},
    vault::Seal,
};

/// The directory for the new log. Users do not create directories of this name, so it can be deleted, unlike a copy of the log.
const EXCHANGE: &str = "log.reseal";

/// Encrypts everything in the directory with the current key. If a backup cannot be written, the directory's identity keeps the
/// old key's label ([`crate::is_sealed_with`]), and the next start tries again. Blocks.
///
/// # Errors
/// If the directory is encrypted and there is no key, or the log or a snapshot cannot be decrypted or written.
pub(crate) fn reseal(directory: &mut Directory, seal: &Seal) -> Result<(), OpenError> {
    finish_exchange(directory)?;
    let label = seal.label();
    if directory.identity.seal == label {
        return Ok(());
    }
    if label.is_none() {
        return Err(OpenError::Sealed {
            path: directory.dir.clone(),
            why: "no key was given".to_owned(),
        });
    }
    let files = files(directory).map_err(io_at(&directory.dir))?;
    let mut left = 0;
    let backups = directory.backup_dir();
    for path in &files {
        match reseal_file(path, seal) {
            // A backup is only a copy: one that can no longer be decrypted neither stops the server from starting nor
            // requires the old key.
            Err(error @ (OpenError::Sealed { .. } | OpenError::Snapshot { .. }))
                if path.starts_with(&backups) =>
            {
                tracing::warn!(%error, "skipping a backup");
            }
            Err(error) if path.starts_with(&backups) => {
                let cause = std::error::Error::source(&error).map(ToString::to_string);
                tracing::warn!(%error, cause, "a backup cannot be encrypted again: its key is kept until the next start");
                left += 1;
            }
            sealed => sealed?,
        }
    }
    reseal_log(directory, seal)?;
    if left > 0 {
        return Ok(());
    }
    let was_clear = directory.identity.seal.is_none();
    directory.set_identity(directory.identity.clone().sealed(label))?;
    tracing::info!(
        dir = %directory.dir.display(), files = files.len(), was_clear,
        "the log, the snapshots and the backups are encrypted with the current key"
    );
    Ok(())
}

/// The snapshots and backups; deletes unfinished ones.
fn files(directory: &Directory) -> io::Result<Vec<PathBuf>> {
    snapshot::remove_unfinished(&directory.snapshot_dir())?;
    let mut files = snapshot::list(&directory.snapshot_dir())?;
    let backups = directory.backup_dir();
    if backups.exists() {
        snapshot::remove_unfinished(&backups)?;
        files.extend(periodic_snapshots::all(&backups)?);
    }
    Ok(files)
}

pub(crate) fn reseal_file(path: &Path, seal: &Seal) -> Result<(), OpenError> {
    let mut clear =
        snapshot::open(path, &seal.or_clear()).map_err(|error| snapshot::read_failed(path, error))?;
    directory::write_file(path, |file| {
        let mut out = SealedWriter::new(file, seal)?;
        io::copy(&mut clear, &mut out)?;
        out.finish().map(drop)
    })
    .map_err(|error| snapshot::read_failed(path, error))
}

/// Writes an encrypted copy of the log and swaps it in.
fn reseal_log(directory: &Directory, seal: &Seal) -> Result<(), OpenError> {
    let dir = directory.log_dir();
    let exchange = directory.dir.join(EXCHANGE);
    let new = exchange.join("new");
    let old_log = open_log(directory, &seal.or_clear())?;
    fs::create_dir_all(&new).map_err(io_at(&new))?;
    let copy = || {
        let new_log = Log::open(&new, seal.clone())?;
        let copied = old_log.copy_to(&new_log);
        new_log.close();
        copied?;
        sync_dir(&new)?;
        sync_dir(&exchange)
    };
    let copied = copy().map_err(io_at(&new));
    old_log.close();
    copied?;
    rename(&dir, exchange.join("old"), Durability::Cached).map_err(io_at(&dir))?;
    finish_exchange(directory)
}

/// Completes an interrupted swap. The new log is complete once the old one has been moved away.
pub(crate) fn finish_exchange(directory: &Directory) -> Result<(), OpenError> {
    let dir = directory.log_dir();
    let exchange = directory.dir.join(EXCHANGE);
    // Versions before `log.reseal` left these two; beside an existing log, they may be a user's copies.
    let of_before = (directory.dir.join("log.new"), directory.dir.join("log.old"));
    let finish = || {
        for (new, old) in [(exchange.join("new"), exchange.join("old")), of_before] {
            if !dir.exists() && new.exists() && old.exists() {
                rename(&new, &dir, Durability::Synced)?;
                fs::remove_dir_all(&old)?;
            }
        }
        if dir.exists() && exchange.exists() {
            fs::remove_dir_all(&exchange)?;
        }
        Ok(())
    };
    finish().map_err(io_at(&dir))
}
