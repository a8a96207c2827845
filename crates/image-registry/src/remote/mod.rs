//! The client side of the distribution API.

mod auth;
mod challenge;
mod client;
mod connect;
mod credentials;
mod helper;
mod manifests;

use async_trait::async_trait;
use http::{Method, StatusCode};

pub use self::{
    auth::Auth,
    client::Remote,
    credentials::{Credentials, IDENTITY_TOKEN, pull_credentials},
    manifests::ManifestCache,
};
use self::{client::Call, connect::resolve};
use crate::{
    BlobState, ByteStream, Descriptor, Digest, Error, MANIFEST_BYTES_MAX, Manifest, Reference, Result, Sink,
    Source,
    http_client::{header, successful},
    media_type,
    source::tagged_referrers,
    stream::{collect, slice},
    verified,
};

/// Bounds a list of tags that never ends.
const TAGS_MAX: usize = 100_000;

impl Remote {
    /// The tags of an image's repository, from all pages of the list.
    pub async fn tags(&self, image: &Reference) -> Result<Vec<String>> {
        let title = format!("the list of the tags of {}", image.repository());
        let mut tags = Vec::new();
        let mut path = "tags/list".to_owned();
        while tags.len() <= TAGS_MAX {
            let (head, body) = self.call(&Call::pull(image, path)).await?.into_parts();
            let page = collect(body, MANIFEST_BYTES_MAX, &title).await?;
            let page: serde_json::Value =
                serde_json::from_slice(&page).map_err(|_| Error::Invalid(format!("{title} is not JSON")))?;
            let count = tags.len();
            let listed = page["tags"].as_array().into_iter().flatten();
            tags.extend(listed.filter_map(|tag| Some(tag.as_str()?.to_owned())));
            let next = header(&head.headers, "link").and_then(|link| link.split_once('?')?.1.split_once('>'));
            match next.filter(|_| tags.len() > count) {
                Some((query, _)) => path = format!("tags/list?{query}"),
                None => return Ok(tags),
            }
        }
        Err(Error::Invalid(format!(
            "{title} has more than {TAGS_MAX} entries"
        )))
    }

    /// False also for a refusal: the response to a GET has the reason.
    async fn is_current(&self, image: &Reference, path: &str, digest: Digest) -> Result<bool> {
        let call = Call::head(image, path.to_owned()).header("accept", media_type::MANIFESTS.join(", "));
        match self.call(&call).await {
            Ok(response) => {
                Ok(header(response.headers(), "docker-content-digest") == Some(&digest.to_string()))
            }
            Err(error @ Error::Unavailable(_)) => Err(error),
            Err(_) => Ok(false),
        }
    }

    async fn document(&self, image: &Reference, path: String) -> Result<Manifest> {
        let call = Call::pull(image, path).header("accept", media_type::MANIFESTS.join(", "));
        let content = self.call(&call).await?.into_body();
        Manifest::parse(
            collect(
                content,
                MANIFEST_BYTES_MAX,
                &format!("the manifest of {}", image.familiar()),
            )
            .await?,
        )
    }
}

#[async_trait]
impl Source for Remote {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        let path = format!("manifests/{}", image.version());
        if let Some((digest, bytes)) = self.manifests.get(image)
            && self.is_current(image, &path, digest).await?
        {
            return Manifest::parse(bytes);
        }
        let manifest = self.document(image, path).await?;
        self.manifests.insert(image, &manifest);
        Ok(manifest)
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        let mut call = Call::pull(image, format!("blobs/{}", blob.digest));
        if offset > 0 {
            call = call.header("range", format!("bytes={offset}-"));
        }
        let response = self.call(&call).await?;
        // A registry may ignore the range.
        let skip = if response.status() == StatusCode::PARTIAL_CONTENT {
            0
        } else {
            offset
        };
        Ok(slice(response.into_body(), skip, u64::MAX))
    }

    async fn referrers(&self, image: &Reference, subject: Digest) -> Result<Vec<Descriptor>> {
        match self.document(image, format!("referrers/{subject}")).await {
            Ok(index) if !index.manifests.is_empty() => Ok(index.manifests),
            Err(error @ Error::Unavailable(_)) => Err(error),
            _ => tagged_referrers(self, image, subject).await,
        }
    }
}

/// Uploads are monolithic: a cut one starts again.
#[async_trait]
impl Sink for Remote {
    async fn blob_state(&self, image: &Reference, blob: &Descriptor) -> Result<BlobState> {
        let call = Call::push(Method::HEAD, image, format!("blobs/{}", blob.digest));
        Ok(Error::optional(self.call(&call).await)?.map_or(BlobState::Partial(0), |_| BlobState::Complete))
    }

    async fn put_blob(
        &self,
        image: &Reference,
        blob: &Descriptor,
        _offset: u64,
        content: ByteStream,
    ) -> Result<()> {
        let start = Call::push(Method::POST, image, "blobs/uploads/".to_owned());
        let headers = self.call(&start).await?.into_parts().0.headers;
        let location = header(&headers, "location").ok_or_else(|| {
            Error::Invalid(format!("{} began an upload without a Location", image.registry()))
        })?;
        let separator = if location.contains('?') { '&' } else { '?' };
        let url = resolve(
            &self.url(&start).await?,
            &format!("{location}{separator}digest={}", blob.digest),
        )?;
        let response = self
            .upload(&start, &url, blob.size, verified(content, blob))
            .await?;
        successful(response, &image.familiar()).await.map(drop)
    }

    async fn put_manifest(&self, image: &Reference, manifest: &Manifest) -> Result<()> {
        self.put_name(&image.at(manifest.digest), manifest).await
    }

    async fn put_name(&self, name: &Reference, manifest: &Manifest) -> Result<()> {
        let mut call = Call::push(Method::PUT, name, format!("manifests/{}", name.version()))
            .header("content-type", manifest.media_type.to_owned());
        call.body = manifest.bytes.clone();
        self.call(&call).await.map(drop)
    }
}
