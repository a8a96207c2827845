//! Opens or creates a repository, and lists its backups.

use std::time::Duration;

use super::{Error, Repository};
use crate::Backup;

/// Listing many backups may take longer than `OPEN_TIMEOUT`. After this time, a second run of restic asks whether the repository answers at all.
const PROBE_AFTER: Duration = Duration::from_secs(10);

impl Repository {
    /// Returns the backups, oldest first.
    ///
    /// # Errors
    /// If the repository does not exist or answer, or the password does not open it.
    pub async fn open(&self) -> Result<Vec<Backup>, Error> {
        let help = self.run(&["help"]).await?;
        self.waits_for_locks
            .get_or_init(|| String::from_utf8_lossy(&help).contains("--retry-lock"));
        let probe = async {
            tokio::time::sleep(PROBE_AFTER).await;
            self.run_briefly(&["cat", "config", "--no-lock"]).await
        };
        tokio::select! {
            backups = self.backups() => backups,
            Err(error) = probe => Err(error),
        }
    }

    /// As [`Repository::open`], but creates a repository where there is none.
    ///
    /// # Errors
    /// If it can be neither opened nor created.
    pub async fn open_or_create(&self) -> Result<Vec<Backup>, Error> {
        match self.open().await {
            // restic 0.14 asks this if it finds no file `config`; 0.18 keeps trying a missing bucket.
            Err(Error::Failed { message, .. })
                if message.contains("Is there a repository") || message.contains("bucket does not exist") =>
            {
                self.run_briefly(&["init"]).await.map(|()| Vec::new())
            }
            opened => opened,
        }
    }
}
