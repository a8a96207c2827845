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
pub struct Patient<F> {
    future: F,
    others_had_their_turn: bool,
}

impl<F> Patient<F> {
    /// Wraps a future.
    pub fn new(future: F) -> Self {
        Self {
            future,
            others_had_their_turn: false,
        }
    }
}

impl<F: Future + Unpin> Future for Patient<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        if !self.others_had_their_turn {
            self.others_had_their_turn = true;
            // A task that wakes itself is queued behind the others.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.others_had_their_turn = false;
        Pin::new(&mut self.future).poll(cx)
    }
}

/// An executor that wraps the tasks of connections in [`Patient`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct PatientTasks;

impl Executor<Task> for PatientTasks {
    fn execute(&self, task: Task) {
        tokio::spawn(Patient::new(task));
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

    /// What a task observes, woken by the first of three others, of what each of them produces.
    async fn seen(wrap: impl Fn(Task<usize>) -> Task<usize>) -> usize {
        let left = Arc::new(AtomicUsize::new(0));
        let woken = Arc::new(Notify::new());
        let counted = left.clone();
        let called = woken.clone();
        let reader = tokio::spawn(wrap(Box::pin(async move {
            called.notified().await;
            counted.load(Relaxed)
        })));
        // It waits before anything is produced.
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
    async fn what_others_leave_meanwhile_is_taken_along() {
        let patient = tokio::spawn(seen(|future| Box::pin(Patient::new(future))));
        assert_eq!(patient.await.unwrap(), 3);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn without_patience_each_is_taken_by_itself() {
        let hasty = tokio::spawn(seen(|future| future));
        assert_eq!(hasty.await.unwrap(), 1);
    }
}
