//! Multiplexed calls to another server over a single bidirectional stream, which is cheaper than a gRPC call each and
//! preserves their order.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use skep_proto::PeerMessage;
use skep_store::TransportError;
use skep_sys::Locked;
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, transport::Channel};

use super::raft_rpc;
use crate::peers::RemovalHints;

/// The most queued calls; further ones wait.
const CALLS_MAX: usize = 256;

/// A stream accepts new calls for this long; its successor verifies the certificates again.
const RENEWED_AFTER: Duration = Duration::from_secs(10 * 60);

type CallResult = Result<Vec<u8>, TransportError>;

/// A stream of calls to another server. Opened on creation; it ends when it breaks or all clones are dropped.
#[derive(Clone)]
pub(super) struct Conversation {
    calls: mpsc::Sender<PeerMessage>,
    waiting: Arc<PendingCalls>,
    began: Instant,
}

/// The calls that wait for an answer.
#[derive(Default)]
struct PendingCalls(Mutex<Open>);

#[derive(Default)]
struct Open {
    next: u64,
    answers: HashMap<u64, oneshot::Sender<CallResult>>,
    /// Why the stream has ended.
    over: Option<TransportError>,
}

impl Conversation {
    /// Opens a stream on this connection.
    pub(super) fn begin(channel: Channel, removal_hints: RemovalHints) -> Self {
        let (calls, outgoing) = mpsc::channel(CALLS_MAX);
        let waiting = Arc::new(PendingCalls::default());
        tokio::spawn(converse(channel, removal_hints, outgoing, waiting.clone()));
        Self {
            calls,
            waiting,
            began: Instant::now(),
        }
    }

    /// True if the stream accepts another call.
    pub(super) fn accepts_calls(&self) -> bool {
        !self.calls.is_closed() && self.began.elapsed() < RENEWED_AFTER
    }

    /// Sends a message and waits for its answer.
    pub(super) async fn call(self, mut message: PeerMessage) -> CallResult {
        let (answer, answered) = oneshot::channel();
        message.call = self.waiting.add(answer)?;
        let _listed = CallGuard(&self.waiting, message.call);
        // If the stream has ended, the waiting call gets an error.
        self.calls.send(message).await.ok();
        answered
            .await
            .unwrap_or_else(|_| Err(TransportError::Lost("the conversation is over".to_owned())))
    }
}

/// Transfers calls and answers until either side ends the stream.
async fn converse(
    channel: Channel,
    removal_hints: RemovalHints,
    outgoing: mpsc::Receiver<PeerMessage>,
    waiting: Arc<PendingCalls>,
) {
    let mut client = raft_rpc::client(channel);
    let failed = |status: &Status| {
        removal_hints.note(status);
        raft_rpc::error(status)
    };
    let over = match client.converse(ReceiverStream::new(outgoing)).await {
        Err(status) => failed(&status),
        Ok(response) => {
            let mut answers = response.into_inner();
            loop {
                match answers.message().await {
                    Ok(Some(answer)) => waiting.answer(answer),
                    Ok(None) => {
                        break TransportError::Lost("the server has ended the conversation".to_owned());
                    }
                    Err(status) => break failed(&status),
                }
            }
        }
    };
    waiting.end(&over);
}

impl PendingCalls {
    fn add(&self, answer: oneshot::Sender<CallResult>) -> Result<u64, TransportError> {
        let mut open = self.lock();
        if let Some(over) = &open.over {
            return Err(over.clone());
        }
        open.next += 1;
        let number = open.next;
        open.answers.insert(number, answer);
        Ok(number)
    }

    fn answer(&self, message: PeerMessage) {
        if let Some(answer) = self.lock().answers.remove(&message.call) {
            // The caller may have given up.
            answer.send(Ok(message.payload)).ok();
        }
    }

    fn end(&self, why: &TransportError) {
        let mut open = self.lock();
        for (_, answer) in open.answers.drain() {
            answer.send(Err(why.clone())).ok();
        }
        // Later calls have certainly not been sent.
        open.over = Some(TransportError::Unreachable(why.to_string()));
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        self.0.locked()
    }
}

/// Unregisters a call when dropped, answered or not.
struct CallGuard<'a>(&'a PendingCalls, u64);

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        self.0.lock().answers.remove(&self.1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(call: u64) -> PeerMessage {
        PeerMessage {
            call,
            payload: vec![u8::try_from(call).expect("a small number")],
            ..PeerMessage::default()
        }
    }

    #[tokio::test]
    async fn answers_find_their_calls_in_any_order() {
        let waiting = PendingCalls::default();
        let [(first, one), (second, two)] = [(); 2].map(|()| oneshot::channel());
        let numbers = [first, second].map(|sender| waiting.add(sender).unwrap());
        waiting.answer(answer(numbers[1]));
        waiting.answer(answer(numbers[0]));
        waiting.answer(answer(77));
        assert_eq!(
            (one.await.unwrap(), two.await.unwrap()),
            (Ok(vec![1]), Ok(vec![2]))
        );
    }

    #[tokio::test]
    async fn what_was_sent_is_lost_with_the_stream_and_what_was_not_is_known_not_to_be() {
        let waiting = PendingCalls::default();
        let (sender, receiver) = oneshot::channel();
        waiting.add(sender).unwrap();
        let why = TransportError::Lost("cut".to_owned());
        waiting.end(&why);
        assert_eq!(receiver.await.unwrap(), Err(why));
        let late = waiting.add(oneshot::channel().0);
        assert!(matches!(late, Err(TransportError::Unreachable(_))), "{late:?}");
    }

    #[test]
    fn a_call_that_nobody_waits_for_is_forgotten() {
        let waiting = PendingCalls::default();
        let number = waiting.add(oneshot::channel().0).unwrap();
        drop(CallGuard(&waiting, number));
        assert!(waiting.lock().answers.is_empty());
    }
}
