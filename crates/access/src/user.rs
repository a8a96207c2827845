//! [`User`], an authenticated identity, and the names and groups with a fixed meaning.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_api::ObjectKey;

/// The group whose members bypass authorization.
pub const MASTERS: &str = "system:masters";
/// The group of everybody with valid credentials.
pub const AUTHENTICATED: &str = "system:authenticated";
/// The group of clients without credentials.
pub const UNAUTHENTICATED: &str = "system:unauthenticated";
/// The group of all service accounts.
pub const SERVICE_ACCOUNTS: &str = "system:serviceaccounts";

/// In a user's `extra`: the name of the claim whose groups the provider has left out of the token.
pub(crate) const GROUPS_OMITTED: &str = "skep.io/groups-omitted";

const ANONYMOUS: &str = "system:anonymous";
const SERVICE_ACCOUNT_PREFIX: &str = "system:serviceaccount:";

/// A person, machine or service account. Serializes as Kubernetes' `UserInfo`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct User {
    /// The name that bindings refer to.
    #[serde(rename = "username")]
    pub name: String,
    /// Distinguishes successive holders of the name; may be empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub uid: String,
    /// The groups that bindings refer to.
    pub groups: Vec<String>,
    /// Further attributes, such as the pod of a token.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub extra: BTreeMap<String, Vec<String>>,
}

impl User {
    /// A user in these groups and in [`AUTHENTICATED`].
    pub fn new(name: impl Into<String>, groups: impl IntoIterator<Item = String>) -> Self {
        let mut user = Self {
            name: name.into(),
            groups: groups.into_iter().collect(),
            ..Self::default()
        };
        let implied = if user.is_anonymous() {
            UNAUTHENTICATED
        } else {
            AUTHENTICATED
        };
        if !user.is_in(implied) {
            user.groups.push(implied.to_owned());
        }
        user
    }

    /// A member of [`MASTERS`].
    pub fn master(name: impl Into<String>) -> Self {
        Self::new(name, [MASTERS.to_owned()])
    }

    /// A client without credentials.
    pub fn anonymous() -> Self {
        Self::new(ANONYMOUS, [])
    }

    /// The user that a service account's tokens stand for.
    pub fn of_service_account(account: &ObjectKey) -> Self {
        let ObjectKey { namespace, name } = account;
        let groups = [
            SERVICE_ACCOUNTS.to_owned(),
            format!("{SERVICE_ACCOUNTS}:{namespace}"),
        ];
        Self::new(format!("{SERVICE_ACCOUNT_PREFIX}{namespace}:{name}"), groups)
    }

    /// Namespace and name, if the user is a service account.
    pub fn service_account(&self) -> Option<(&str, &str)> {
        self.name.strip_prefix(SERVICE_ACCOUNT_PREFIX)?.split_once(':')
    }

    /// True for a member of the group.
    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|own| own == group)
    }

    /// True for a member of [`MASTERS`].
    pub fn is_master(&self) -> bool {
        self.is_in(MASTERS)
    }

    /// True for a client without credentials.
    pub fn is_anonymous(&self) -> bool {
        self.name == ANONYMOUS
    }
}
