//! A bundle at a URL. A download goes on where the last one was cut off.

use std::{fs, io::Write, path::Path, time::Duration};

use anyhow::{Context as _, bail, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use http::{
    Request, Response, StatusCode, Uri,
    header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_RANGE, ETAG, LAST_MODIFIED, LOCATION, RANGE},
};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use skep_api::{Time, pull::Order};
use skep_bundle::{Bundle, Trust};
use skep_client::format::size;
use skep_registry::digest_of;
use tokio::time::timeout;

use super::Fetched;

/// The longest silence of the server.
const STALL_TIMEOUT: Duration = Duration::from_secs(40);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const REDIRECTS_MAX: usize = 5;

/// A hash of the file's length and validators. It asks for one byte: signed URLs allow no HEAD.
pub(super) async fn offer(order: &Order) -> anyhow::Result<String> {
    Ok(describe(&get(order, "bytes=0-0").await?)?.0)
}

pub(super) async fn fetch(order: &Order, revision: &str) -> anyhow::Result<(Fetched, Option<Time>)> {
    let folder = order.folder.join("download");
    let (complete, partial) = (
        folder.join(revision).with_extension("complete"),
        folder.join(revision).with_extension("bundle"),
    );
    if !partial.exists() {
        super::renew(&folder)?;
    }
    if !complete.exists() {
        download(order, revision, &partial).await?;
        fs::write(&complete, "")?;
    }
    let bundle = Bundle::open(&partial, Trust::Keys(&super::public_keys(order)?));
    let bundle = bundle.map_err(|error| {
        anyhow::anyhow!(
            "{}",
            error
                .to_string()
                .replace(&*partial.to_string_lossy(), "the bundle")
        )
    })?;
    let created = super::bundles::created(&bundle);
    Ok((Fetched::Bundles(vec![bundle]), created))
}

async fn download(order: &Order, revision: &str, path: &Path) -> anyhow::Result<()> {
    let mut file = fs::OpenOptions::new().create(true).append(true).open(path)?;
    // A range that begins at the file's end would be refused.
    let mut length = file.metadata()?.len().saturating_sub(1);
    let mut response = get(order, &format!("bytes={length}-")).await?;
    let (found, total) = describe(&response)?;
    ensure!(found == revision, "the file has changed meanwhile");
    if response.status() != StatusCode::PARTIAL_CONTENT {
        length = 0;
    }
    file.set_len(length)?;
    let disk = nix::sys::statvfs::statvfs(path)?;
    let free = disk.blocks_available().saturating_mul(disk.fragment_size());
    // The server's log may be on the same disk, and the nodes' registry needs the layers once more.
    ensure!(
        total.saturating_sub(length) <= free / 2,
        "the bundle has {}, more than half of the room in {}: make room, or set TMPDIR for the server",
        size(total),
        order.folder.parent().unwrap_or(path).display()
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

/// The file's revision and its whole length.
fn describe(response: &Response<Incoming>) -> anyhow::Result<(String, u64)> {
    let header = |name| response.headers().get(name).and_then(|value| value.to_str().ok());
    let length = match response.status() {
        StatusCode::PARTIAL_CONTENT => header(CONTENT_RANGE).and_then(|range| range.rsplit('/').next()),
        _ => header(CONTENT_LENGTH),
    };
    let length: u64 = length
        .and_then(|text| text.parse().ok())
        .context("the server does not state the bundle's length")?;
    let validator = header(ETAG).or(header(LAST_MODIFIED));
    let validator = validator
        .context("the server sends neither ETag nor Last-Modified, so a new bundle would go unnoticed")?;
    Ok((
        digest_of(format!("{length} {validator}").as_bytes()).hex(),
        length,
    ))
}

/// Follows redirects; only the source's own host gets the login.
async fn get(order: &Order, range: &str) -> anyhow::Result<Response<Incoming>> {
    let first: Uri = order.source.bundle.parse()?;
    let ca = order
        .credentials
        .get("ca.crt")
        .map(|pem| pem.clone().into_bytes());
    let (trust, mut url) = (
        ca.map(|pem| skep_http::Trust::MachineAnd(vec![pem]))
            .unwrap_or_default(),
        first.clone(),
    );
    for _ in 0..=REDIRECTS_MAX {
        let mut request = Request::get(&url).header(RANGE, range);
        if let Some((username, password)) = super::login(order)
            .filter(|_| (url.scheme(), url.authority()) == (first.scheme(), first.authority()))
        {
            request = request.header(
                AUTHORIZATION,
                format!(
                    "Basic {}",
                    BASE64_STANDARD.encode(format!("{username}:{password}"))
                ),
            );
        }
        let connection = skep_http::connect(&url, &trust, CONNECT_TIMEOUT, CONNECT_TIMEOUT)
            .await
            .context("cannot connect")?;
        let sent = skep_http::send(connection, request.body(Empty::<Bytes>::new())?);
        let response = timeout(STALL_TIMEOUT, sent)
            .await
            .context("the server does not answer")??;
        let (status, location) = (response.status(), response.headers().get(LOCATION));
        url = match location.and_then(|value| value.to_str().ok()) {
            _ if status.is_success() => return Ok(response),
            Some(location) if status.is_redirection() => resolve(&url, location)?,
            _ => bail!("the server answers {status}"),
        };
    }
    bail!("the server redirects more than {REDIRECTS_MAX} times")
}

fn resolve(base: &Uri, location: &str) -> anyhow::Result<Uri> {
    let url = url::Url::parse(&base.to_string())?.join(location)?;
    ensure!(
        matches!(url.scheme(), "http" | "https"),
        "the server redirects to a URL that is not HTTP"
    );
    Ok(url.as_str().parse()?)
}
