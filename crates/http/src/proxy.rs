//! Tunnels through the proxy in `HTTPS_PROXY`, with `CONNECT` (RFC 9110, 9.3.6). TLS stays end to end.

#![expect(clippy::disallowed_methods, reason = "this is the shared client")]

use std::{io, sync::LazyLock};

use bytes::Bytes;
use http::{Request, Uri, header};
use http_body_util::Empty;
use hyper_util::{
    client::proxy::matcher::{Intercept, Matcher},
    rt::TokioIo,
};

use crate::{
    Connection,
    transport::dial,
    url::{is_loopback, is_tls, port},
};

pub(crate) struct Proxy(Intercept);

impl Proxy {
    /// `None` for plain HTTP, loopback and the hosts in `NO_PROXY`.
    pub(crate) fn for_url(url: &Uri) -> Option<Self> {
        static RULES: LazyLock<Matcher> = LazyLock::new(Matcher::from_env);
        Self::by(&RULES, url)
    }

    pub(crate) fn by(rules: &Matcher, url: &Uri) -> Option<Self> {
        rules
            .intercept(url)
            .filter(|_| is_tls(url) && !is_loopback(url))
            .map(Self)
    }

    /// Without the user and password.
    pub(crate) fn url(&self) -> &Uri {
        self.0.uri()
    }

    /// The proxy resolves the host's name.
    pub(crate) async fn tunnel(&self, url: &Uri) -> io::Result<Connection> {
        if self.url().scheme_str() != Some("http") {
            return Err(io::Error::other("its URL must begin with http://"));
        }
        let target = format!("{}:{}", url.host().unwrap_or_default(), port(url));
        let mut request = Request::connect(&target).header(header::HOST, &target);
        if let Some(credentials) = self.0.basic_auth() {
            request = request.header(header::PROXY_AUTHORIZATION, credentials);
        }
        let request = request.body(Empty::<Bytes>::new()).map_err(io::Error::other)?;
        let handshake = hyper::client::conn::http1::handshake(TokioIo::new(dial(self.url()).await?));
        let (mut sender, connection) = handshake.await.map_err(io::Error::other)?;
        // Ends with the upgrade, or when the sender is dropped.
        tokio::spawn(connection.with_upgrades());
        let response = sender.send_request(request).await.map_err(io::Error::other)?;
        if !response.status().is_success() {
            return Err(io::Error::other(response.status().to_string()));
        }
        let tunnel = hyper::upgrade::on(response).await.map_err(io::Error::other)?;
        Ok(Box::new(TokioIo::new(tunnel)))
    }
}
