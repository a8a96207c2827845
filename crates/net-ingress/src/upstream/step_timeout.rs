//! A timeout that is reset for every step. The timer itself is only updated when it fires.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::time::{Instant, Sleep, sleep_until};

/// The timeout of the current step.
#[derive(Debug)]
pub(crate) struct StepTimeout {
    until: Instant,
    timer: Pin<Box<Sleep>>,
}

impl StepTimeout {
    pub(crate) fn new(limit: Duration) -> Self {
        let until = Instant::now() + limit;
        Self {
            until,
            timer: Box::pin(sleep_until(until)),
        }
    }

    /// Begins a step.
    pub(crate) fn renew(&mut self, limit: Duration) {
        self.until = Instant::now() + limit;
        if self.timer.deadline() > self.until {
            self.timer.as_mut().reset(self.until);
        }
    }

    /// Ready after the timeout.
    pub(crate) fn poll_over(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while self.timer.as_mut().poll(cx).is_ready() {
            if Instant::now() >= self.until {
                return Poll::Ready(());
            }
            self.timer.as_mut().reset(self.until);
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_last_step_counts() {
        let start = Instant::now();
        let mut step_timeout = StepTimeout::new(Duration::from_secs(10));
        tokio::time::advance(Duration::from_secs(5)).await;
        step_timeout.renew(Duration::from_secs(10));
        poll_fn(|cx| step_timeout.poll_over(cx)).await;
        assert_eq!(start.elapsed().as_secs(), 15);
        step_timeout.renew(Duration::from_secs(60));
        step_timeout.renew(Duration::from_secs(1));
        poll_fn(|cx| step_timeout.poll_over(cx)).await;
        assert_eq!(start.elapsed().as_secs(), 16);
    }
}
