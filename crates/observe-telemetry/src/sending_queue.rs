//! [`SendingQueue`]: sends the batches of one signal, and queues them on disk while the receiver is away.

use std::{
    convert::Infallible,
    io,
    ops::ControlFlow,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::DeliveryState;
use skep_sys::{Backoff, Locked};
use tokio::sync::Notify;

use crate::{Batch, spool::Spool, wire::SendOutcome};

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// After this many [`SendOutcome::Failed`] without a success, each batch that fails is given up. The count is not per batch, or a
/// backlog that is too old for the receiver could grow faster than it is worked off.
const FAILURES_MAX: u32 = 4;

/// Sends batches to an OTLP endpoint, with the export's present settings.
pub trait Receiver: Clone + Send + Sync + 'static {
    /// Makes one request.
    fn send(&self, batch: &Batch) -> impl Future<Output = SendOutcome> + Send;

    /// The disk space of the queue.
    fn queue_bytes_max(&self) -> u64;
}

/// While the queue is empty, batches are sent from memory, so a working link costs no write to the disk.
pub struct SendingQueue {
    spool: Arc<Mutex<Spool>>,
    status: Arc<Mutex<QueueStatus>>,
    queued: Notify,
    reconfigured: Notify,
}

/// The result of the last request, and the queue's figures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueStatus {
    /// `Dropping` lasts until a request succeeds.
    pub state: DeliveryState,
    /// The cause of the last failure.
    pub message: String,
    /// The disk space of the queue.
    pub queued_bytes: u64,
    /// The batches that the queue has lost since the start.
    pub dropped: u64,
    /// The requests with data that the receiver has refused since the start.
    pub refused: u64,
}

impl SendingQueue {
    /// Takes over the queue in a directory, which need not exist.
    pub fn open(directory: PathBuf) -> Self {
        let spool = Spool::open(directory);
        Self {
            status: Arc::new(Mutex::new(QueueStatus {
                queued_bytes: spool.bytes,
                ..QueueStatus::default()
            })),
            spool: Arc::new(Mutex::new(spool)),
            queued: Notify::new(),
            reconfigured: Notify::new(),
        }
    }

    /// The present status.
    pub fn status(&self) -> QueueStatus {
        self.status.locked().clone()
    }

    /// Ends a pause between attempts: the receiver that requested it may have been replaced.
    pub fn retry_now(&self) {
        self.reconfigured.notify_one();
    }

    /// Returns once each batch is sent or queued. When `stop` ends, the rest is queued without a further attempt. A request
    /// in flight goes on, and [`Self::drain`] takes its answer, so that a slow receiver does not get the batch twice.
    pub async fn submit(&self, receiver: &impl Receiver, batches: Vec<Batch>, stop: impl Future) {
        let mut rest = &batches[..];
        let mut in_flight = None;
        let sending = async {
            while let [batch, others @ ..] = rest
                && self.status.locked().queued_bytes == 0
            {
                let receiver = receiver.clone();
                let batch = batch.clone();
                let request = tokio::spawn(async move { receiver.send(&batch).await });
                let answer = in_flight.insert(request).await;
                in_flight = None;
                let is_settled = answer.is_ok_and(|outcome| self.record_outcome(outcome).is_none());
                if !is_settled {
                    break;
                }
                rest = others;
            }
        };
        tokio::select! {
            biased;
            _ = stop => {}
            () = sending => {}
        }
        for batch in rest {
            let batch = batch.clone();
            let bytes_max = receiver.queue_bytes_max();
            let request = in_flight.take();
            let push = move |spool: &mut Spool| -> io::Result<()> {
                let number = spool.push(&batch, bytes_max)?;
                spool.in_flight.extend(request.map(|request| (number, request)));
                Ok(())
            };
            if let Err(error) = self.with_spool(push).await {
                self.status.locked().message = format!("cannot write the queue: {error}");
            }
            self.queued.notify_one();
        }
    }

    /// Sends the queue in its order, until the future is dropped.
    pub async fn drain(&self, receiver: &impl Receiver) -> Infallible {
        let mut backoff = BACKOFF;
        let mut failures = 0;
        let mut merge_from = 0;
        loop {
            let (outcome, last) = match self.front(merge_from).await {
                Ok(Some((batch, last))) => (receiver.send(&batch).await, last),
                Ok(None) => {
                    failures = 0;
                    self.queued.notified().await;
                    continue;
                }
                Err(error) => (
                    SendOutcome::Later(format!("cannot read the queue: {error}"), Duration::ZERO),
                    0,
                ),
            };
            let outcome = match outcome {
                // The batches of the request are repeated one by one, so that only the faulty one is lost.
                SendOutcome::Failed(_) if last >= merge_from => {
                    merge_from = last + 1;
                    continue;
                }
                SendOutcome::Failed(why) if failures == FAILURES_MAX => SendOutcome::Refused(why),
                other => other,
            };
            match outcome {
                SendOutcome::Accepted => failures = 0,
                SendOutcome::Failed(_) => failures += 1,
                SendOutcome::Refused(_) | SendOutcome::Later(..) => {}
            }
            match self.record_outcome(outcome) {
                Some(pause) => {
                    let pause = backoff.next_jittered().max(pause);
                    tokio::time::timeout(pause, self.reconfigured.notified())
                        .await
                        .ok();
                }
                None => {
                    self.with_spool(move |spool| spool.remove_through(last)).await;
                    backoff.reset();
                }
            }
        }
    }

    /// The start of the queue, once no request for a queued batch is in flight.
    async fn front(&self, merge_from: u64) -> io::Result<Option<(Batch, u64)>> {
        loop {
            let next = move |spool: &mut Spool| match spool.in_flight.pop_first() {
                Some(request) => ControlFlow::Continue(request),
                None => ControlFlow::Break(spool.front(merge_from)),
            };
            let (number, request) = match self.with_spool(next).await {
                ControlFlow::Continue(request) => request,
                ControlFlow::Break(front) => return front,
            };
            if request
                .await
                .is_ok_and(|outcome| self.record_outcome(outcome).is_none())
            {
                self.with_spool(move |spool| spool.remove(number)).await;
            }
        }
    }

    /// Returns the least pause if the batch has to be sent again.
    fn record_outcome(&self, outcome: SendOutcome) -> Option<Duration> {
        let again = match outcome {
            SendOutcome::Accepted | SendOutcome::Refused(_) => None,
            SendOutcome::Failed(_) => Some(Duration::ZERO),
            SendOutcome::Later(_, pause) => Some(pause),
        };
        let mut status = self.status.locked();
        (status.state, status.message) = match outcome {
            SendOutcome::Accepted => (DeliveryState::Sent, String::new()),
            SendOutcome::Refused(why) => {
                status.refused += 1;
                (DeliveryState::Refused, why)
            }
            SendOutcome::Failed(why) | SendOutcome::Later(why, _) => {
                let is_dropping = status.state == DeliveryState::Dropping;
                (
                    if is_dropping {
                        status.state
                    } else {
                        DeliveryState::Queued
                    },
                    why,
                )
            }
        };
        again
    }

    async fn with_spool<T: Send + 'static>(&self, work: impl FnOnce(&mut Spool) -> T + Send + 'static) -> T {
        let spool = self.spool.clone();
        let status = self.status.clone();
        let worked = tokio::task::spawn_blocking(move || {
            let mut spool = spool.locked();
            let result = work(&mut spool);
            let mut status = status.locked();
            if spool.dropped > status.dropped {
                status.state = DeliveryState::Dropping;
            }
            (status.queued_bytes, status.dropped) = (spool.bytes, spool.dropped);
            result
        });
        match worked.await {
            Ok(result) => result,
            // The runtime is shutting down.
            Err(_) => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        future::pending,
        sync::atomic::{AtomicBool, Ordering::Relaxed},
    };

    use tokio::time::{sleep, timeout};

    use super::*;

    #[derive(Default)]
    struct Link {
        is_down: AtomicBool,
        retry_after: Duration,
        received: Mutex<Vec<u8>>,
    }

    impl Receiver for Arc<Link> {
        async fn send(&self, batch: &Batch) -> SendOutcome {
            sleep(Duration::from_millis(700)).await;
            if self.is_down.load(Relaxed) {
                return SendOutcome::Later("no route".to_owned(), self.retry_after);
            }
            let data = batch.decompress().unwrap();
            if data.contains(&b'!') {
                return SendOutcome::Failed("too old".to_owned());
            }
            self.received.locked().extend(data);
            SendOutcome::Accepted
        }

        fn queue_bytes_max(&self) -> u64 {
            4 << 20
        }
    }

    #[tokio::test(start_paused = true)]
    async fn after_an_hour_without_a_link_nothing_is_missing_doubled_or_out_of_order() {
        let directory = tempfile::tempdir().unwrap();
        let queue = SendingQueue::open(directory.path().join("logs"));
        let link = Arc::new(Link::default());
        let lines = Vec::from_iter((0..400).map(|number| format!("{number}\n")));
        let scenario = async {
            for (number, line) in lines.iter().enumerate() {
                link.is_down.store((20..380).contains(&number), Relaxed);
                queue
                    .submit(&link, vec![Batch::compress(line.as_bytes())], pending::<()>())
                    .await;
                assert_eq!(directory.path().join("logs").exists(), number >= 20);
                sleep(Duration::from_secs(10)).await;
            }
        };
        tokio::select! {
            () = scenario => {}
            never = queue.drain(&link) => match never {},
        }
        assert_eq!(*link.received.locked(), lines.concat().as_bytes());
        assert_eq!(
            queue.status(),
            QueueStatus {
                state: DeliveryState::Sent,
                ..QueueStatus::default()
            }
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_of_the_export_ends_the_pause_that_a_receiver_has_requested() {
        let directory = tempfile::tempdir().unwrap();
        let queue = SendingQueue::open(directory.path().join("logs"));
        let link = Arc::new(Link {
            is_down: true.into(),
            retry_after: Duration::from_secs(600),
            ..Link::default()
        });
        queue
            .submit(&link, vec![Batch::compress(b"line")], pending::<()>())
            .await;
        let scenario = async {
            sleep(Duration::from_secs(10)).await;
            link.is_down.store(false, Relaxed);
            sleep(Duration::from_secs(100)).await;
            assert_eq!(queue.status().state, DeliveryState::Queued);
            queue.retry_now();
            sleep(Duration::from_secs(1)).await;
        };
        tokio::select! {
            () = scenario => {}
            never = queue.drain(&link) => match never {},
        }
        assert_eq!(*link.received.locked(), b"line");
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_receiver_holds_up_no_sender_and_gets_each_batch_once() {
        let directory = tempfile::tempdir().unwrap();
        let queue = SendingQueue::open(directory.path().join("logs"));
        let link = Arc::new(Link::default());
        for line in [b"a", b"b"] {
            queue
                .submit(
                    &link,
                    vec![Batch::compress(line)],
                    sleep(Duration::from_millis(100)),
                )
                .await;
        }
        assert!(link.received.locked().is_empty());
        timeout(Duration::from_secs(60), queue.drain(&link))
            .await
            .unwrap_err();
        assert_eq!(*link.received.locked(), b"ab");
        assert_eq!(queue.status().queued_bytes, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn batches_that_always_fail_are_given_up_and_their_neighbours_arrive() {
        let directory = tempfile::tempdir().unwrap();
        let queue = SendingQueue::open(directory.path().join("logs"));
        let link = Arc::new(Link::default());
        let batches = b"!a!!!!!!!!!bc".chunks(1).map(Batch::compress).collect();
        queue.submit(&link, batches, pending::<()>()).await;
        timeout(Duration::from_secs(90), queue.drain(&link))
            .await
            .unwrap_err();
        assert_eq!(*link.received.locked(), b"abc");
        assert_eq!((queue.status().refused, queue.status().queued_bytes), (10, 0));
    }
}
