//! DNS over UDP.

use std::sync::Arc;

use tokio::net::UdpSocket;

use crate::responder::{Responder, Step, Transport};

/// The maximum length of a query. Longer ones are truncated, and refused as malformed.
const QUESTION_MAX: usize = 1232;

/// Queries of one client that are answered before the task yields.
const BATCH: usize = 64;

/// Whether more queries may be waiting.
#[derive(PartialEq, Eq)]
enum Waiting {
    None,
    Perhaps,
}

/// Answers for ever.
pub(crate) async fn serve(responder: Arc<Responder>, socket: Arc<UdpSocket>) {
    while socket.readable().await.is_ok() {
        if answer_waiting(&responder, &socket) == Waiting::Perhaps {
            tokio::task::yield_now().await;
        }
    }
}

/// Allocates buffers only while there are queries, so that idle clients need little memory.
fn answer_waiting(responder: &Arc<Responder>, socket: &Arc<UdpSocket>) -> Waiting {
    let mut question = [0; QUESTION_MAX];
    let mut answer = Vec::with_capacity(512);
    for _ in 0..BATCH {
        let Ok((length, from)) = socket.try_recv_from(&mut question) else {
            return Waiting::None;
        };
        match responder.answer(&question[..length], Transport::Udp, &mut answer) {
            Step::Ignored => {}
            // As the network may lose an answer, so may a full buffer: the client asks again.
            Step::Answered => drop(socket.try_send_to(&answer, from)),
            Step::Forward(forward) => {
                // A pending query must not keep the network namespace of an ended pod alive.
                let responder = responder.clone();
                let socket = Arc::downgrade(socket);
                tokio::spawn(async move {
                    let answer = responder.forward(forward).await;
                    if let Some(socket) = socket.upgrade() {
                        drop(socket.try_send_to(&answer, from));
                    }
                });
            }
        }
    }
    Waiting::Perhaps
}
