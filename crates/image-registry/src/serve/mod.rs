//! The server side of the distribution API, for clients on loopback.
//!
//! Anybody may pull what the source has. Pushing needs a password that the [`Catalog`] accepts. A path names an image as a
//! pod does (`/v2/nginx/…`, `/v2/registry.internal/shop/…`), with `__` before a registry's port.

mod offers;
mod pull;
mod push;
mod reply;
mod route;
mod token;

use std::{convert::Infallible, sync::Arc, time::Duration};

use async_trait::async_trait;
use http::{Method, Request, request::Parts};
use hyper::body::Incoming;
use skep_http::{Limits, url::is_loopback};
use tokio::net::TcpListener;

pub use self::route::unprefixed;
use self::{
    offers::Offers,
    push::Push,
    reply::{Reply, failure, refusal},
    route::Route,
};
use crate::{
    ByteStream, Error, Manifest, Reference, Result, Source, Store,
    http_client::{header, incoming},
};

const LIMITS: Limits = Limits {
    connections: 128,
    lifetime: None,
    keep_alive: true,
};
const IDLE_TIMEOUT: Duration = Duration::from_mins(5);

/// The names of a registry that takes pushes.
#[async_trait]
pub trait Catalog: Send + Sync {
    /// Receives the uploads.
    fn store(&self) -> &Store;

    /// The names that anybody may pull.
    async fn names(&self) -> Result<Vec<Reference>>;

    /// Fails with [`Error::Denied`] unless the password's owner may push.
    async fn login(&self, password: &str) -> Result<()>;

    /// Names an image whose content is in the store.
    async fn publish(&self, name: &Reference, manifest: &Manifest, password: &str) -> Result<()>;
}

/// A registry.
pub struct Server {
    source: Arc<dyn Source>,
    catalog: Option<Arc<dyn Catalog>>,
    offers: Offers,
}

impl Server {
    /// Without a catalog, the registry is read-only and lists nothing.
    pub fn new(source: Arc<dyn Source>, catalog: Option<Arc<dyn Catalog>>) -> Self {
        Self {
            source,
            catalog,
            offers: Offers::default(),
        }
    }

    /// Serves until the future is dropped, which closes all connections.
    pub async fn run(self, listener: TcpListener) -> Infallible {
        let server = Arc::new(self);
        skep_http::serve(listener, LIMITS, move |request| {
            Arc::clone(&server).respond(request)
        })
        .await
    }

    async fn respond(self: Arc<Self>, request: Request<Incoming>) -> Reply {
        let (request, body) = request.into_parts();
        // A web page can reach loopback under a name of its own (DNS rebinding).
        let host = header(&request.headers, "host").and_then(|host| host.parse().ok());
        if !host.is_some_and(|host| is_loopback(&host)) {
            return refusal(403, "DENIED", "address this registry as 127.0.0.1 or localhost");
        }
        let reply = self
            .dispatch(&request, incoming(body, "the client", IDLE_TIMEOUT))
            .await;
        reply.unwrap_or_else(|error| failure(&request, &error))
    }

    async fn dispatch(&self, request: &Parts, body: ByteStream) -> Result<Reply> {
        let push = || self.push(request);
        match (&request.method, Route::of(&request.uri)?) {
            (&Method::GET | &Method::HEAD, Route::Version) => token::version(request, self.catalog.is_some()),
            (&Method::GET, Route::Token) => token::issue(self.catalog()?, request).await,
            (&Method::GET, Route::Repositories) => self.repositories(&request.uri).await,
            (&Method::GET, Route::Tags(image)) => self.tags(&request.uri, &image).await,
            (&Method::HEAD, Route::Blob(_, digest)) if token::password(request).is_some() => {
                push().await?.stat(digest)
            }
            (&Method::GET | &Method::HEAD, Route::Blob(image, digest)) => {
                self.blob(request, &image, digest).await
            }
            (&Method::GET | &Method::HEAD, Route::Manifest(image)) => self.manifest(request, &image).await,
            (&Method::PUT, Route::Manifest(image)) => push().await?.manifest(&image, body).await,
            (&Method::POST, Route::Uploads) => push().await?.begin(body).await,
            (&Method::GET | &Method::PATCH | &Method::PUT, Route::Upload(id)) => {
                push().await?.append(&id, body).await
            }
            (&Method::DELETE, Route::Upload(id)) => push().await?.cancel(&id),
            (&Method::DELETE, _) => Ok(refusal(405, "UNSUPPORTED", "remove images with `skep image rm`")),
            _ => Ok(refusal(405, "UNSUPPORTED", "the path does not take this method")),
        }
    }

    async fn push<'a>(&'a self, request: &'a Parts) -> Result<Push<'a>> {
        Push::authorize(self.catalog()?, request).await
    }

    fn catalog(&self) -> Result<&dyn Catalog> {
        self.catalog
            .as_deref()
            .ok_or_else(|| Error::NotFound("this registry serves only pulls".to_owned()))
    }
}
