//! Serves manifests, blobs and lists.

use std::{collections::BTreeSet, ops::Range};

use http::{Method, Uri, request::Parts, response::Builder};
use serde_json::json;

use super::{
    Server,
    reply::{Reply, content, document, empty, finish, status},
    route::{parameter, path_of},
    token,
};
use crate::{
    Digest, Error, Platform, Reference, Result, fetch_manifest,
    http_client::{full, header, query, streamed},
    platform_manifest,
    stream::slice,
};

impl Server {
    pub(super) async fn manifest(&self, request: &Parts, image: &Reference) -> Result<Reply> {
        // A pusher skips a manifest that exists, so one that only the image's own registry has must not count.
        let is_probe = request.method == Method::HEAD || image.digest().is_none();
        if is_probe && token::password(request).is_some() && !self.catalog()?.names().await?.contains(image) {
            return Err(Error::NotFound(format!(
                "{} has not been pushed",
                image.familiar()
            )));
        }
        let manifest = fetch_manifest(self.source.as_ref(), image).await?;
        // containerd does not ask again for the children of an index that it knows.
        if let Ok(own) = platform_manifest(self.source.as_ref(), image, &manifest, &Platform::host()).await {
            self.offers.add(&own);
        }
        let head = content(
            200,
            manifest.media_type,
            manifest.digest,
            manifest.bytes.len() as u64,
        );
        Ok(finish(head, full(manifest.bytes)))
    }

    pub(super) async fn blob(&self, request: &Parts, image: &Reference, digest: Digest) -> Result<Reply> {
        let unknown = || Error::NotFound(format!("{digest} is not in a manifest that was pulled from here"));
        let blob = self.offers.get(digest).ok_or_else(unknown)?;
        let size = blob.size;
        let requested = header(&request.headers, "range").and_then(|range| byte_range(range, size));
        let head = match &requested {
            None => content(200, &blob.media_type, digest, size).header("accept-ranges", "bytes"),
            Some(range) if range.is_empty() => {
                return Ok(empty(
                    status(416).header("content-range", format!("bytes */{size}")),
                ));
            }
            Some(Range { start, end }) => content(206, &blob.media_type, digest, end - start)
                .header("content-range", format!("bytes {start}-{}/{size}", end - 1)),
        };
        if request.method == Method::HEAD {
            return Ok(empty(head));
        }
        let Range { start, end } = requested.unwrap_or(0..size);
        let bytes = self.source.blob(image, &blob, start).await?;
        Ok(finish(head, streamed(slice(bytes, 0, end - start))))
    }

    pub(super) async fn tags(&self, uri: &Uri, image: &Reference) -> Result<Reply> {
        let mut names = self.catalog()?.names().await?;
        names.retain(|name| name.repository() == image.repository());
        if names.is_empty() {
            return Err(Error::NotFound(format!(
                "nothing has been pushed to {}",
                image.repository()
            )));
        }
        let (head, tags) = page(
            uri,
            names
                .iter()
                .filter_map(Reference::tag)
                .map(str::to_owned)
                .collect(),
        );
        Ok(document(head, &json!({"name": path_of(image), "tags": tags})))
    }

    pub(super) async fn repositories(&self, uri: &Uri) -> Result<Reply> {
        let (head, repositories) = page(uri, self.catalog()?.names().await?.iter().map(path_of).collect());
        Ok(document(head, &json!({"repositories": repositories})))
    }
}

/// Applies the parameters `n` and `last`.
fn page(uri: &Uri, all: BTreeSet<String>) -> (Builder, Vec<String>) {
    let after = parameter(uri, "last").unwrap_or_default();
    let count = parameter(uri, "n")
        .and_then(|count| count.parse().ok())
        .unwrap_or(usize::MAX);
    let mut rest = all.into_iter().filter(|item| *item > after);
    let items: Vec<String> = rest.by_ref().take(count).collect();
    let head = match (items.last(), rest.next()) {
        (Some(last), Some(_)) => status(200).header(
            "link",
            format!(
                r#"<{}?n={count}&{}>; rel="next""#,
                uri.path(),
                query(&[("last", last)])
            ),
        ),
        _ => status(200),
    };
    (head, items)
}

/// `None` for a header to ignore; empty if it cannot be satisfied (RFC 9110, 14.1.2).
fn byte_range(header: &str, size: u64) -> Option<Range<u64>> {
    Some(match header.strip_prefix("bytes=")?.split_once('-')? {
        ("", suffix) => size.saturating_sub(suffix.parse().ok()?)..size,
        (first, "") => first.parse().ok()?..size,
        (first, last) => first.parse().ok()?..last.parse::<u64>().ok()?.saturating_add(1).min(size),
    })
}
