//! The service `skep.v1.Seal` of a running server: status and rotation of the encryption key.

use std::sync::{Arc, RwLock};

use skep_grpc::seal_server::Seal;
use skep_pki::{KeyFile, Keys, SealError};
use skep_proto::{
    ReloadRequest, ReloadResponse, SealStatus, SealStatusRequest, UnlockRequest, UnlockResponse,
};
use skep_sys::RwLocked;
use tokio::sync::Mutex;
use tonic::{Request, Response, Status};

use super::{KeyVault, failed, key_file};
use crate::{history::History, membership::Membership};

/// Reports and rotates the encryption key of a running server.
#[derive(Clone)]
pub(crate) struct SealService {
    membership: Arc<Membership>,
    history: Arc<History>,
    vault: Arc<KeyVault>,
    path: std::path::PathBuf,
    /// True if the key is protected by a passphrase, as far as known.
    guarded: Arc<RwLock<bool>>,
    /// Locked while the key changes.
    changing: Arc<Mutex<()>>,
}

impl SealService {
    pub(crate) fn new(
        membership: &Arc<Membership>,
        history: &Arc<History>,
        vault: &Arc<KeyVault>,
        data_dir: &std::path::Path,
        keys: &Keys,
    ) -> Self {
        Self {
            membership: membership.clone(),
            history: history.clone(),
            vault: vault.clone(),
            path: key_file(data_dir),
            guarded: Arc::new(RwLock::new(keys.is_guarded())),
            changing: Arc::default(),
        }
    }

    async fn reseal_data(&self) -> Result<(), String> {
        self.membership
            .replica
            .store
            .reseal()
            .await
            .map_err(|error| error.to_string())?;
        self.history
            .reseal()
            .await
            .map_err(|error| format!("the history: {error}"))
    }

    /// The keys currently in the file, including older ones.
    async fn keys(&self, passphrase: String) -> Result<Keys, Status> {
        let path = self.path.clone();
        let read = move || {
            let file = KeyFile::find(&path)?.ok_or(SealError::NoKey)?;
            file.unlock(Some(&passphrase))
        };
        let keys = tokio::task::spawn_blocking(read).await;
        let keys = keys
            .map_err(|error| Status::internal(error.to_string()))?
            .map_err(|error| Status::failed_precondition(failed(&error).to_string()))?;
        if keys.sealer().knows(&self.vault.sealer().key_id()) {
            Ok(keys)
        } else {
            Err(Status::failed_precondition(format!(
                "{} lacks key {}, which this server seals with: restore the file",
                self.path.display(),
                self.vault.sealer().key_id()
            )))
        }
    }
}

#[tonic::async_trait]
impl Seal for SealService {
    async fn status(&self, _: Request<SealStatusRequest>) -> Result<Response<SealStatus>, Status> {
        Ok(Response::new(SealStatus {
            waits: false,
            guarded: *self.guarded.read_locked(),
            key_id: self.vault.sealer().key_id(),
        }))
    }

    async fn unlock(&self, _: Request<UnlockRequest>) -> Result<Response<UnlockResponse>, Status> {
        Err(Status::failed_precondition(
            "this server does not wait for a passphrase: it runs",
        ))
    }

    async fn reload(&self, request: Request<ReloadRequest>) -> Result<Response<ReloadResponse>, Status> {
        let _changing = self.changing.lock().await;
        let not_yet = self
            .membership
            .identity
            .as_ref()
            .is_some_and(|home| !matches!(home.new_ca(), Ok(None)));
        if not_yet {
            return Err(Status::failed_precondition(
                "this server is still starting: try again in a moment",
            ));
        }
        let mut keys = self.keys(request.into_inner().passphrase).await?;
        let key_id = keys.sealer().key_id();
        self.vault.change(&keys);
        *self.guarded.write_locked() = keys.is_guarded();
        let certificate = match &self.membership.identity {
            Some(home) => home.reseal(keys.sealer()),
            None => Ok(()),
        };
        let resealed = match certificate {
            Ok(()) => self.reseal_data().await,
            Err(error) => Err(error.to_string()),
        };
        let still_there = match resealed {
            Ok(()) => {
                let forgotten = tokio::task::spawn_blocking(move || keys.forget_old()).await;
                let forgotten = forgotten.map_err(|error| Status::internal(error.to_string()))?;
                forgotten.err().map(|error| failed(&error).to_string())
            }
            Err(why) => Some(why),
        };
        match &still_there {
            None => tracing::info!(key = key_id, "re-encrypted everything with the current key"),
            Some(why) => tracing::warn!(key = key_id, why, "older keys are still needed"),
        }
        Ok(Response::new(ReloadResponse {
            key_id,
            still_there: still_there.unwrap_or_default(),
        }))
    }
}
