//! Service accounts.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    LocalObjectReference, ObjectMeta, ObjectReference, PodSpec, errors::Errors, is_default, kind::Rules,
    path::Path, validate,
};

/// The identity with which pods call the API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceAccount {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Secrets that belong to the account, for tools that look them up here.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(extend("x-kubernetes-patch-merge-key" = "name"))]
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
    pub const DEFAULT: &str = "default";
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

impl Rules for ServiceAccount {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::account(self, root, errors);
    }
}
