//! The image that a new container of a tag would run, in a form that finds it again after the tag has moved.

use skep_agent_runtime::{ImageInfo, RuntimeError};
use skep_api::{
    Time,
    image::{Digest, Reference},
    stack::ImagePin,
};

use super::Images;

impl Images {
    /// `None` if neither the engine of this `node` nor the cluster's registry has the tag.
    pub(crate) async fn meaning(
        &self,
        tag: &Reference,
        node: &str,
    ) -> Result<Option<ImagePin>, RuntimeError> {
        let name = tag.familiar();
        let mut info = self.runtime.image(&name).await?;
        let registry = self
            .registry
            .as_ref()
            .filter(|_| self.runtime.importer().is_some());
        if let Some(registry) = registry
            && let Some(digest) = registry.kept_digest(tag).await?
        {
            let id = info.as_ref().map_or("", |info| info.id.as_str());
            if let Some(by_digest) = registry.replacement(&name, id).await? {
                info = self.runtime.image(&by_digest).await?;
            }
            return Ok(Some(pin(name, info.unwrap_or_default(), Some(digest))));
        }
        let Some(info) = info else { return Ok(None) };
        let cached = match registry {
            Some(registry) => registry.pulled_digest(tag, &info.id).await,
            None => None,
        };
        let digest = cached.or_else(|| engine_digest(&info, tag));
        Ok(Some(ImagePin {
            node: node.to_owned(),
            ..pin(name, info, digest)
        }))
    }
}

fn pin(image: String, info: ImageInfo, digest: Option<Digest>) -> ImagePin {
    ImagePin {
        image,
        id: info.id,
        digest: digest.map_or_default(|digest| digest.to_string()),
        node: String::new(),
        created_millis: info.created.map_or(0, Time::as_millis),
    }
}

/// The engine knows the digests of the images that it has pulled or pushed itself.
fn engine_digest(info: &ImageInfo, tag: &Reference) -> Option<Digest> {
    let names = info
        .names
        .iter()
        .filter_map(|name| name.parse::<Reference>().ok());
    names
        .filter(|name| name.repository() == tag.repository())
        .find_map(|name| name.digest())
}
