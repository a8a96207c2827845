//! Tar archives of directories, by GNU tar.

use std::{path::Path, pin::pin, process::Stdio};

use futures::{Stream, StreamExt, TryStreamExt, stream};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    process::{Child, Command},
    sync::mpsc,
};

use super::{Result, StorageError, changes::Unchanged, error::At, program};

const CHUNK_BYTES: usize = 64 << 10;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// The same files give the same archive, so that a repository of backups finds what it has already.
const CREATE: [&str; 5] = [
    "--create",
    "--sparse",
    "--one-file-system",
    "--sort=name",
    "--pax-option=exthdr.name=%d/PaxHeaders/%f,exthdr.mtime=0,delete=atime,delete=ctime",
];

/// tar's exit code if files have changed or gone while it read them. Errors of the disk give 2.
const FILES_DIFFER: i32 = 1;

/// The compression of a tar archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// For a repository, which deduplicates and compresses by itself.
    None,
    /// For a file that a user keeps.
    Gzip,
}

/// The files that go into an archive.
#[derive(Clone, Copy, Debug)]
pub(super) enum Selection<'a> {
    All(Compression),
    /// All, while they are being written.
    Live,
    /// All but these. tar finds them itself: it would follow symlinks on the way to a path that it is given.
    Changed(&'a Unchanged),
}

/// A message of a transfer, which may have several files.
#[derive(Debug)]
pub enum Piece {
    /// The next bytes of a file.
    Data(Vec<u8>),
    /// Of a file.
    End,
    /// The pods of a backup run again; its files follow.
    Copied,
}

impl From<Vec<u8>> for Piece {
    fn from(data: Vec<u8>) -> Self {
        Self::Data(data)
    }
}

/// Sends the archive.
pub(super) async fn pack<T: From<Vec<u8>>>(
    data: &Path,
    selection: Selection<'_>,
    out: &mpsc::Sender<T>,
) -> Result<()> {
    let mut child = packer(data, selection, Stdio::piped())?;
    let archive = child.stdout.take().expect("it is piped");
    let (packed, sent) = tokio::join!(packed(child, selection), send(archive, data, out));
    sent.and(packed)
}

/// Writes the archive to a new file.
pub(super) async fn pack_to(data: &Path, selection: Selection<'_>, file: &Path) -> Result<()> {
    let file = std::fs::File::create(file).at("create", file)?;
    packed(packer(data, selection, file.into())?, selection).await
}

/// Sends all that `source` has; `path` names it in errors.
pub(super) async fn send<T: From<Vec<u8>>>(
    mut source: impl AsyncRead + Unpin,
    path: &Path,
    out: &mpsc::Sender<T>,
) -> Result<()> {
    loop {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        if source.read_buf(&mut chunk).await.at("archive", path)? == 0 {
            return Ok(());
        }
        out.send(chunk.into())
            .await
            .map_err(|_| StorageError::BrokenOff)?;
    }
}

/// Reads the stream to its end. GNU tar writes nothing outside an empty directory: it refuses `..`, and creates symlinks that lead out
/// only at the end. It does follow those that a directory has already.
pub(super) async fn unpack(empty: &Path, archive: impl Stream<Item = Result<Vec<u8>>>) -> Result<()> {
    extract(empty, archive, &[]).await
}

/// As [`unpack`], for [`Selection::Live`]. After a sparse file that has shrunk, tar may write a block of zeros, as at an archive's end.
pub(super) async fn unpack_live(empty: &Path, archive: impl Stream<Item = Result<Vec<u8>>>) -> Result<()> {
    extract(empty, archive, &["--ignore-zeros"]).await
}

async fn extract(empty: &Path, archive: impl Stream<Item = Result<Vec<u8>>>, options: &[&str]) -> Result<()> {
    let mut rest = pin!(archive.fuse());
    let mut head = Vec::new();
    while head.len() < GZIP_MAGIC.len()
        && let Some(chunk) = rest.next().await
    {
        head.extend(chunk?);
    }
    let mut command = tar(empty);
    command
        .args(["--extract", "--same-permissions"])
        .args(options)
        .args(head.starts_with(&GZIP_MAGIC).then_some("--gzip"));
    let mut child = spawn(&mut command)?;
    let mut input = child.stdin.take().expect("it is piped");
    let mut archive = stream::iter([Ok(head)]).chain(&mut rest);
    let received = async move {
        // If tar stops reading, its own message has the reason.
        while let Some(chunk) = archive.next().await
            && input.write_all(&chunk?).await.is_ok()
        {}
        Ok(())
    };
    let (received, ended): (Result<()>, _) = tokio::join!(received, child.wait_with_output());
    received.and(program::outcome("tar", ended))?;
    // tar leaves the padding after the last file unread.
    rest.try_for_each(|_| std::future::ready(Ok(()))).await
}

fn packer(data: &Path, selection: Selection<'_>, archive: Stdio) -> Result<Child> {
    let options: &[&str] = match selection {
        Selection::All(Compression::None) => &[],
        Selection::All(Compression::Gzip) => &["--gzip"],
        Selection::Live => &[
            "--warning=no-file-changed",
            "--warning=no-file-removed",
            "--warning=no-file-shrank",
        ],
        Selection::Changed(_) => &["--no-wildcards", "--anchored", "--exclude-from=-"],
    };
    spawn(tar(data).args(CREATE).args(options).arg(".").stdout(archive))
}

/// Waits for the end of a [`packer`], which reads all its input before it writes.
async fn packed(mut child: Child, selection: Selection<'_>) -> Result<()> {
    if let (Selection::Changed(unchanged), Some(mut input)) = (selection, child.stdin.take()) {
        // If tar has ended, its own message has the reason.
        drop(input.write_all(unchanged.lines()).await);
    }
    match child.wait_with_output().await {
        Ok(ended) if matches!(selection, Selection::Live) && ended.status.code() == Some(FILES_DIFFER) => {
            Ok(())
        }
        ended => program::outcome("tar", ended).map(drop),
    }
}

fn tar(directory: &Path) -> Command {
    let mut command = Command::from(program::command("tar"));
    command
        .args([
            "--file=-",
            "--numeric-owner",
            "--xattrs",
            "--xattrs-include=*",
            "--warning=no-timestamp",
            "--directory",
        ])
        .arg(directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    command
}

fn spawn(tar: &mut Command) -> Result<Child> {
    tar.spawn().map_err(|error| program::not_started("tar", &error))
}
