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
use skep_client::format::size;
use skep_deploy_bundle::{Bundle, Trust};
use skep_deploy_pull_plan::PullSpec;
use skep_http::FetchError;
use skep_image_registry::digest_of;
use tokio::time::timeout;

/// The longest silence of the server.
const STALL_TIMEOUT: Duration = Duration::from_secs(40);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const REDIRECTS_MAX: usize = 5;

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
    bundle.map_err(|error| {
        anyhow::anyhow!(
            "{}",
            error
                .to_string()
                .replace(&*partial.to_string_lossy(), "the bundle")
        )
    })
}

/// Sends a request with the source's login, and reads the whole answer. Redirects are not followed.
pub(super) async fn request(
    spec: &PullSpec,
    mut request: Request<Bytes>,
    timeout: Duration,
    body_bytes_max: usize,
) -> Result<Response<Bytes>, FetchError> {
    if let Some(login) = authorization(spec) {
        let login = login.try_into().expect("Base64 is valid in a header");
        request.headers_mut().insert(AUTHORIZATION, login);
    }
    let options = skep_http::Options {
        trust: trust(spec),
        timeout,
        body_bytes_max,
    };
    skep_http::fetch(request, &options).await
}

/// The machine's CAs, and that of the source's Secret.
fn trust(spec: &PullSpec) -> skep_http::Trust {
    let ca = spec.credentials.get("ca.crt");
    ca.map(|pem| skep_http::Trust::MachineAnd(vec![pem.clone().into_bytes()]))
        .unwrap_or_default()
}

/// The value of the header `Authorization`.
fn authorization(spec: &PullSpec) -> Option<String> {
    let (username, password) = super::login(spec)?;
    Some(format!(
        "Basic {}",
        BASE64_STANDARD.encode(format!("{username}:{password}"))
    ))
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
    let disk = nix::sys::statvfs::statvfs(path)?;
    let free = disk.blocks_available().saturating_mul(disk.fragment_size());
    // The server's log may be on the same disk, and the nodes' registry needs the layers once more.
    ensure!(
        total.saturating_sub(length) <= free / 2,
        "the bundle has {}, more than half of the room in {}: make room, or set TMPDIR for the server",
        size(total),
        spec.directory.parent().unwrap_or(path).display()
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

fn header<'a>(response: &'a Response<Incoming>, name: &http::HeaderName) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

/// Follows redirects; only the source's own host gets the login.
async fn get(spec: &PullSpec, url: &str, range: &str) -> anyhow::Result<Response<Incoming>> {
    let first: Uri = url.parse()?;
    let trust = trust(spec);
    let mut url = first.clone();
    for _ in 0..=REDIRECTS_MAX {
        let mut request = Request::get(&url).header(RANGE, range);
        let is_own_host = (url.scheme(), url.authority()) == (first.scheme(), first.authority());
        if let Some(login) = authorization(spec).filter(|_| is_own_host) {
            request = request.header(AUTHORIZATION, login);
        }
        let connection = skep_http::connect(&url, &trust, CONNECT_TIMEOUT, CONNECT_TIMEOUT)
            .await
            .context("cannot connect")?;
        let sent = skep_http::send(connection, request.body(Empty::<Bytes>::new())?);
        let response = timeout(STALL_TIMEOUT, sent)
            .await
            .context("the server does not answer")??;
        let status = response.status();
        let location = response.headers().get(LOCATION);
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
