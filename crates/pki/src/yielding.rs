//! Futures that yield to other ready tasks first.
//!
//! The first call with something to send wakes the task of its connection. Run at once, that task would write one message
//! per system call; run after the other ready tasks, it writes all of their messages together.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use hyper::rt::Executor;

type Task<T = ()> = Pin<Box<dyn Future<Output = T> + Send>>;

/// A future that, whenever it is woken, lets all other ready tasks run first.
#[derive(Debug)]
pub struct Yielding<F> {
    future: F,
    has_yielded: bool,
}

impl<F> Yielding<F> {
    /// Wraps a future.
    pub fn new(future: F) -> Self {
        Self {
            future,
            has_yielded: false,
        }
    }
}

impl<F: Future + Unpin> Future for Yielding<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        if !self.has_yielded {
            self.has_yielded = true;
            // A task that wakes itself is queued behind the others.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.has_yielded = false;
        Pin::new(&mut self.future).poll(cx)
    }
}

/// An executor that wraps the tasks of connections in [`Yielding`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct YieldingExecutor;

impl Executor<Task> for YieldingExecutor {
    fn execute(&self, task: Task) {
        tokio::spawn(Yielding::new(task));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    };

    use tokio::sync::Notify;

    use super::*;

    /// The output of three tasks, as observed by a task that the first of them wakes.
    async fn seen(wrap: impl Fn(Task<usize>) -> Task<usize>) -> usize {
        let left = Arc::new(AtomicUsize::new(0));
        let woken = Arc::new(Notify::new());
        let counted = left.clone();
        let called = woken.clone();
        let reader = tokio::spawn(wrap(Box::pin(async move {
            called.notified().await;
            counted.load(Relaxed)
        })));
        // The observer waits before anything is produced.
        for _ in 0..3 {
            tokio::task::yield_now().await;
        }
        for _ in 0..3 {
            let left = left.clone();
            let woken = woken.clone();
            tokio::spawn(async move {
                left.fetch_add(1, Relaxed);
                woken.notify_one();
            });
        }
        reader.await.unwrap()
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn yielding_batches_the_output_of_other_tasks() {
        let yielding = tokio::spawn(seen(|future| Box::pin(Yielding::new(future))));
        assert_eq!(yielding.await.unwrap(), 3);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn without_yielding_nothing_is_batched() {
        let hasty = tokio::spawn(seen(|future| future));
        assert_eq!(hasty.await.unwrap(), 1);
    }
}
