//! A bundle at a URL. A download goes on where the last one was cut off.

use std::{fs, io::Write, path::Path};

use anyhow::{Context as _, bail, ensure};
use http::{
    Response, StatusCode,
    header::{CONTENT_LENGTH, CONTENT_RANGE, ETAG, LAST_MODIFIED, RANGE},
};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use skep_client::format::size;
use skep_deploy_bundle::{Bundle, Trust};
use skep_deploy_pull_plan::PullSpec;
use skep_image_registry::digest_of;
use tokio::time::timeout;

use super::{
    Unusable,
    login::Login,
    web::{self, STALL_TIMEOUT, header},
};

/// A hash of the file's length and validators. It asks for one byte: signed URLs allow no HEAD.
pub(super) async fn offer(spec: &PullSpec) -> anyhow::Result<String> {
    revision(&get(spec, &spec.source.bundle, "bytes=0-0").await?)
}

pub(super) async fn fetch(spec: &PullSpec, revision: &str) -> anyhow::Result<Bundle> {
    let directory = spec.directory.join("download");
    if !directory.join(revision).with_extension("bundle").exists() {
        super::renew(&directory)?;
    }
    bundle(
        spec,
        &spec.source.bundle,
        &directory.join(revision),
        Some(revision),
    )
    .await
}

/// Downloads a bundle to `stem` with an extension, unless it is there. A file that can change has to be of the revision `expected`.
pub(super) async fn bundle(
    spec: &PullSpec,
    url: &str,
    stem: &Path,
    expected: Option<&str>,
) -> anyhow::Result<Bundle> {
    let complete = stem.with_extension("complete");
    let partial = stem.with_extension("bundle");
    if !complete.exists() {
        let is_resumed = partial.exists();
        download(spec, url, expected, &partial).await?;
        // A power cut can leave other bytes than those that were written.
        if is_resumed
            && async { Bundle::open(&partial, Trust::Anyone)?.verify(|_, _| {}).await }
                .await
                .is_err()
        {
            fs::remove_file(&partial)?;
            bail!("the download is damaged, and begins again with the next attempt");
        }
        fs::write(&complete, "")?;
    }
    let bundle = Bundle::open(&partial, Trust::Keys(&super::public_keys(spec)?));
    Ok(bundle.map_err(|error| {
        Unusable(
            error
                .to_string()
                .replace(&*partial.to_string_lossy(), "the bundle"),
        )
    })?)
}

async fn download(spec: &PullSpec, url: &str, expected: Option<&str>, path: &Path) -> anyhow::Result<()> {
    let mut file = fs::OpenOptions::new().create(true).append(true).open(path)?;
    // A range that begins at the file's end would be refused.
    let mut length = file.metadata()?.len().saturating_sub(1);
    let mut response = get(spec, url, &format!("bytes={length}-")).await?;
    let total = whole_length(&response)?;
    if let Some(expected) = expected {
        ensure!(revision(&response)? == expected, "the file has changed meanwhile");
    }
    if response.status() != StatusCode::PARTIAL_CONTENT {
        length = 0;
    }
    file.set_len(length)?;
    let free = free_bytes(path)?;
    // The server's log may be on the same disk, and the nodes' registry needs the layers once more.
    ensure!(
        total.saturating_sub(length) <= free / 2,
        Unusable(format!(
            "the bundle has {}, more than half of the room in {}: make room, or set TMPDIR for the server",
            size(total),
            spec.directory.parent().unwrap_or(path).display()
        ))
    );
    let cut = "the download was cut off, and goes on with the next attempt";
    while let Some(frame) = timeout(STALL_TIMEOUT, response.frame()).await.context(cut)? {
        let bytes = frame.context(cut)?.into_data().unwrap_or_default();
        length += bytes.len() as u64;
        ensure!(length <= total, "the server sends more than it has announced");
        file.write_all(&bytes)?;
    }
    ensure!(length == total, "{cut}");
    Ok(file.sync_all()?)
}

pub(crate) fn free_bytes(path: &Path) -> nix::Result<u64> {
    let disk = nix::sys::statvfs::statvfs(path)?;
    Ok(disk.blocks_available().saturating_mul(disk.fragment_size()))
}

fn whole_length(response: &Response<Incoming>) -> anyhow::Result<u64> {
    let length = match response.status() {
        StatusCode::PARTIAL_CONTENT => {
            header(response, &CONTENT_RANGE).and_then(|range| range.rsplit('/').next())
        }
        _ => header(response, &CONTENT_LENGTH),
    };
    length
        .and_then(|text| text.parse().ok())
        .context("the server does not state the bundle's length")
}

fn revision(response: &Response<Incoming>) -> anyhow::Result<String> {
    let validator = header(response, &ETAG).or(header(response, &LAST_MODIFIED));
    let validator = validator
        .context("the server sends neither ETag nor Last-Modified, so a new bundle would go unnoticed")?;
    Ok(digest_of(format!("{} {validator}", whole_length(response)?).as_bytes()).hex())
}

async fn get(spec: &PullSpec, url: &str, range: &str) -> anyhow::Result<Response<Incoming>> {
    web::get(Login::of(spec), url, url, &[(RANGE, range)]).await
}
