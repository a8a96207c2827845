//! [`Auth`]: the source of the credentials for a registry.

use super::Credentials;
use crate::{Reference, Result};

/// How a [`Remote`](crate::Remote) authenticates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Auth {
    /// Without credentials.
    #[default]
    Anonymous,
    /// As this user, with every registry that the client is used for.
    Given(Credentials),
    /// By `config.json` in `DOCKER_CONFIG` or `~/.docker`, and the credential helpers that it names.
    Machine,
    /// Only by a helper that `credHelpers` in that file names for the registry. Stored passwords are not used.
    Helpers,
}

impl Auth {
    /// The current credentials for an image's registry; runs the credential helper each time.
    pub async fn credentials(&self, image: &Reference) -> Result<Option<Credentials>> {
        match self {
            Self::Anonymous => Ok(None),
            Self::Given(credentials) => Ok(Some(credentials.clone())),
            Self::Machine => super::helper::of_machine(image).await,
            Self::Helpers => super::helper::of_named_helper(image).await,
        }
    }
}
