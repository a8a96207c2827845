//! Chooses the place where an image is looked up: the one from which a node would pull it.

use std::sync::Arc;

use skep_api::{ObjectKey, PodSpec, Secret, ServiceAccount};
use skep_image_policy::FirstOf;
use skep_image_registry::{Auth, Reference, Remote, pull_credentials};
use skep_state::State;

use crate::images::{self, Images};

/// The registries of one pod spec.
pub(super) struct Sources<'a> {
    images: &'a Arc<Images>,
    pull_secrets: Vec<Arc<Secret>>,
}

impl<'a> Sources<'a> {
    pub(super) fn new(images: &'a Arc<Images>, state: &State, namespace: &str, spec: &PodSpec) -> Self {
        // A template gets the secrets of its account only when it becomes a pod.
        let names = match state.get::<ServiceAccount>(&ObjectKey::new(namespace, spec.account_name())) {
            Some(account) if spec.image_pull_secrets.is_empty() => &account.image_pull_secrets,
            _ => &spec.image_pull_secrets,
        };
        let secrets = names
            .iter()
            .filter_map(|secret| state.get::<Secret>(&ObjectKey::new(namespace, &secret.name)));
        Self {
            images,
            pull_secrets: secrets.cloned().map(Arc::new).collect(),
        }
    }

    /// The cluster for its own images and in offline mode, otherwise the image's registry. Connects to nothing yet.
    pub(super) async fn of(&self, image: &str) -> Option<FirstOf> {
        let image: Reference = image.parse().ok()?;
        let cluster = images::cluster(self.images);
        if !cluster
            .resolve(&image)
            .await
            .is_ok_and(|found| found.entry.is_none() && !found.offline)
        {
            return Some(FirstOf(vec![Arc::new(cluster)]));
        }
        let users = pull_credentials(&self.pull_secrets, &image);
        let mut logins = Vec::from_iter(users.into_iter().map(Auth::Given));
        if logins.is_empty() {
            // Also anonymously, so that a helper that fails does not keep public images out.
            logins = vec![Auth::Helpers, Auth::Anonymous];
        }
        Some(FirstOf::users(logins, |login| {
            Arc::new(Remote::new(login.unwrap_or_default()))
        }))
    }
}
