//! [`Access`]: what a process needs to be a client.

use serde::{Deserialize, Serialize};

/// The way to the API, as the source's ServiceAccount.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Access {
    /// An `https://` URL.
    pub server: String,
    /// In PEM.
    pub ca: String,
    /// A bearer token.
    pub token: String,
}
