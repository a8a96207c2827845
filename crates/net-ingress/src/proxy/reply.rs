//! Response bodies: a text of the proxy itself, or the body of an endpoint's response.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};

use super::{Worker, entry::Entry};
use crate::upstream::{PooledConnection, Slot, Source, StepTimeout};

/// A response body.
pub(crate) struct Reply {
    content: Content,
    entry: Entry,
}

enum Content {
    Text(Bytes),
    Http1 {
        body: Incoming,
        /// `None` once the body is complete.
        pooled: Option<Box<PooledConnection>>,
        worker: Arc<Worker>,
        limit: Duration,
    },
    Http2 {
        body: Incoming,
        _slot: Slot,
        step_timeout: StepTimeout,
        limit: Duration,
    },
    /// Of a connection with a task of its own.
    Other(Incoming),
}

/// Why a body was cut off.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReplyError {
    #[error(transparent)]
    Broken(#[from] hyper::Error),
    #[error("the endpoint paused too long within its answer")]
    Silent,
}

impl Reply {
    pub(super) fn text(text: String, entry: Entry) -> Self {
        let content = Content::Text(text.into());
        Self { content, entry }
    }

    pub(super) fn other(body: Incoming, entry: Entry) -> Self {
        let content = Content::Other(body);
        Self { content, entry }
    }

    /// The body of an endpoint's response, with a timeout between two reads.
    pub(super) fn endpoint(
        body: Incoming,
        source: Source,
        limit: Duration,
        worker: &Arc<Worker>,
        entry: Entry,
    ) -> Self {
        let content = match source {
            Source::Http1(pooled) => {
                let is_complete = body.is_end_stream();
                let pooled = if is_complete {
                    worker.pool.idle.keep(pooled);
                    None
                } else {
                    Some(pooled)
                };
                let worker = Arc::clone(worker);
                Content::Http1 {
                    body,
                    pooled,
                    worker,
                    limit,
                }
            }
            Source::Http2(slot, step_timeout) => Content::Http2 {
                body,
                _slot: slot,
                step_timeout,
                limit,
            },
        };
        Self { content, entry }
    }
}

impl Content {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, ReplyError>>> {
        match self {
            Self::Text(text) => {
                let text = std::mem::take(text);
                Poll::Ready((!text.is_empty()).then(|| Ok(Frame::data(text))))
            }
            Self::Http1 {
                body,
                pooled,
                worker,
                limit,
            } => {
                let frame = ready!(poll_http1(body, pooled, cx))?;
                if frame.is_none() || body.is_end_stream() {
                    if let Some(pooled) = pooled.take() {
                        worker.pool.idle.keep(pooled);
                    }
                } else if let Some(pooled) = pooled {
                    pooled.renew(*limit);
                }
                Poll::Ready(frame.map(Ok))
            }
            Self::Http2 {
                body,
                step_timeout,
                limit,
                ..
            } => match Pin::new(body).poll_frame(cx) {
                Poll::Ready(frame) => {
                    step_timeout.renew(*limit);
                    Poll::Ready(frame.map(|frame| frame.map_err(ReplyError::from)))
                }
                Poll::Pending => step_timeout.poll_over(cx).map(|()| Some(Err(ReplyError::Silent))),
            },
            Self::Other(body) => Pin::new(body).poll_frame(cx).map_err(ReplyError::from),
        }
    }

    fn body(&self) -> Option<&Incoming> {
        match self {
            Self::Text(_) => None,
            Self::Http1 { body, .. } | Self::Http2 { body, .. } | Self::Other(body) => Some(body),
        }
    }
}

/// Frames come while the connection is driven, which happens here: no waking is needed for them.
fn poll_http1(
    body: &mut Incoming,
    pooled: &mut Option<Box<PooledConnection>>,
    cx: &mut Context<'_>,
) -> Poll<Result<Option<Frame<Bytes>>, ReplyError>> {
    let mut asleep = Context::from_waker(Waker::noop());
    if let Poll::Ready(frame) = Pin::new(&mut *body).poll_frame(&mut asleep) {
        return Poll::Ready(Ok(frame.transpose()?));
    }
    let is_over = pooled
        .as_mut()
        .is_none_or(|pooled| pooled.poll_over(cx).is_ready());
    match Pin::new(body).poll_frame(&mut asleep) {
        Poll::Ready(frame) => Poll::Ready(Ok(frame.transpose()?)),
        Poll::Pending if is_over => Poll::Ready(Err(ReplyError::Silent)),
        Poll::Pending => Poll::Pending,
    }
}

impl Body for Reply {
    type Data = Bytes;
    type Error = ReplyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, ReplyError>>> {
        let frame = ready!(self.content.poll_frame(cx));
        if let Some(Ok(frame)) = &frame {
            self.entry.bytes += frame.data_ref().map_or(0, Bytes::len) as u64;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        match &self.content {
            Content::Text(text) => text.is_empty(),
            content => content.body().is_none_or(Body::is_end_stream),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.content {
            Content::Text(text) => SizeHint::with_exact(text.len() as u64),
            content => content.body().map_or_default(Body::size_hint),
        }
    }
}
