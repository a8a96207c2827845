//! [`Credential`]: the facts by which a proof of identity is checked again later.

use serde::{Deserialize, Serialize};
use skep_api::Time;

use crate::token_binding::Binding;

/// A verified proof of identity, without its secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Credential {
    /// Decides how it is revoked.
    pub source: Source,
    /// `None` if it does not expire.
    pub expires: Option<Time>,
}

/// The origin of a credential. A session token inherits it, and is revoked with it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Source {
    /// Cannot be revoked by the cluster: the Unix socket, the server's own token, an OpenID Connect provider.
    #[default]
    External,
    /// A client certificate.
    Certificate {
        /// In hexadecimal.
        serial: String,
        /// A user's revocation covers the certificates issued before it.
        issued: Time,
    },
    /// A line of the token file, by [`crate::fingerprint`].
    TokenFile(String),
    /// A token of a service account.
    ServiceAccount(Box<Binding>),
    /// A stored session of the dashboard, by its id.
    Session(String),
}
