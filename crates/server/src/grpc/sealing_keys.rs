//! The service `skep.v1.SealingKeys`.

use std::sync::Arc;

use skep_api::Kind;
use skep_grpc::sealing_keys_server::SealingKeys;
use skep_proto::{
    CurrentSealingKeyRequest, ExportSealingKeysRequest, PrivateSealingKeys, PublicSealingKey,
    RotateSealingKeyRequest,
};
use skep_server_secrets::{KeyRing, PrivateKey, SealingError};
use tokio::sync::Mutex;
use tonic::{Request, Response, Status};

use crate::{authorize, blocking, clock::now, failure::Failure, replica::Replica, stamp::stamp_new};

#[derive(Clone)]
pub(crate) struct SealingKeysService {
    replica: Arc<Replica>,
    /// Held while the first key is generated, so that concurrent calls wait for it.
    creating: Arc<Mutex<()>>,
}

impl SealingKeysService {
    pub(crate) fn new(replica: &Arc<Replica>) -> Self {
        Self {
            replica: replica.clone(),
            creating: Arc::default(),
        }
    }

    /// An older server would show the keys to everybody who may read Secrets.
    async fn ring(&self) -> Result<KeyRing, Failure> {
        let state = self.replica.read(false).await?;
        let needed = Kind::SealedSecret.since();
        if state.format() < needed {
            return Err(Failure::BadRequest(format!(
                "sealed secrets need all servers at format {needed}: upgrade them first"
            )));
        }
        Ok(KeyRing::of(&state))
    }

    async fn update(
        &self,
        mut ring: KeyRing,
        edit: impl FnOnce(&mut KeyRing) -> Result<(), SealingError> + Send + 'static,
    ) -> Result<(), Failure> {
        let edited = blocking::spawn(move || edit(&mut ring).map(|()| ring)).await?;
        let ring = edited.map_err(|error| Failure::BadRequest(error.to_string()))?;
        let mut changes = vec![ring.into_change()];
        stamp_new(&mut changes, now());
        self.replica.propose("", changes).await?.pop().transpose()?;
        Ok(())
    }

    /// True if this call has created the first key.
    async fn ensure_key(self) -> Result<bool, Failure> {
        let _creating = self.creating.lock().await;
        let ring = self.ring().await?;
        if ring.current().is_some() {
            return Ok(false);
        }
        match self.update(ring, add_key).await {
            // Another server was faster.
            Err(Failure::AlreadyExists(..)) => Ok(false),
            result => result.map(|()| true),
        }
    }

    async fn public_key(&self, created: bool) -> Result<Response<PublicSealingKey>, Status> {
        let missing = "the Secret kube-system/skep-sealing-keys holds no sealing key: delete it";
        let key = self
            .ring()
            .await?
            .current()
            .ok_or_else(|| Status::failed_precondition(missing))?;
        Ok(Response::new(PublicSealingKey {
            pem: key.to_pem(),
            created,
        }))
    }
}

#[tonic::async_trait]
impl SealingKeys for SealingKeysService {
    async fn current(
        &self,
        _: Request<CurrentSealingKeyRequest>,
    ) -> Result<Response<PublicSealingKey>, Status> {
        // A task of its own: clients that give up must not start one key generation after another.
        let created = tokio::spawn(self.clone().ensure_key()).await;
        self.public_key(created.map_err(|error| Status::internal(error.to_string()))??)
            .await
    }

    async fn rotate(
        &self,
        _: Request<RotateSealingKeyRequest>,
    ) -> Result<Response<PublicSealingKey>, Status> {
        self.update(self.ring().await?, add_key).await?;
        self.public_key(true).await
    }

    async fn export(
        &self,
        request: Request<ExportSealingKeysRequest>,
    ) -> Result<Response<PrivateSealingKeys>, Status> {
        check_master(request.extensions())?;
        Ok(Response::new(PrivateSealingKeys {
            pem: self.ring().await?.export(),
        }))
    }

    async fn import(
        &self,
        request: Request<PrivateSealingKeys>,
    ) -> Result<Response<PublicSealingKey>, Status> {
        check_master(request.extensions())?;
        let pem = request.into_inner().pem;
        self.update(self.ring().await?, move |ring| ring.import(&pem))
            .await?;
        // The keys of Sealed Secrets only open values.
        self.public_key(self.clone().ensure_key().await?).await
    }
}

fn add_key(ring: &mut KeyRing) -> Result<(), SealingError> {
    ring.rotate(&PrivateKey::generate()?)
}

fn check_master(extensions: &http::Extensions) -> Result<(), Failure> {
    if authorize::caller(extensions).user.is_master() {
        return Ok(());
    }
    Err(Failure::Denied(
        "the cluster's own keys are reserved for the group system:masters".to_owned(),
    ))
}
