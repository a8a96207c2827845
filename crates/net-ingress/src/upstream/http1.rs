//! HTTP/1 connections to endpoints, polled by the task that handles the request, which saves wake-ups.

use std::{
    collections::HashMap,
    future::poll_fn,
    io,
    pin::{Pin, pin},
    sync::{Mutex, MutexGuard},
    task::{Context, Poll, Waker},
    time::{Duration, Instant},
};

use http::Request;
use hyper::client::conn::http1::{Builder, Connection, SendRequest};
use hyper_util::rt::TokioIo;
use skep_sys::Locked;
use tokio::{sync::Notify, task::coop::unconstrained, time::sleep};

use super::{
    Cause, Failure, HEADER_COUNT_MAX, Limits, Source, StepTimeout, Target, Upload, UpstreamResponse, connect,
    upload::Watched,
};
use crate::socket::Socket;

/// The maximum idle time. Some servers close idle connections after 2 s, and a request sent at that moment would be lost.
const IDLE_MAX: Duration = Duration::from_millis(1500);

/// Idle connections to one target.
const KEPT_MAX: usize = 256;

/// A connection that serves one request at a time.
pub(crate) struct PooledConnection {
    target: Target,
    sender: SendRequest<Upload>,
    /// `None` once it has ended.
    connection: Option<Connection<TokioIo<Socket>, Upload>>,
    step_timeout: StepTimeout,
    idle_since: Instant,
}

/// Boxed: a connection stays in its place for all its requests.
type IdleByTarget = HashMap<Target, Vec<Box<PooledConnection>>>;

/// Idle connections.
#[derive(Default)]
pub(crate) struct Idle {
    connections: Mutex<IdleByTarget>,
    first: Notify,
}

impl PooledConnection {
    /// Opens a connection.
    ///
    /// # Errors
    /// Where the endpoint cannot be reached.
    pub(super) async fn connect(target: &Target, limits: Limits) -> io::Result<Box<Self>> {
        let socket = connect(target, false, limits.connect).await?;
        let (sender, connection) = Builder::new()
            .max_headers(HEADER_COUNT_MAX)
            .handshake(TokioIo::new(socket))
            .await
            .map_err(io::Error::other)?;
        Ok(Box::new(Self {
            target: target.clone(),
            sender,
            connection: Some(connection),
            step_timeout: StepTimeout::new(limits.read),
            idle_since: Instant::now(),
        }))
    }

    /// Sends a request, and waits for the response headers.
    pub(super) async fn send(
        mut self: Box<Self>,
        request: Request<Upload>,
        limits: Limits,
    ) -> Result<UpstreamResponse, Failure> {
        let mut upload = Watched::new(&request, limits);
        self.step_timeout.renew(upload.limit());
        // The answer comes while the connection is driven, which the task does itself: it needs no waking for it.
        let mut answer = pin!(unconstrained(self.sender.try_send_request(request)));
        let answered = poll_fn(|cx| {
            drive(&mut self.connection, cx);
            if let Poll::Ready(answer) = answer.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                return Poll::Ready(Ok(answer));
            }
            while self.step_timeout.poll_over(cx).is_ready() {
                if !upload.has_moved() {
                    return Poll::Ready(Err(upload.silence()));
                }
                self.step_timeout.renew(upload.limit());
            }
            Poll::Pending
        });
        match answered.await {
            Ok(Ok(response)) => {
                self.step_timeout.renew(limits.read);
                let source = Source::Http1(self);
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

    /// Polls the connection and its timeout.
    pub(crate) fn poll_over(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        drive(&mut self.connection, cx);
        self.step_timeout.poll_over(cx)
    }

    /// Something has come: the time for the next step begins.
    pub(crate) fn renew(&mut self, limit: Duration) {
        self.step_timeout.renew(limit);
    }

    /// True if the connection is reusable. Polls it once more, to notice that the server has closed it.
    fn poll_idle(&mut self, cx: &mut Context<'_>) -> bool {
        drive(&mut self.connection, cx);
        self.connection.is_some() && self.sender.is_ready()
    }
}

fn drive(connection: &mut Option<Connection<TokioIo<Socket>, Upload>>, cx: &mut Context<'_>) {
    // An error of the connection surfaces in the response or in its body.
    if connection
        .as_mut()
        .is_some_and(|connection| Pin::new(connection).poll(cx).is_ready())
    {
        *connection = None;
    }
}

impl Idle {
    /// An idle connection that is still open.
    pub(super) async fn take(&self, target: &Target) -> Option<Box<PooledConnection>> {
        poll_fn(|cx| {
            loop {
                let pooled = self.connections().get_mut(target).and_then(Vec::pop);
                let Some(mut pooled) = pooled else {
                    return Poll::Ready(None);
                };
                if pooled.idle_since.elapsed() < IDLE_MAX && pooled.poll_idle(cx) {
                    return Poll::Ready(Some(pooled));
                }
            }
        })
        .await
    }

    /// Returns a connection to the pool, if it is reusable.
    pub(crate) fn keep(&self, mut pooled: Box<PooledConnection>) {
        // Nobody waits for an idle connection.
        let mut cx = Context::from_waker(Waker::noop());
        if !pooled.sender.is_ready() && !pooled.poll_idle(&mut cx) {
            return;
        }
        pooled.idle_since = Instant::now();
        let mut connections = self.connections();
        if connections.is_empty() {
            self.first.notify_one();
        }
        let kept = connections.entry(pooled.target.clone()).or_default();
        if kept.len() < KEPT_MAX {
            kept.push(pooled);
        }
    }

    pub(super) async fn reap_idle(&self) {
        loop {
            self.first.notified().await;
            while !self.connections().is_empty() {
                sleep(IDLE_MAX).await;
                self.connections().retain(|_, kept| {
                    kept.retain(|pooled| pooled.idle_since.elapsed() < IDLE_MAX);
                    !kept.is_empty()
                });
            }
        }
    }

    fn connections(&self) -> MutexGuard<'_, IdleByTarget> {
        self.connections.locked()
    }
}
