//! A stream adapter that lets other tasks run first.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use futures::{Stream, StreamExt};

/// How many rounds of the scheduler the stream yields: the tasks that a commit wakes need a few to append the next entries.
const YIELDS: u8 = 4;

/// Delays the stream that is sent to a follower by a few turns of the scheduler, not by time: the new commit index then
/// travels together with the entries proposed in response to it, instead of in a message of its own.
pub(super) struct Yielding<S> {
    stream: S,
    yields: u8,
}

impl<S> Yielding<S> {
    pub(super) fn new(stream: S) -> Self {
        Self { stream, yields: 0 }
    }
}

impl<S: Stream + Unpin> Stream for Yielding<S> {
    type Item = S::Item;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<S::Item>> {
        if self.yields < YIELDS {
            self.yields += 1;
            // A task that wakes itself is queued behind the others.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.yields = 0;
        self.stream.poll_next_unpin(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::stream::{self, BoxStream};
    use tokio::sync::watch;

    use super::*;

    /// The value that a stream observes if several tasks change a value one after the other.
    async fn seen(wrap: impl FnOnce(BoxStream<'static, u32>) -> BoxStream<'static, u32>) -> Option<u32> {
        let [first, second, third] = [(); 3].map(|()| watch::Sender::new(0));
        let change = first.subscribe();
        let latest = third.subscribe();
        let updates = stream::unfold((change, latest), |(mut change, latest)| async move {
            change.changed().await.ok()?;
            let observed_value = *latest.borrow();
            Some((observed_value, (change, latest)))
        });
        for (from, to) in [(&first, &second), (&second, &third)] {
            let mut from = from.subscribe();
            let to = to.clone();
            tokio::spawn(async move {
                from.changed().await.expect("the sender is there");
                to.send_replace(1);
            });
        }
        let mut updates = wrap(updates.boxed());
        let observed_value = tokio::spawn(async move { updates.next().await });
        for _ in 0..2 * YIELDS {
            tokio::task::yield_now().await;
        }
        first.send_replace(1);
        observed_value.await.expect("it does not panic")
    }

    #[tokio::test]
    async fn the_effects_of_a_change_are_delivered_with_it() {
        assert_eq!(seen(|updates| Yielding::new(updates).boxed()).await, Some(1));
    }

    #[tokio::test]
    async fn without_yielding_the_change_is_reported_by_itself() {
        assert_eq!(seen(|updates| updates).await, Some(0));
    }
}
