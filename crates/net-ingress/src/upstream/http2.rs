//! HTTP/2 connections to endpoints, each shared by many requests and driven by a task.

use std::{
    collections::HashMap,
    future::poll_fn,
    io,
    pin::pin,
    sync::{Arc, Mutex},
    task::Poll,
    time::{Duration, Instant},
};

use http::Request;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use skep_sys::Locked;
use tokio::{
    sync::{Mutex as AsyncMutex, Notify},
    time::{sleep, timeout},
};

use super::{
    Cause, Failure, Limits, Source, StepTimeout, Target, Upload, UpstreamResponse, connect, upload::Watched,
};

/// Concurrent requests on a connection. Many servers accept 100, and delay further ones.
const REQUESTS_MAX: usize = 100;

const IDLE_MAX: Duration = Duration::from_secs(60);

/// Shared connections by target.
#[derive(Default)]
pub(crate) struct Http2Pool {
    by_target: Mutex<HashMap<Target, TargetConnections>>,
    first: Notify,
}

/// The connections to a target. The lock is held while a connection is opened, so that concurrent requests share it.
type TargetConnections = Arc<AsyncMutex<Vec<Shared>>>;

struct Shared {
    sender: SendRequest<Upload>,
    requests: Arc<()>,
    last_used: Instant,
}

/// A stream of a connection.
#[derive(Debug)]
pub(crate) struct Slot {
    _lease: Arc<()>,
}

impl Http2Pool {
    pub(super) async fn send(
        &self,
        target: &Target,
        request: Request<Upload>,
        limits: Limits,
    ) -> Result<UpstreamResponse, Failure> {
        let (mut sender, slot) = match self.sender(target, limits.connect).await {
            Ok(found) => found,
            Err(error) => return Err(Failure::Unsent(Box::new(request), Cause::Connect(error))),
        };
        let mut upload = Watched::new(&request, limits);
        let mut step_timeout = StepTimeout::new(upload.limit());
        let mut answer = pin!(sender.try_send_request(request));
        let answered = poll_fn(|cx| {
            if let Poll::Ready(answer) = answer.as_mut().poll(cx) {
                return Poll::Ready(Ok(answer));
            }
            while step_timeout.poll_over(cx).is_ready() {
                if !upload.has_moved() {
                    return Poll::Ready(Err(upload.silence()));
                }
                step_timeout.renew(upload.limit());
            }
            Poll::Pending
        });
        match answered.await {
            Ok(Ok(response)) => {
                step_timeout.renew(limits.read);
                let source = Source::Http2(slot, step_timeout);
                Ok(UpstreamResponse { response, source })
            }
            Ok(Err(mut error)) => match error.take_message() {
                Some(unsent) => Err(Failure::Unsent(
                    Box::new(unsent),
                    Cause::Broken(error.into_error()),
                )),
                None => Err(Failure::Sent(upload.cause(error.into_error()))),
            },
            Err(cause) => Err(Failure::Sent(cause)),
        }
    }

    /// A connection with capacity for a request.
    async fn sender(&self, target: &Target, limit: Duration) -> io::Result<(SendRequest<Upload>, Slot)> {
        let entry = self.of_target(target);
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "others wait for a connection as well");
        let mut connections = timeout(limit, entry.lock()).await.map_err(late)?;
        connections.retain(|shared| !shared.sender.is_closed());
        let free = connections.iter().position(Shared::has_capacity);
        let index = match free {
            Some(index) => index,
            None => {
                connections.push(Shared::connect(target, limit).await?);
                connections.len() - 1
            }
        };
        let shared = &mut connections[index];
        shared.last_used = Instant::now();
        let slot = Slot {
            _lease: Arc::clone(&shared.requests),
        };
        Ok((shared.sender.clone(), slot))
    }

    fn of_target(&self, target: &Target) -> TargetConnections {
        let mut by_target = self.by_target.locked();
        if by_target.is_empty() {
            self.first.notify_one();
        }
        Arc::clone(by_target.entry(target.clone()).or_default())
    }

    pub(super) async fn reap_idle(&self) {
        loop {
            self.first.notified().await;
            while self.close_idle() {
                sleep(IDLE_MAX).await;
            }
        }
    }

    /// Closes unused connections; returns false if none are left.
    fn close_idle(&self) -> bool {
        let mut by_target = self.by_target.locked();
        by_target.retain(|_, entry| {
            let Ok(mut connections) = entry.try_lock() else {
                return true;
            };
            connections.retain(|shared| !shared.is_idle());
            // A request that holds the entry may be about to open a connection.
            !connections.is_empty() || Arc::strong_count(entry) > 1
        });
        !by_target.is_empty()
    }
}

impl Shared {
    async fn connect(target: &Target, limit: Duration) -> io::Result<Self> {
        let socket = connect(target, true, limit).await?;
        let (sender, connection) = Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(Duration::from_secs(30))
            .handshake(TokioIo::new(socket))
            .await
            .map_err(io::Error::other)?;
        let address = target.address;
        tokio::spawn(async move {
            if let Err(error) = connection.await {
                tracing::debug!("connection to {address}: {error}");
            }
        });
        Ok(Self {
            sender,
            requests: Arc::default(),
            last_used: Instant::now(),
        })
    }

    fn has_capacity(&self) -> bool {
        Arc::strong_count(&self.requests) <= REQUESTS_MAX
    }

    fn is_idle(&self) -> bool {
        let is_unused = Arc::strong_count(&self.requests) == 1 && self.last_used.elapsed() > IDLE_MAX;
        is_unused || self.sender.is_closed()
    }
}
