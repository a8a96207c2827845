//! Credentials for an image's registry, from a pod's `imagePullSecrets`.

use std::sync::Arc;

use skep_agent_runtime::Credentials;
use skep_api::Secret;

/// The users of [`skep_image_registry::pull_credentials`], in the engine's form.
pub fn pull_credentials(secrets: &[Arc<Secret>], image: &str) -> Vec<Credentials> {
    // The digest does not matter, and may be of an algorithm that only the engine knows.
    let Ok(image) = image.split('@').next().unwrap_or(image).parse() else {
        return Vec::new();
    };
    let users = skep_image_registry::pull_credentials(secrets, &image);
    users
        .into_iter()
        .map(|user| Credentials::new(&image, user))
        .collect()
}
