//! Measures how long another server takes to answer, also if the consensus library has stopped waiting.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use tokio::{runtime::Handle, time::Instant};

use crate::{
    TransportError,
    pace::{Delay, Pace},
};

type Call = BoxFuture<'static, Result<Bytes, TransportError>>;

/// A call that goes on, up to its own timeout, when it is dropped: only a late answer tells a slow server from a lost one.
pub(super) struct Measured(Option<Call>);

impl Measured {
    pub(super) fn new(call: Call, pace: Arc<Pace>, delay: Delay) -> Self {
        let start = Instant::now();
        let call = call.inspect(move |answer| {
            if answer.is_ok() {
                pace.observe(delay, start.elapsed());
            }
        });
        Self(Some(call.boxed()))
    }
}

impl Future for Measured {
    type Output = Result<Bytes, TransportError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let call = self.0.as_mut().expect("a future is not polled after its end");
        let answer = ready!(call.poll_unpin(cx));
        self.0 = None;
        Poll::Ready(answer)
    }
}

impl Drop for Measured {
    fn drop(&mut self) {
        if let (Some(call), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(call);
        }
    }
}
