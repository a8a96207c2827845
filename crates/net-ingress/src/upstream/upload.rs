//! Request bodies: streamed from the client or stored before, with a limit of their length.

use std::{
    future::poll_fn,
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use http::{
    HeaderMap, Method, Request,
    header::{CONTENT_LENGTH, EXPECT},
};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use tokio::time::timeout;

use super::{Cause, Limits, Spool, spool::Stored};

/// How long the rest of a refused body is read: many clients read the response only after sending the whole request.
const DISCARDING: Duration = Duration::from_secs(5);

/// The body of a request.
#[derive(Debug, Default)]
pub(crate) struct Upload {
    /// The part that was read ahead, and how much of that has been sent.
    stored: Option<(Arc<Stored>, u64)>,
    /// The part that is still to come from the client.
    rest: Option<Incoming>,
    /// `None` for a request without a body.
    progress: Option<Arc<Progress>>,
}

/// The progress of a body.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    bytes: AtomicU64,
    max: AtomicU64,
    /// True once all has come from the client.
    is_read: AtomicBool,
}

/// Why a body was cut off.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UploadError {
    #[error("the body is too long")]
    TooLong,
    #[error(transparent)]
    Client(#[from] hyper::Error),
    #[error("cannot read the stored body: {0}")]
    Stored(#[from] io::Error),
}

impl Upload {
    pub(crate) fn new(body: Incoming) -> Self {
        if body.is_end_stream() {
            return Self::default();
        }
        Self {
            stored: None,
            rest: Some(body),
            progress: Some(Progress::new(false)),
        }
    }

    /// A request for `/` with these headers, and without their body.
    pub(crate) fn none(method: Method, mut headers: HeaderMap) -> Request<Self> {
        headers.remove(CONTENT_LENGTH);
        let mut request = Request::new(Self::default());
        (*request.method_mut(), *request.headers_mut()) = (method, headers);
        request
    }

    /// A request that can be sent instead of this one; `None` if its body is streamed.
    pub(crate) fn copy(request: &Request<Self>) -> Option<Request<Self>> {
        let body = Some(request.body()).filter(|body| body.rest.is_none())?;
        let mut copy = Request::new(Self {
            stored: body.stored.as_ref().map(|(stored, _)| (Arc::clone(stored), 0)),
            rest: None,
            progress: body.progress.as_ref().map(|_| Progress::new(true)),
        });
        (*copy.method_mut(), *copy.uri_mut()) = (request.method().clone(), request.uri().clone());
        (*copy.version_mut(), *copy.headers_mut()) = (request.version(), request.headers().clone());
        Some(copy)
    }

    /// Reads the body of a refused request for a while, unless the client waits for `100 Continue`.
    pub(crate) async fn discard(request: Request<Self>) {
        if !request.headers().contains_key(EXPECT) {
            let mut body = request.into_body();
            let reading = async { while let Some(Ok(_)) = poll_fn(|cx| body.poll_rest(cx)).await {} };
            // The rest of the body is cut off.
            let _ = timeout(DISCARDING, reading).await;
        }
    }

    pub(crate) fn progress(&self) -> Option<Arc<Progress>> {
        self.progress.clone()
    }

    pub(crate) fn limit(&mut self, bytes: Option<u64>) {
        if let Some((progress, bytes)) = self.progress.as_ref().zip(bytes) {
            progress.max.store(bytes, Relaxed);
        }
    }

    /// Reads the body ahead, and returns its length; `None` if the spool has no room for all of it, and the rest is streamed.
    ///
    /// # Errors
    /// If it is too long or broken, or the client pauses for longer than `pause`.
    pub(crate) async fn buffer(&mut self, spool: &Spool, pause: Duration) -> Result<Option<u64>, Cause> {
        let Some((mut stored, progress)) = spool.open(self.size_hint().lower()).zip(self.progress()) else {
            return Ok(None);
        };
        while let Some(frame) = timeout(pause, poll_fn(|cx| self.poll_rest(cx)))
            .await
            .map_err(|_| Cause::ClientSilent)?
        {
            // Trailers are dropped, as by nginx: a body with a length cannot have any.
            let data = frame
                .map_err(|_| Cause::ClientBroken)?
                .into_data()
                .unwrap_or_default();
            if stored.len() + data.len() as u64 > progress.max.load(Relaxed) {
                return Err(Cause::TooLong);
            }
            if !spool.push(&mut stored, &data) {
                break;
            }
        }
        let length = self.rest.is_none().then(|| stored.len());
        self.stored = Some((Arc::new(stored), 0));
        Ok(length)
    }

    fn stored_bytes(&self) -> u64 {
        self.stored
            .as_ref()
            .map_or(0, |(stored, sent)| stored.len() - sent)
    }

    fn poll_rest(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let (Some(rest), Some(progress)) = (&mut self.rest, &self.progress) else {
            return Poll::Ready(None);
        };
        let frame = ready!(Pin::new(&mut *rest).poll_frame(cx)).transpose()?;
        if frame.is_none() || rest.is_end_stream() {
            progress.is_read.store(true, Relaxed);
            self.rest = None;
        }
        Poll::Ready(frame.map(Ok))
    }
}

impl Progress {
    fn new(is_read: bool) -> Arc<Self> {
        Arc::new(Self {
            bytes: 0.into(),
            max: u64::MAX.into(),
            is_read: is_read.into(),
        })
    }

    pub(crate) fn is_read(&self) -> bool {
        self.is_read.load(Relaxed)
    }

    fn is_too_long(&self) -> bool {
        self.bytes.load(Relaxed) > self.max.load(Relaxed)
    }
}

impl Body for Upload {
    type Data = Bytes;
    type Error = UploadError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, UploadError>>> {
        let frame = match self.stored.as_mut().filter(|(stored, sent)| *sent < stored.len()) {
            Some((stored, sent)) => {
                let bytes = stored.read(*sent)?;
                *sent += bytes.len() as u64;
                Some(Frame::data(bytes))
            }
            None => ready!(self.poll_rest(cx)).transpose()?,
        };
        if let Some(progress) = &self.progress {
            let length = frame.as_ref().and_then(Frame::data_ref).map_or(0, Bytes::len);
            progress.bytes.fetch_add(length as u64, Relaxed);
            if progress.is_too_long() {
                return Poll::Ready(Some(Err(UploadError::TooLong)));
            }
        }
        Poll::Ready(frame.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_none() && self.stored_bytes() == 0
    }

    fn size_hint(&self) -> SizeHint {
        let rest = self
            .rest
            .as_ref()
            .map_or(Some(0), |rest| rest.size_hint().exact());
        rest.map_or_else(SizeHint::default, |rest| {
            SizeHint::with_exact(self.stored_bytes() + rest)
        })
    }
}

/// Distinguishes a client that pauses within its request from an endpoint that does not answer.
pub(super) struct Watched {
    progress: Option<Arc<Progress>>,
    seen: u64,
    limits: Limits,
}

impl Watched {
    pub(super) fn new(request: &Request<Upload>, limits: Limits) -> Self {
        Self {
            progress: request.body().progress.clone(),
            seen: 0,
            limits,
        }
    }

    fn is_sending(&self) -> bool {
        self.progress.as_ref().is_some_and(|progress| !progress.is_read())
    }

    /// The timeout of the current step.
    pub(super) fn limit(&self) -> Duration {
        if self.is_sending() {
            self.limits.send
        } else {
            self.limits.read
        }
    }

    /// True if more of the body was sent since the last call.
    pub(super) fn has_moved(&mut self) -> bool {
        let bytes = self
            .progress
            .as_ref()
            .map_or(0, |progress| progress.bytes.load(Relaxed));
        std::mem::replace(&mut self.seen, bytes) != bytes
    }

    /// The cause of a timeout.
    pub(super) fn silence(&self) -> Cause {
        if self.is_sending() {
            Cause::ClientSilent
        } else {
            Cause::Silent
        }
    }

    /// The cause of a broken connection.
    pub(super) fn cause(&self, error: hyper::Error) -> Cause {
        match &self.progress {
            Some(progress) if progress.is_too_long() => Cause::TooLong,
            _ => Cause::Broken(error),
        }
    }
}
