//! `--copy-files`: copies a path of the project into the claim that waits for it.

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use flate2::{Compression, write::GzEncoder};
use indicatif::{ProgressBar, ProgressStyle};
use skep_api::Kind;
use skep_client::{Context, ResourceId};
use skep_deploy::volume;
use skep_deploy_compose::Upload;

pub(super) async fn run(ctx: &Context, stack: &str, directory: &str, upload: &Upload) -> anyhow::Result<()> {
    let Upload { source, claim } = upload;
    eprintln!("copying {source} into claim {claim}");
    let path = Path::new(directory).join(source);
    let archive = tempfile::NamedTempFile::new()?;
    let file = archive.reopen()?;
    let packed = tokio::task::spawn_blocking(move || pack(path, file)).await?;
    packed.with_context(|| format!("cannot copy {source}: fix that, and deploy again with --copy-files"))?;
    let id = ResourceId::new(Kind::PersistentVolumeClaim, stack, claim);
    volume::fill(ctx, &id, archive.path())
        .await
        .with_context(|| format!("claim {claim} still waits for {source}: deploy again with --copy-files"))
}

/// Owners and modes are kept. As in a bind mount, only a link at the path itself is followed.
fn pack(path: PathBuf, file: File) -> anyhow::Result<()> {
    let path = std::fs::canonicalize(path)?;
    let style = ProgressStyle::with_template("{spinner} {bytes} packed, {bytes_per_sec}")
        .expect("the template is valid");
    let file = ProgressBar::no_length().with_style(style).wrap_write(file);
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::fast()));
    archive.follow_symlinks(false);
    if path.is_dir() {
        archive.append_dir_all(Upload::ENTRY, path)?;
    } else {
        archive.append_path_with_name(path, Upload::ENTRY)?;
    }
    archive.into_inner()?.finish()?;
    Ok(())
}
