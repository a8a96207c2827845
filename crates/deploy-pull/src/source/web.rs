//! Requests over HTTP with a source's login.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use http::{
    HeaderName, Request, Response, StatusCode, Uri,
    header::{AUTHORIZATION, LOCATION},
};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use skep_http::FetchError;
use tokio::time::timeout;

use super::login::{Login, is_same_host};

/// The longest silence of the server.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(40);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const REDIRECTS_MAX: usize = 5;

/// Sends a request, and reads the whole answer. Redirects are not followed.
pub(super) async fn request(
    login: Login<'_>,
    mut request: Request<Bytes>,
    timeout: Duration,
    body_bytes_max: usize,
) -> Result<Response<Bytes>, FetchError> {
    if let Some(login) = login.authorization() {
        let login = login.try_into().expect("Base64 is valid in a header");
        request.headers_mut().insert(AUTHORIZATION, login);
    }
    let options = skep_http::Options {
        trust: login.trust(),
        timeout,
        body_bytes_max,
    };
    skep_http::fetch(request, &options).await
}

/// Follows redirects; only the host of the URL `home` gets the login. The answer is a success, or `304 Not Modified`.
pub(super) async fn get(
    login: Login<'_>,
    home: &str,
    url: &str,
    headers: &[(HeaderName, &str)],
) -> anyhow::Result<Response<Incoming>> {
    let trust = login.trust();
    let home = resolve(home, "")?;
    let mut url = resolve(url, "")?;
    for _ in 0..=REDIRECTS_MAX {
        let target: Uri = url.parse()?;
        let mut request = Request::get(&target);
        for (name, value) in headers {
            request = request.header(name, *value);
        }
        if let Some(login) = login.authorization().filter(|_| is_same_host(&home, &url)) {
            request = request.header(AUTHORIZATION, login);
        }
        let connection = skep_http::connect(&target, &trust, CONNECT_TIMEOUT, CONNECT_TIMEOUT)
            .await
            .context("cannot connect")?;
        let sent = skep_http::send(connection, request.body(Empty::<Bytes>::new())?);
        let response = timeout(STALL_TIMEOUT, sent)
            .await
            .context("the server does not answer")??;
        let status = response.status();
        if status.is_success() || status == StatusCode::NOT_MODIFIED {
            return Ok(response);
        }
        url = match header(&response, &LOCATION) {
            Some(location) if status.is_redirection() => resolve(&url, location)?,
            _ => bail!("the server answers {status}"),
        };
    }
    bail!("the server redirects more than {REDIRECTS_MAX} times")
}

pub(super) async fn body(mut response: Response<Incoming>, bytes_max: usize) -> anyhow::Result<Vec<u8>> {
    ensure!(
        response.status().is_success(),
        "the server answers {}",
        response.status()
    );
    let cut = "the download was cut off";
    let mut body = Vec::new();
    while let Some(frame) = timeout(STALL_TIMEOUT, response.frame()).await.context(cut)? {
        body.extend_from_slice(&frame.context(cut)?.into_data().unwrap_or_default());
        ensure!(
            body.len() <= bytes_max,
            "it is larger than {} MiB",
            bytes_max >> 20
        );
    }
    Ok(body)
}

pub(super) fn header<'a>(response: &'a Response<Incoming>, name: &HeaderName) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

/// The URL of a location that may be relative.
pub(super) fn resolve(base: &str, location: &str) -> anyhow::Result<String> {
    let url = url::Url::parse(base)?.join(location)?;
    ensure!(
        matches!(url.scheme(), "http" | "https"),
        "it leads to a URL that is not HTTP"
    );
    Ok(url.into())
}
