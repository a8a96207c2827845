//! Waits for the passphrase of the encryption key, with exponential backoff after wrong ones.

use std::{convert::Infallible, future::ready, sync::Arc, time::Duration};

use skep_grpc::seal_server::{Seal, SealServer};
use skep_pki::{Keys, LockedKey, SealError};
use skep_proto::{
    ReloadRequest, ReloadResponse, SealStatus, SealStatusRequest, UnlockRequest, UnlockResponse,
};
use tokio::{
    sync::{Mutex, mpsc},
    time::Instant,
};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, body::Body, service::Routes};

use crate::{
    ServerError,
    listeners::{self, Local},
};

/// The delay after the first wrong passphrase; doubled by each further one.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

const WAITS: &str = "this server waits to be unlocked: run `skep server unlock` on its machine";

/// Serves `skep server unlock` until the passphrase is right; `None` at shutdown.
pub(super) async fn for_passphrase(
    locked: LockedKey,
    local: &mut Local,
    shutdown: &CancellationToken,
) -> Result<Option<Keys>, ServerError> {
    let (sender, mut receiver) = mpsc::channel(1);
    let waiting = UnlockService {
        locked: Arc::new(locked),
        throttle: Arc::default(),
        unlocked: sender,
    };
    let closed = tower::service_fn(|_| {
        ready(Ok::<_, Infallible>(
            Status::unavailable(WAITS).into_http::<Body>(),
        ))
    });
    let routes = Routes::from(
        Routes::new(SealServer::new(waiting))
            .into_axum_router()
            .fallback_service(closed),
    );
    let mut keys = None;
    let until = async {
        tokio::select! {
            unlocked = receiver.recv() => keys = unlocked,
            () = shutdown.cancelled() => {}
        }
    };
    let served = listeners::serve_local_until(local, routes, until).await;
    served.map_err(|error| ServerError::Part {
        part: "the Unix socket",
        why: error.to_string(),
    })?;
    Ok(keys)
}

#[derive(Clone)]
struct UnlockService {
    locked: Arc<LockedKey>,
    throttle: Arc<Mutex<Throttle>>,
    unlocked: mpsc::Sender<Keys>,
}

/// When the next passphrase may be tried. Locked during an attempt, so that they run one after the other.
#[derive(Default)]
struct Throttle {
    wrong: u32,
    not_before: Option<Instant>,
}

impl Throttle {
    /// The remaining delay.
    fn pause(&self) -> Option<Duration> {
        let left = self.not_before?.saturating_duration_since(Instant::now());
        (!left.is_zero()).then_some(left)
    }

    /// Records a wrong passphrase; returns the new delay.
    fn close(&mut self) -> Duration {
        let pause = PAUSE_MIN.saturating_mul(1 << self.wrong.min(16)).min(PAUSE_MAX);
        self.wrong = self.wrong.saturating_add(1);
        self.not_before = Some(Instant::now() + pause);
        pause
    }
}

#[tonic::async_trait]
impl Seal for UnlockService {
    async fn status(&self, _: Request<SealStatusRequest>) -> Result<Response<SealStatus>, Status> {
        Ok(Response::new(SealStatus {
            waits: true,
            guarded: true,
            key_id: String::new(),
        }))
    }

    async fn reload(&self, _: Request<ReloadRequest>) -> Result<Response<ReloadResponse>, Status> {
        Err(Status::failed_precondition(WAITS))
    }

    async fn unlock(&self, request: Request<UnlockRequest>) -> Result<Response<UnlockResponse>, Status> {
        let mut throttle = self.throttle.lock().await;
        if let Some(pause) = throttle.pause() {
            let seconds = pause.as_secs() + 1;
            return Err(Status::resource_exhausted(format!(
                "the last passphrase did not fit: try again in {seconds} s"
            )));
        }
        let locked = self.locked.clone();
        let passphrase = request.into_inner().passphrase;
        let unlocked = tokio::task::spawn_blocking(move || locked.unlock(&passphrase)).await;
        match unlocked.map_err(|error| Status::internal(error.to_string()))? {
            Ok(keys) => {
                // If the channel is full, another call has sent the keys already.
                drop(self.unlocked.try_send(keys));
                Ok(Response::new(UnlockResponse {}))
            }
            Err(SealError::Passphrase) => {
                let pause = throttle.close();
                tracing::warn!(wrong = throttle.wrong, "wrong passphrase");
                Err(Status::permission_denied(format!(
                    "the passphrase does not fit; the next one is tried in {} s at the earliest",
                    pause.as_secs()
                )))
            }
            Err(error) => Err(Status::failed_precondition(error.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn wrong_passphrases_make_it_wait_longer_each_time() {
        let mut throttle = Throttle::default();
        assert_eq!(throttle.pause(), None);
        let pauses: Vec<u64> = (0..8).map(|_| throttle.close().as_secs()).collect();
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(throttle.pause(), Some(PAUSE_MAX));
        tokio::time::advance(PAUSE_MAX).await;
        assert_eq!(throttle.pause(), None);
    }
}
