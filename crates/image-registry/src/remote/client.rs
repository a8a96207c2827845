//! Requests to registries, with authentication and redirects.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use http::{Method, Request, Response, StatusCode, Uri, request::Builder};
use skep_api::image::DEFAULT_REGISTRY;
use skep_http::url::is_loopback;
use skep_sys::Locked;

use super::{
    Auth, ManifestCache,
    challenge::Challenge,
    connect::{parse_url, resolve, send, send_bytes},
};
use crate::{
    ByteStream, Reference, Result,
    http_client::{header, streamed, successful},
    media_type,
};

const REDIRECTS_MAX: usize = 5;
const CACHED_MAX: usize = 256;

/// A client for the registries that images name. Clones share their tokens.
#[derive(Clone)]
pub struct Remote {
    auth: Auth,
    insecure: bool,
    ca: Bytes,
    /// `http` or `https`, by registry.
    schemes: Cache,
    /// Values of the `Authorization` header, by repository and actions.
    tokens: Cache,
    pub(super) manifests: ManifestCache,
    has_sent_credentials: Arc<AtomicBool>,
}

/// A request below `/v2/NAME/` that can be repeated.
pub(super) struct Call<'a> {
    method: Method,
    image: &'a Reference,
    path: String,
    actions: &'static str,
    headers: Vec<(&'static str, String)>,
    pub(super) body: Bytes,
}

#[derive(Clone, Default)]
struct Cache(Arc<Mutex<BTreeMap<String, String>>>);

impl Remote {
    /// Uses HTTPS, except with a registry on loopback that speaks plain HTTP.
    pub fn new(auth: Auth) -> Self {
        Self {
            auth,
            insecure: false,
            ca: Bytes::new(),
            schemes: Cache::default(),
            tokens: Cache::default(),
            manifests: ManifestCache::default(),
            has_sent_credentials: Arc::default(),
        }
    }

    /// Allows plain HTTP with any registry. Certificates are verified in any case.
    #[must_use]
    pub fn insecure(self, insecure: bool) -> Self {
        Self { insecure, ..self }
    }

    /// Also trusts the CAs in this PEM text.
    #[must_use]
    pub fn with_ca(self, pem: impl Into<Bytes>) -> Self {
        Self {
            ca: pem.into(),
            ..self
        }
    }

    /// Shares the manifests that other clients have read.
    #[must_use]
    pub fn with_manifests(self, manifests: ManifestCache) -> Self {
        Self { manifests, ..self }
    }

    /// False as long as everything that this client has read is public.
    pub fn has_sent_credentials(&self) -> bool {
        self.has_sent_credentials.load(Ordering::Relaxed)
    }

    /// Authenticates when challenged, so an expired token or password is replaced.
    pub(super) async fn call(&self, call: &Call<'_>) -> Result<Response<ByteStream>> {
        let mut url = self.url(call).await?;
        let mut response = self.attempt(call, &url).await?;
        // ECR refuses an expired password with 403, and challenges only a request that has none.
        if response.status() == StatusCode::FORBIDDEN && self.tokens.remove(&call.key()) {
            response = self.attempt(call, &url).await?;
        }
        if response.status() == StatusCode::UNAUTHORIZED
            && let Some(challenge) = Challenge::of(response.headers())
        {
            let credentials = self.auth.credentials(call.image).await?;
            self.has_sent_credentials
                .fetch_or(credentials.is_some(), Ordering::Relaxed);
            let scope = format!("repository:{}:{}", call.image.path(), call.actions);
            if let Some(token) = challenge
                .answer((&url, &self.ca), &scope, credentials.as_ref())
                .await?
            {
                self.tokens.insert(call.key(), token);
                response = self.attempt(call, &url).await?;
            }
        }
        for _ in 0..REDIRECTS_MAX {
            url = match header(response.headers(), "location") {
                Some(location) if response.status().is_redirection() => resolve(&url, location)?,
                _ => break,
            };
            response = self.attempt(call, &url).await?;
        }
        successful(response, &call.image.familiar()).await
    }

    /// Completes the upload that `start` began.
    pub(super) async fn upload(
        &self,
        start: &Call<'_>,
        url: &Uri,
        size: u64,
        content: ByteStream,
    ) -> Result<Response<ByteStream>> {
        let request = self
            .request(start, url)
            .method(Method::PUT)
            .header("content-type", media_type::OCTETS);
        send(
            url,
            &self.ca,
            request.header("content-length", size),
            streamed(content),
        )
        .await
    }

    pub(super) async fn url(&self, call: &Call<'_>) -> Result<Uri> {
        let host = call.host();
        let scheme = self.scheme(&host).await?;
        parse_url(&format!(
            "{scheme}://{host}/v2/{}/{}",
            call.image.path(),
            call.path
        ))
    }

    async fn scheme(&self, host: &str) -> Result<String> {
        if let Some(known) = self.schemes.get(host) {
            return Ok(known);
        }
        let plain = parse_url(&format!("http://{host}/v2/"))?;
        if (self.insecure || is_loopback(&plain))
            && let Ok(response) = send_bytes(&plain, &[], Request::builder(), Bytes::new()).await
        {
            // Servers answer plain text on a TLS port with 400.
            let scheme = if (300..=400).contains(&response.status().as_u16()) {
                "https"
            } else {
                "http"
            };
            self.schemes.insert(host.to_owned(), scheme.to_owned());
            return Ok(scheme.to_owned());
        }
        Ok("https".to_owned())
    }

    async fn attempt(&self, call: &Call<'_>, url: &Uri) -> Result<Response<ByteStream>> {
        send_bytes(url, &self.ca, self.request(call, url), call.body.clone()).await
    }

    /// The token goes to the registry only, not to the storage that it redirects to.
    fn request(&self, call: &Call<'_>, url: &Uri) -> Builder {
        let is_registry = url.authority().is_some_and(|authority| *authority == call.host());
        let token = self.tokens.get(&call.key()).filter(|_| is_registry);
        let headers = call
            .headers
            .iter()
            .cloned()
            .chain(token.map(|token| ("authorization", token)));
        headers.fold(
            Request::builder().method(&call.method),
            |request, (name, value)| request.header(name, value),
        )
    }
}

impl<'a> Call<'a> {
    pub(super) fn pull(image: &'a Reference, path: String) -> Self {
        Self {
            method: Method::GET,
            image,
            path,
            actions: "pull",
            headers: Vec::new(),
            body: Bytes::new(),
        }
    }

    pub(super) fn head(image: &'a Reference, path: String) -> Self {
        Self {
            method: Method::HEAD,
            ..Self::pull(image, path)
        }
    }

    pub(super) fn push(method: Method, image: &'a Reference, path: String) -> Self {
        Self {
            method,
            actions: "pull,push",
            ..Self::pull(image, path)
        }
    }

    pub(super) fn header(mut self, name: &'static str, value: String) -> Self {
        self.headers.push((name, value));
        self
    }

    fn host(&self) -> String {
        match self.image.registry() {
            DEFAULT_REGISTRY => format!("registry-1.{DEFAULT_REGISTRY}"),
            other => other.to_owned(),
        }
    }

    fn key(&self) -> String {
        format!("{} {}", self.image.repository(), self.actions)
    }
}

impl Cache {
    fn get(&self, key: &str) -> Option<String> {
        self.lock().get(key).cloned()
    }

    fn insert(&self, key: String, value: String) {
        let mut entries = self.lock();
        if entries.len() == CACHED_MAX {
            entries.pop_first();
        }
        entries.insert(key, value);
    }

    /// True if there was an entry.
    fn remove(&self, key: &str) -> bool {
        self.lock().remove(key).is_some()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.0.locked()
    }
}
