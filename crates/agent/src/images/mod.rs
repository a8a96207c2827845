//! Images of containers: caches look-ups, and combines concurrent pulls of the same image.

pub(crate) mod exchange;
pub(crate) mod gc;
mod meaning;
pub(crate) mod pins;
pub(crate) mod registry;

use std::{
    collections::HashMap,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::{
    FutureExt,
    future::{BoxFuture, Shared, WeakShared},
};
use skep_agent_runtime::{Credentials, ImageInfo, Runtime, RuntimeError, blocking::blocking};
use skep_sys::Locked;
use tokio::time::Instant;

use self::{
    gc::{Pulled, key_of},
    registry::Registry,
};

/// How long a look-up is cached.
const CACHE_TTL: Duration = Duration::from_secs(10);

type Pull = BoxFuture<'static, Result<(), RuntimeError>>;

/// The node's images.
pub(crate) struct Images {
    runtime: Arc<dyn Runtime>,
    seen: tokio::sync::Mutex<HashMap<String, (ImageInfo, Instant)>>,
    /// Weak, so that a pull that no pod waits for is cancelled and releases its locks.
    pulls: Mutex<HashMap<(String, String), WeakShared<Pull>>>,
    /// The images that this agent has pulled and may remove again.
    pub(crate) pulled: Arc<Pulled>,
    /// Incremented when the engine's list of images may have changed.
    pub(crate) changes: AtomicU64,
    /// Without it, the engine pulls by itself.
    pub(crate) registry: Option<Arc<Registry>>,
}

impl Images {
    pub(crate) fn new(runtime: Arc<dyn Runtime>, data_dir: &Path) -> Self {
        Self {
            pulled: Arc::new(Pulled::new(data_dir)),
            runtime,
            seen: tokio::sync::Mutex::default(),
            pulls: Mutex::default(),
            registry: None,
            changes: AtomicU64::new(0),
        }
    }

    /// Pulls through the cluster's registry.
    pub(crate) fn with_exchange(self, node: skep_image_transfer::Node) -> Self {
        Self {
            registry: Some(Arc::new(Registry::new(node))),
            ..self
        }
    }

    /// The image; `None` if the node does not have it.
    pub(crate) async fn get(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError> {
        let mut seen = self.seen.lock().await;
        if let Some((info, at)) = seen.get(image)
            && at.elapsed() < CACHE_TTL
        {
            return Ok(Some(info.clone()));
        }
        let info = self.runtime.image(image).await?;
        seen.retain(|_, (_, at)| at.elapsed() < CACHE_TTL);
        if let Some(info) = &info {
            seen.insert(image.to_owned(), (info.clone(), Instant::now()));
        }
        Ok(info)
    }

    /// Pulls the image. Concurrent pulls of the same image with the same credentials are combined.
    pub(crate) async fn pull(
        &self,
        image: &str,
        credentials: Option<Credentials>,
    ) -> Result<ImageInfo, RuntimeError> {
        let user = credentials
            .as_ref()
            .map(|c| format!("{}\0{}\0{}", c.server, c.username, c.password));
        let key = (image.to_owned(), user.unwrap_or_default());
        let pull = self.join(&key, credentials);
        let result = pull.clone().await;
        self.pulls
            .locked()
            .retain(|_, known| known.upgrade().is_some_and(|known| !known.ptr_eq(&pull)));
        result?;
        self.forget(image).await;
        let info = self.get(image).await?;
        info.ok_or_else(|| RuntimeError::NotFound(format!("image {image} is gone right after its pull")))
    }

    /// Tries one user after the other while the registry does not let them have the image: it replies that there is none, or
    /// demands another user.
    pub(crate) async fn pull_as_any(
        &self,
        image: &str,
        users: Vec<Credentials>,
    ) -> Result<ImageInfo, RuntimeError> {
        let mut users = users.into_iter();
        let mut result = self.pull(image, users.next()).await;
        for user in users {
            if !matches!(
                result,
                Err(RuntimeError::Unauthorized(_) | RuntimeError::NotFound(_))
            ) {
                break;
            }
            result = self.pull(image, Some(user)).await;
        }
        let info = result?;
        self.changes.fetch_add(1, Ordering::Relaxed);
        Ok(info)
    }

    /// True if the cluster's own registry has the image.
    pub(crate) async fn is_in_cluster(&self, image: &str) -> bool {
        match &self.registry {
            Some(registry) if self.runtime.importer().is_some() => registry.has(image).await,
            _ => false,
        }
    }

    /// See [`Registry::replacement`].
    pub(crate) async fn replacement(
        &self,
        image: &str,
        present: &ImageInfo,
    ) -> Result<Option<String>, RuntimeError> {
        match &self.registry {
            Some(registry) if self.runtime.importer().is_some() => {
                registry.replacement(image, &present.id).await
            }
            _ => Ok(None),
        }
    }

    /// Invalidates the cached look-up.
    pub(crate) async fn forget(&self, image: &str) {
        self.seen.lock().await.remove(image);
    }

    fn join(&self, key: &(String, String), credentials: Option<Credentials>) -> Shared<Pull> {
        let mut pulls = self.pulls.locked();
        let runtime = Arc::clone(&self.runtime);
        let pulled = Arc::clone(&self.pulled);
        let image = key.0.clone();
        let registry = self.registry.clone();
        let start = || {
            let pull = async move {
                fetch(
                    runtime.as_ref(),
                    registry.as_deref(),
                    pulled,
                    image,
                    credentials.as_ref(),
                )
                .await
            };
            pull.boxed().shared()
        };
        pulls.retain(|_, pull| pull.upgrade().is_some());
        let pull = pulls.get(key).and_then(WeakShared::upgrade).unwrap_or_else(start);
        pulls.extend(pull.downgrade().map(|weak| (key.clone(), weak)));
        pull
    }
}

/// Pulls an image, and records that if the engine did not have it before.
async fn fetch(
    runtime: &dyn Runtime,
    registry: Option<&Registry>,
    pulled: Arc<Pulled>,
    image: String,
    credentials: Option<&Credentials>,
) -> Result<(), RuntimeError> {
    let engine = key_of(&runtime.info().await?);
    let had = runtime
        .images()
        .await?
        .into_iter()
        .map(|image| image.id)
        .collect();
    match registry {
        Some(registry) => registry.pull(runtime, &image, credentials).await?,
        None => runtime.pull(&image, credentials).await?,
    }
    if let Some(info) = runtime.image(&image).await? {
        blocking(move || pulled.record_pull(&engine, &info.id, &image, &had)).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FakeRuntime;

    #[tokio::test]
    async fn pulls_of_the_same_image_that_overlap_are_one() {
        let runtime = Arc::new(FakeRuntime::new(&["web:v1"]));
        runtime.allow_pulls();
        let dir = tempfile::tempdir().unwrap();
        let images = Images::new(Arc::clone(&runtime) as Arc<dyn Runtime>, dir.path());
        let other = Credentials {
            username: "other".to_owned(),
            ..Credentials::default()
        };
        let (first, second, third) = tokio::join!(
            images.pull("web:v1", None),
            images.pull("web:v1", None),
            images.pull("web:v1", Some(other))
        );
        assert!(first.is_ok() && second.is_ok() && third.is_ok());
        assert_eq!(runtime.pulls(), 2, "another user's pull is another pull");
        images.pull("web:v1", None).await.unwrap();
        assert_eq!(runtime.pulls(), 3, "a pull that is over serves nobody any more");
    }

    #[tokio::test]
    async fn an_image_that_was_just_seen_is_not_inspected_again() {
        let runtime = Arc::new(FakeRuntime::new(&["web:v1"]));
        let dir = tempfile::tempdir().unwrap();
        let images = Images::new(Arc::clone(&runtime) as Arc<dyn Runtime>, dir.path());
        assert!(images.get("web:v1").await.unwrap().is_some());
        runtime.set_away(true);
        assert!(images.get("web:v1").await.unwrap().is_some());
        images.forget("web:v1").await;
        assert!(images.get("web:v1").await.is_err());
    }
}
