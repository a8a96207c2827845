//! Takes uploads of blobs and manifests. An upload is a partial blob of the store, so it survives a restart.

use std::{fs::File, path::Path};

use futures::TryStreamExt;
use http::{Method, request::Parts};
use ring::rand::{SystemRandom, generate};
use tokio::io::AsyncWriteExt;

use super::{
    Catalog,
    reply::{Reply, content, empty, refusal, status},
    route::{digest, parameter},
    token,
};
use crate::{
    ByteStream, Digest, Error, MANIFEST_BYTES_MAX, Manifest, Reference, Result, Sink, Store, digest_of,
    http_client::header,
    manifest::BLOB_BYTES_MAX,
    media_type,
    stream::{collect, corrupt},
};

const UPLOADS_MAX: usize = 1024;

/// A request of a user who may push.
pub(super) struct Push<'a> {
    catalog: &'a dyn Catalog,
    store: &'a Store,
    request: &'a Parts,
    password: String,
}

impl<'a> Push<'a> {
    pub(super) async fn authorize(catalog: &'a dyn Catalog, request: &'a Parts) -> Result<Self> {
        let missing = || {
            Error::Denied(
                "pushing needs `docker login`, with a token of the cluster as the password".to_owned(),
            )
        };
        let password = token::password(request).ok_or_else(missing)?;
        catalog.login(&password).await?;
        Ok(Self {
            catalog,
            store: catalog.store(),
            request,
            password,
        })
    }

    pub(super) fn stat(&self, digest: Digest) -> Result<Reply> {
        self.store.touch(digest);
        let size = self
            .store
            .size(digest)
            .ok_or_else(|| Error::NotFound(format!("{digest} is not stored here")))?;
        Ok(empty(content(200, media_type::OCTETS, digest, size)))
    }

    pub(super) async fn manifest(&self, name: &Reference, body: ByteStream) -> Result<Reply> {
        let manifest = Manifest::parse(collect(body, MANIFEST_BYTES_MAX, "the manifest").await?)?;
        if let Some(stated) = name.digest().filter(|stated| *stated != manifest.digest) {
            return Err(corrupt(stated));
        }
        if !self.store.has_blobs(&manifest) {
            return Ok(refusal(
                400,
                "MANIFEST_BLOB_UNKNOWN",
                "upload the config and the layers before their manifest",
            ));
        }
        self.store.put_manifest(name, &manifest).await?;
        self.catalog.publish(name, &manifest, &self.password).await?;
        Ok(self.created("/manifests/", manifest.digest))
    }

    pub(super) async fn begin(&self, body: ByteStream) -> Result<Reply> {
        let mounted = parameter(&self.request.uri, "mount").and_then(|text| text.parse().ok());
        if let Some(digest) = mounted.filter(|digest| self.stat(*digest).is_ok()) {
            return Ok(self.created("/blobs/", digest));
        }
        if self.store.partials()?.len() >= UPLOADS_MAX {
            return Ok(refusal(
                429,
                "TOOMANYREQUESTS",
                &format!("{UPLOADS_MAX} uploads are unfinished"),
            ));
        }
        let random = generate(&SystemRandom::new())
            .map_err(|_| Error::Unavailable("the kernel gives no random numbers".to_owned()))?;
        let id = Digest(random.expose()).hex();
        self.store.create_partial(slot(&id))?;
        let outcome = self.append(&id, body).await;
        if outcome.is_err() {
            // The client has not learned the id, so it cannot resume.
            self.store.remove(slot(&id))?;
        }
        outcome
    }

    /// Appends the body, and completes the upload if the request names its digest.
    pub(super) async fn append(&self, id: &str, body: ByteStream) -> Result<Reply> {
        let expected = parameter(&self.request.uri, "digest")
            .map(|text| digest(&text))
            .transpose()?;
        if expected.is_none() && self.request.method == Method::PUT {
            return Err(Error::Invalid(
                "the end of an upload needs the parameter `digest`".to_owned(),
            ));
        }
        let path = self.store.partial_path(slot(id));
        let file = File::options()
            .append(true)
            .open(&path)
            .map_err(|_| Error::NotFound("no such upload".to_owned()))?;
        let is_exclusive = file.try_lock().is_ok();
        let size = file.metadata().map_err(Error::disk(&path))?.len();
        if self.request.method == Method::GET {
            return Ok(self.progress(204, id, size));
        }
        let start = header(&self.request.headers, "content-range")
            .and_then(|range| range.split('-').next()?.parse::<u64>().ok());
        if !is_exclusive || start.is_some_and(|start| start != size) {
            return Ok(self.progress(416, id, size));
        }
        let mut file = tokio::fs::File::from_std(file);
        let outcome = match (receive(&mut file, &path, size, body).await, expected) {
            (Ok(_), Some(digest)) => self
                .store
                .adopt(&path, digest)
                .await
                .map(|()| self.created("/blobs/", digest)),
            (size, _) => size.map(|size| self.progress(202, id, size)),
        };
        // Closing would not release the lock while a forked child still has the descriptor.
        file.into_std().await.unlock().map_err(Error::disk(&path))?;
        if !matches!(outcome, Ok(_) | Err(Error::Unavailable(_))) {
            self.store.remove(slot(id))?;
        }
        outcome
    }

    pub(super) fn cancel(&self, id: &str) -> Result<Reply> {
        match std::fs::remove_file(self.store.partial_path(slot(id))) {
            Ok(()) => Ok(empty(status(204))),
            Err(_) => Err(Error::NotFound("no such upload".to_owned())),
        }
    }

    fn progress(&self, code: u16, id: &str, size: u64) -> Reply {
        let head = status(code).header("location", self.location("/blobs/", &format!("uploads/{id}")));
        empty(
            head.header("range", format!("0-{}", size.saturating_sub(1)))
                .header("docker-upload-uuid", id),
        )
    }

    fn created(&self, resource: &str, digest: Digest) -> Reply {
        let digest = digest.to_string();
        empty(
            status(201)
                .header("location", self.location(resource, &digest))
                .header("docker-content-digest", digest),
        )
    }

    fn location(&self, resource: &str, rest: &str) -> String {
        let (repository, _) = self.request.uri.path().rsplit_once(resource).unwrap_or_default();
        format!("{repository}{resource}{rest}")
    }
}

/// Hashed, so that a client cannot name the file of another transfer.
fn slot(id: &str) -> Digest {
    digest_of(format!("upload {id}").as_bytes())
}

/// Returns the new size of the file.
async fn receive(
    file: &mut tokio::fs::File,
    path: &Path,
    mut size: u64,
    mut body: ByteStream,
) -> Result<u64> {
    while let Some(chunk) = body.try_next().await? {
        size += chunk.len() as u64;
        if size > BLOB_BYTES_MAX {
            return Err(Error::Invalid("a blob has at most 256 GiB".to_owned()));
        }
        file.write_all(&chunk).await.map_err(Error::disk(path))?;
    }
    file.flush().await.map_err(Error::disk(path))?;
    Ok(size)
}
