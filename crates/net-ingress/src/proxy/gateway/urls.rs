//! The URLs that the filters `RequestRedirect` and `URLRewrite` make.

use http::{HeaderValue, StatusCode, Uri};
use skep_net_gateway::spec::{PathModifier, Redirect};

use crate::{
    proxy::{context::RequestContext, direct::Direct},
    routes::path,
};

impl RequestContext<'_> {
    pub(super) fn redirect(self, redirect: &Redirect, matched: usize) -> Direct {
        let scheme =
            redirect
                .scheme
                .as_deref()
                .unwrap_or(if self.origin.is_https { "https" } else { "http" });
        let usual = if scheme == "https" { 443 } else { 80 };
        // Behind a proxy that ends TLS, the listener's port is not the client's.
        let keeps_port = redirect.scheme.is_none() && self.origin.is_https == self.client.is_https;
        let port = redirect
            .port
            .unwrap_or(if keeps_port { self.client.port } else { usual });
        let port = if port == usual {
            String::new()
        } else {
            format!(":{port}")
        };
        let host = redirect.hostname.as_deref().unwrap_or(self.host);
        let status = redirect
            .status_code
            .and_then(|code| StatusCode::from_u16(code).ok());
        match HeaderValue::from_bytes(
            format!(
                "{scheme}://{host}{port}{}",
                self.modified(&redirect.path, matched)
            )
            .as_bytes(),
        ) {
            Ok(target) => Direct::Redirect(status.unwrap_or(StatusCode::FOUND), target),
            Err(_) => unfit(),
        }
    }

    pub(super) fn rewritten_uri(self, modifier: &PathModifier, matched: usize) -> Result<Uri, Direct> {
        self.modified(modifier, matched).parse().map_err(|_| unfit())
    }

    /// The new path, with the request's query.
    fn modified(self, modifier: &PathModifier, matched: usize) -> String {
        let mut target = match (&modifier.replace_full_path, &modifier.replace_prefix_match) {
            (Some(full), _) => path::escape_rest(full),
            (None, Some(prefix)) => {
                path::escape_rest(prefix.trim_end_matches('/')) + &rest(self.uri.path(), self.path, matched)
            }
            (None, None) => return self.target().to_owned(),
        };
        if !target.starts_with('/') {
            target.insert(0, '/');
        }
        target.extend(self.uri.query().into_iter().flat_map(|query| ["?", query]));
        target
    }
}

/// The path after the prefix: as it was sent, so that `%2F` stays, unless a backend could take that to lead out of the new prefix.
fn rest(sent: &str, normal: &str, matched: usize) -> String {
    let (prefix, rest) = normal.split_at(matched);
    let has_dots = sent.contains("..") || sent.to_ascii_lowercase().contains("%2e");
    let as_sent = sent
        .strip_prefix(prefix)
        .filter(|sent| !has_dots && sent.starts_with('/'));
    as_sent.map_or_else(|| path::encode(rest), str::to_owned)
}

fn unfit() -> Direct {
    Direct::refuse(StatusCode::BAD_REQUEST, "This address cannot be rewritten.")
}
