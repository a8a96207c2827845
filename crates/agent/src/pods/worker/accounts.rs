//! [`Accounts`]: reads the groups of a user from an image, once for all of its containers.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use skep_agent_node::spec::Account;
use skep_agent_runtime::{Runtime, RuntimeError};
use skep_sys::Locked;
use tokio::sync::OnceCell;

/// With more entries, the cache begins anew.
const ENTRIES_MAX: usize = 256;

/// By the id of the image, and the user.
#[derive(Debug, Default)]
pub(crate) struct Accounts(Mutex<BTreeMap<(String, String), Entry>>);

type Entry = Arc<OnceCell<Account>>;

impl Accounts {
    /// `None` if the engine does not show the image's files.
    ///
    /// # Errors
    /// If the engine does not answer.
    pub(super) async fn get(
        &self,
        runtime: &dyn Runtime,
        image: &str,
        user: &str,
    ) -> Result<Option<Account>, RuntimeError> {
        let Some(engine) = runtime.storage() else {
            return Ok(None);
        };
        let entry = self.entry(image, user);
        let read = entry.get_or_try_init(async || {
            let texts = engine
                .read_from_image(image, &["/etc/passwd", "/etc/group"])
                .await?;
            Ok(Account::find(user, &texts[0], &texts[1]))
        });
        match read.await {
            Ok(account) => Ok(Some(account.clone())),
            Err(error @ RuntimeError::Unavailable(_)) => Err(error),
            Err(error) => {
                tracing::warn!(image, user, %error, "cannot read the groups of an image's user");
                Ok(None)
            }
        }
    }

    fn entry(&self, image: &str, user: &str) -> Entry {
        let mut entries = self.0.locked();
        if entries.len() > ENTRIES_MAX {
            entries.clear();
        }
        Arc::clone(entries.entry((image.to_owned(), user.to_owned())).or_default())
    }
}
