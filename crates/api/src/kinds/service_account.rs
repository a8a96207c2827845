//! Service accounts.

use serde::{Deserialize, Serialize};

use crate::{
    LocalObjectReference, ObjectMeta, ObjectReference, PodSpec, Volume, VolumeMount, is_default, well_known,
};

/// The identity with which pods call the API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceAccount {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Secrets that belong to the account, for tools that look them up here.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub secrets: Vec<ObjectReference>,
    /// Registry credentials for pods of this account that name none.
    #[serde(skip_serializing_if = "is_default")]
    pub image_pull_secrets: Vec<LocalObjectReference>,
    /// False if pods get no token unless they ask for one.
    #[serde(skip_serializing_if = "is_default")]
    pub automount_service_account_token: Option<bool>,
}

impl ServiceAccount {
    /// The account that every namespace has.
    pub const DEFAULT: &str = well_known::DEFAULT_SERVICE_ACCOUNT;

    /// Where Kubernetes' client libraries look for a pod's token.
    pub const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

    /// The lifetime that a pod's default token asks for. It holds for a year all the same, for programs that read it once;
    /// its holder is expected to replace it after this time.
    pub const TOKEN_SECONDS: i64 = 3607;
}

impl PodSpec {
    /// The name of the pod's service account.
    pub fn account_name(&self) -> &str {
        let names = [&self.service_account_name, &self.service_account];
        let stated = names.into_iter().find(|name| !name.is_empty());
        stated.map_or(ServiceAccount::DEFAULT, String::as_str)
    }

    /// True if the containers get a token for the API. Pods that were admitted before format 5 name no account, and get none.
    pub fn mounts_api_token(&self) -> bool {
        !self.service_account_name.is_empty() && self.automount_service_account_token != Some(false)
    }
}

impl VolumeMount {
    /// True if the token cannot be mounted beside this mount of one of `volumes`. The engine cannot create a mount point
    /// within a read-only mount, such as a secret at `/run/secrets`.
    pub fn blocks_api_token(&self, volumes: &[Volume]) -> bool {
        let is_generated = |volume: &Volume| volume.name == self.name && volume.is_generated();
        let is_read_only = self.read_only || volumes.iter().any(is_generated);
        let theirs = std::path::Path::new("/").join(&self.mount_path);
        let ours = ServiceAccount::MOUNT_PATH;
        // In most images, `/var/run` is a link to `/run`.
        [ours, ours.trim_start_matches("/var")]
            .map(std::path::Path::new)
            .into_iter()
            .any(|ours| theirs.starts_with(ours) || is_read_only && ours.starts_with(&theirs))
    }
}
