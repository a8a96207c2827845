//! `skep volume backup`: saves a volume to a file.

use std::{
    fs::File,
    io::{self, IsTerminal, Write},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use skep_api::PersistentVolumeClaim;
use skep_client::{Context, live, stream::next};
use skep_deploy::volume::open;
use skep_proto::{VolumeOperation, exec_output::Output};
use skep_sys::file::{Draft, Durability, Mode};

use super::{claim_id, file};
use crate::{commands::cp::transfer::unless_interrupted, output};

#[derive(Args, Debug)]
pub(super) struct BackupArgs {
    /// Name of the claim
    claim: String,
    /// File to write, such as db.tar.gz; it is replaced only by a complete and verified backup. - is standard output, which gets
    /// the backup once it is verified in TMPDIR
    file: PathBuf,
}

pub(super) async fn run(args: &BackupArgs, ctx: &Context) -> anyhow::Result<()> {
    unless_interrupted(save(args, ctx)).await?
}

async fn save(args: &BackupArgs, ctx: &Context) -> anyhow::Result<()> {
    let id = claim_id(ctx, &args.claim);
    let path = &args.file;
    let claim = live::get_as::<PersistentVolumeClaim>(ctx, &id).await?;
    let cannot_write = || format!("cannot write {}", path.display());
    let is_piped = path == Path::new("-");
    let draft = if is_piped {
        ensure!(
            !io::stdout().is_terminal(),
            "a backup is not written to a terminal: name a file, or redirect the output"
        );
        Draft::unique(&std::env::temp_dir().join("backup"), Mode::PRIVATE)
    } else {
        Draft::unique(path, Mode::PRIVATE)
    };
    let mut draft = draft.with_context(cannot_write)?;
    draft
        .write_all(&file::header(&claim.spec)?)
        .with_context(cannot_write)?;
    let mut stream = open(ctx, &id, VolumeOperation::Backup).await?;
    let bar = output::counter();
    while let Output::Stdout(chunk) = next(&mut stream.answers).await? {
        bar.wrap_write(&mut draft)
            .write_all(&chunk)
            .with_context(cannot_write)?;
    }
    bar.finish_and_clear();
    draft.file().sync_all().with_context(cannot_write)?;
    let content = file::verify(draft.path()).await?;
    if is_piped {
        // Not an `io::Error`: a reader that has gone has no backup, which must not pass for success.
        let mut stdout = io::stdout().lock();
        let written = io::copy(&mut File::open(draft.path())?, &mut stdout).and_then(|_| stdout.flush());
        return written.map_err(|error| anyhow!("cannot write the backup to standard output: {error}"));
    }
    draft
        .commit(path, Durability::Cached)
        .with_context(cannot_write)?;
    output::write(&format!(
        "claim {} saved to {} and verified: {} files, {} in {}\n",
        id.name,
        path.display(),
        content.files,
        output::size(content.bytes),
        output::size(bar.position())
    ))
}
