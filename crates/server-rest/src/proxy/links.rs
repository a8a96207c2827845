//! Rewrites redirects and the links of HTML pages, so that they lead through the proxy again.

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::{
    HeaderMap, HeaderName, HeaderValue,
    header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HOST, LOCATION},
};
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Frame;
use tonic::body::Body;

use crate::{Response, Result, media::Range, relay};

/// A longer page is passed on as it is. Once this many bytes are added to a page, its other links stay.
const PAGE_BYTES_MAX: usize = 4 << 20;

/// The attributes whose values are URLs.
const ATTRIBUTES: [&str; 13] = [
    "action",
    "background",
    "cite",
    "codebase",
    "data",
    "formaction",
    "href",
    "icon",
    "longdesc",
    "manifest",
    "poster",
    "profile",
    "src",
];

pub(super) struct Links {
    /// The path up to and including `/proxy`.
    prefix: String,
    /// The host in the request to the pod.
    host: String,
}

impl Links {
    pub(super) fn new(prefix: String, request: &HeaderMap) -> Self {
        let host = text(request, &HOST).to_owned();
        Self { prefix, host }
    }

    pub(super) async fn rewrite(&self, response: Response) -> Result<Response> {
        let (mut head, mut body) = response.into_parts();
        let location = text(&head.headers, &LOCATION);
        if let Some(at) = self.insertion(location.as_bytes())
            && let Ok(location) = HeaderValue::from_bytes(
                [&location[..at], &self.prefix, &location[at..]]
                    .concat()
                    .as_bytes(),
            )
        {
            head.headers.insert(LOCATION, location);
        }
        let is_html = Range(text(&head.headers, &CONTENT_TYPE)).essence() == "text/html";
        if !is_html || head.headers.contains_key(CONTENT_ENCODING) {
            return Ok(Response::from_parts(head, body));
        }
        let mut page = Vec::new();
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| relay::unreachable(&error.message()))?;
            page.extend_from_slice(&frame.into_data().unwrap_or_default());
            if page.len() > PAGE_BYTES_MAX {
                let whole = stream::iter([Ok(Bytes::from(page))]).chain(body.into_data_stream());
                return Ok(Response::from_parts(
                    head,
                    Body::new(StreamBody::new(whole.map_ok(Frame::data))),
                ));
            }
        }
        head.headers.remove(CONTENT_LENGTH);
        Ok(Response::from_parts(
            head,
            Body::new(Full::new(Bytes::from(self.page(&page)))),
        ))
    }

    fn page(&self, page: &[u8]) -> Vec<u8> {
        let mut rewritten = Vec::with_capacity(page.len());
        let mut copied = 0;
        let insertions = urls(page).filter_map(|start| Some(start + self.insertion(&page[start..])?));
        for at in insertions.take(PAGE_BYTES_MAX / self.prefix.len()) {
            // A host may look like an attribute, so that one URL begins within another.
            let at = at.max(copied);
            rewritten.extend_from_slice(&page[copied..at]);
            rewritten.extend_from_slice(self.prefix.as_bytes());
            copied = at;
        }
        rewritten.extend_from_slice(&page[copied..]);
        rewritten
    }

    /// Where the prefix belongs in the URL at the start of `text`; `None` if it is relative, or leads elsewhere.
    fn insertion(&self, text: &[u8]) -> Option<usize> {
        let schemes = ["https://", "http://", "//"];
        let path = match schemes
            .iter()
            .find_map(|scheme| text.strip_prefix(scheme.as_bytes()))
        {
            Some(rest) => rest.strip_prefix(self.host.as_bytes())?,
            None => text,
        };
        (path.starts_with(b"/") && !path.starts_with(self.prefix.as_bytes()))
            .then_some(text.len() - path.len())
    }
}

/// The offsets at which the values of URL attributes begin.
fn urls(page: &[u8]) -> impl Iterator<Item = usize> {
    let mut is_in_tag = false;
    (0..page.len()).filter_map(move |at| {
        match page[at] {
            b'<' => is_in_tag = page.get(at + 1).is_some_and(u8::is_ascii_alphabetic),
            b'>' => is_in_tag = false,
            b'=' if is_in_tag => {
                let before = page[..at].trim_ascii_end();
                let is_named = |name: &str| {
                    let Some(start) = before.len().checked_sub(name.len() + 1) else {
                        return false;
                    };
                    before[start].is_ascii_whitespace()
                        && before[start + 1..].eq_ignore_ascii_case(name.as_bytes())
                };
                let value = page[at + 1..].trim_ascii_start();
                let quote = usize::from(matches!(value.first(), Some(b'"' | b'\'')));
                return ATTRIBUTES
                    .into_iter()
                    .any(is_named)
                    .then_some(page.len() - value.len() + quote);
            }
            _ => {}
        }
        None
    })
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn rewritten(media_type: &str, page: &str) -> (String, String) {
        let links = Links::new(
            "/p/proxy".to_owned(),
            &HeaderMap::from_iter([(HOST, "api".parse().unwrap())]),
        );
        let response = http::Response::builder()
            .header(CONTENT_TYPE, media_type)
            .header(LOCATION, "http://api/login");
        let response = response
            .body(Body::new(Full::new(Bytes::from(page.to_owned()))))
            .unwrap();
        let (head, body) = links.rewrite(response).await.unwrap().into_parts();
        let page = body.collect().await.unwrap().to_bytes();
        (
            text(&head.headers, &LOCATION).to_owned(),
            String::from_utf8(page.into()).unwrap(),
        )
    }

    #[tokio::test]
    async fn absolute_paths_of_the_same_host_get_the_prefix() {
        let page = r#"<a href="/a"><IMG SRC = '//api/b'><form action=/c>"#;
        let (location, page) = rewritten("text/html; charset=utf-8", page).await;
        assert_eq!(location, "http://api/p/proxy/login");
        assert_eq!(
            page,
            r#"<a href="/p/proxy/a"><IMG SRC = '//api/p/proxy/b'><form action=/p/proxy/c>"#
        );
    }

    #[tokio::test]
    async fn everything_else_stays() {
        let links = r#"<a href="a" title="/b" data-href="/c"> href="/d" <a href="//api.example/e"><a href="/p/proxy/f">"#;
        let long = format!(r#"<a href="/a">{}"#, " ".repeat(PAGE_BYTES_MAX));
        for (media_type, page) in [
            ("text/html", links),
            ("text/plain", r#"<a href="/a">"#),
            ("text/html", &long),
        ] {
            assert!(rewritten(media_type, page).await.1 == page, "{media_type}");
        }
    }
}
