//! Protocol upgrades such as WebSocket: after the response, bytes are copied in both directions until one side closes or the idle
//! timeout expires.

use std::{
    future::poll_fn,
    io,
    pin::{Pin, pin},
    sync::{Arc, Mutex},
    task::{Context, Poll},
    time::Duration,
};

use http::{HeaderMap, HeaderValue, Request, Response, StatusCode, Version, header::UPGRADE};
use hyper::{body::Incoming, client::conn::http1::Builder, upgrade::OnUpgrade};
use hyper_util::rt::TokioIo;
use skep_sys::Locked;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf, copy_bidirectional},
    time::{Instant, sleep_until, timeout},
};

use super::Worker;
use crate::upstream::{Cause, Failure, Limits, Target, Upload, connect};

/// The requested protocol. An upgrade to HTTP/2 is ignored: such clients accept HTTP/1 too.
pub(super) fn wanted(version: Version, headers: &HeaderMap) -> Option<HeaderValue> {
    let protocol = headers.get(UPGRADE).filter(|_| version == Version::HTTP_11)?;
    (!protocol.as_bytes().eq_ignore_ascii_case(b"h2c")).then(|| protocol.clone())
}

/// Sends the request on a new connection, and starts the tunnel if the endpoint accepts the upgrade.
pub(super) async fn send(
    worker: &Arc<Worker>,
    client: OnUpgrade,
    target: &Target,
    request: Request<Upload>,
    limits: Limits,
) -> Result<Response<Incoming>, Failure> {
    let address = target.address;
    let socket = match connect(target, false, limits.connect).await {
        Ok(socket) => socket,
        Err(error) => return Err(Failure::Unsent(Box::new(request), Cause::Connect(error))),
    };
    let broken = |error| Failure::Sent(Cause::Broken(error));
    let (mut sender, connection) = Builder::new()
        .handshake(TokioIo::new(socket))
        .await
        .map_err(broken)?;
    worker.tasks.spawn(async move {
        if let Err(error) = connection.with_upgrades().await {
            tracing::debug!("connection to {address}: {error}");
        }
    });
    let mut response = timeout(limits.read, sender.send_request(request))
        .await
        .map_err(|_| Failure::Sent(Cause::Silent))?
        .map_err(broken)?;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let endpoint = hyper::upgrade::on(&mut response);
        worker.tasks.spawn(async move {
            if let Err(error) = tunnel(client, endpoint, limits.read).await {
                tracing::debug!("connection to {address}: {error}");
            }
        });
    }
    Ok(response)
}

async fn tunnel(client: OnUpgrade, endpoint: OnUpgrade, quiet_max: Duration) -> io::Result<()> {
    let (client, endpoint) = tokio::try_join!(client, endpoint).map_err(io::Error::other)?;
    relay(TokioIo::new(client), TokioIo::new(endpoint), quiet_max).await
}

/// Copies bytes in both directions, until both have ended or neither has had any for `quiet_max`.
pub(super) async fn relay(
    client: impl AsyncRead + AsyncWrite + Unpin,
    mut endpoint: impl AsyncRead + AsyncWrite + Unpin,
    quiet_max: Duration,
) -> io::Result<()> {
    let last_active = Arc::new(Mutex::new(Instant::now()));
    let mut client = ActivityTracked {
        io: client,
        last: Arc::clone(&last_active),
    };
    let mut copying = pin!(copy_bidirectional(&mut client, &mut endpoint));
    loop {
        let until = *last_active.locked() + quiet_max;
        if until <= Instant::now() {
            return Ok(());
        }
        let mut pause = pin!(sleep_until(until));
        let ended = poll_fn(|cx| match copying.as_mut().poll(cx) {
            Poll::Ready(ended) => Poll::Ready(Some(ended)),
            Poll::Pending => pause.as_mut().poll(cx).map(|()| None),
        });
        if let Some(ended) = ended.await {
            return ended.map(drop);
        }
    }
}

/// A connection that records the time of its last activity.
struct ActivityTracked<T> {
    io: T,
    last: Arc<Mutex<Instant>>,
}

impl<T> ActivityTracked<T> {
    fn note<R>(&self, result: Poll<R>) -> Poll<R> {
        if result.is_ready() {
            *self.last.locked() = Instant::now();
        }
        result
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for ActivityTracked<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.io).poll_read(cx, buffer);
        self.note(result)
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for ActivityTracked<T> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.io).poll_write(cx, bytes);
        self.note(result)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
