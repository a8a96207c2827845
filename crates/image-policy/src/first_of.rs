//! [`FirstOf`]: one registry, read with each of a pod's credentials in turn.

use std::sync::Arc;

use async_trait::async_trait;
use skep_image_registry::{ByteStream, Descriptor, Digest, Error, Manifest, Reference, Result, Source};

/// Tries the next source after a refusal, or after "not found", with which registries also hide private repositories.
pub struct FirstOf(pub Vec<Arc<dyn Source>>);

impl FirstOf {
    /// One source for each user, or an anonymous one if there is no user.
    pub fn users<U>(users: Vec<U>, source: impl Fn(Option<U>) -> Arc<dyn Source>) -> Self {
        let anonymous = users.is_empty().then_some(None);
        Self(users.into_iter().map(Some).chain(anonymous).map(source).collect())
    }

    /// "Not found" outranks a refusal: some user was let in.
    async fn first<'a, T, F: Future<Output = Result<T>>>(
        &'a self,
        read: impl Fn(&'a dyn Source) -> F,
    ) -> Result<T> {
        let mut failure = None;
        for source in &self.0 {
            match read(source.as_ref()).await {
                Err(error @ Error::NotFound(_)) => failure = Some(error),
                Err(error @ Error::Denied(_)) => failure = failure.or(Some(error)),
                result => return result,
            }
        }
        Err(failure.unwrap_or_else(|| Error::NotFound("there is no registry to ask".to_owned())))
    }
}

#[async_trait]
impl Source for FirstOf {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        self.first(|source| source.manifest(image)).await
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        self.first(|source| source.blob(image, blob, offset)).await
    }

    async fn referrers(&self, image: &Reference, subject: Digest) -> Result<Vec<Descriptor>> {
        self.first(|source| source.referrers(image, subject)).await
    }
}
