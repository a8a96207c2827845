//! The downward half of a session: the greeting, the network, assignments and acknowledgements.

use std::time::Duration;

use skep_proto::{Ack, ServerMessage, server_message::Message};
use tokio::{sync::watch, time::Instant};
use tonic::Status;

use super::{
    Sessions,
    assignments::Assignments,
    wakes::{Dirty, Subscriber},
};
use crate::{
    agent_registry::registry::Down,
    authorize::{Authorizer, audit_delivery},
    network::Subscription,
};

/// Acknowledgements of one session are so far apart: one of them speaks for all messages before it.
const ACKS_APART: Duration = Duration::from_secs(1);

/// Sends assignments and acknowledgements, at the pace at which the agent takes them.
pub(super) async fn send_updates(
    sessions: &Sessions,
    node: &str,
    down: &Down,
    acked: watch::Receiver<u64>,
    mut network: Option<Subscription>,
) -> Result<(), Status> {
    sessions.greeting.refresh(&sessions.membership);
    let mut greeting = sessions.greeting.subscribe();
    let welcome = greeting.borrow_and_update().clone();
    send(down, Message::Welcome((*welcome).clone())).await?;
    // Before the first pod starts, the agent knows who may talk to it.
    for part in network.as_mut().map_or_default(Subscription::snapshot) {
        send(down, Message::Network(part)).await?;
    }
    let mut subscriber = sessions.wakes.enter(node);
    let mut assignments = Assignments::new(node);
    let mut acks = Acks::new(acked);
    bring_up_to_date(
        &sessions.authorizer,
        node,
        &mut assignments,
        &mut subscriber,
        &mut acks,
        down,
    )
    .await?;
    loop {
        tokio::select! {
            () = subscriber.woken() => {
                bring_up_to_date(&sessions.authorizer, node, &mut assignments, &mut subscriber, &mut acks, down).await?;
            }
            Ok(()) = greeting.changed() => {
                let welcome = greeting.borrow_and_update().clone();
                send(down, Message::Welcome((*welcome).clone())).await?;
            }
            message = next(&mut network) => send(down, message).await?,
            Ok(messages) = acks.due() => {
                assignments.refresh(&sessions.replica.view());
                send(down, Message::Ack(Ack { messages })).await?;
            }
        }
    }
}

async fn next(network: &mut Option<Subscription>) -> Message {
    match network {
        Some(network) => network.next().await,
        None => std::future::pending().await,
    }
}

/// Acknowledges the agent's messages once they are committed.
struct Acks {
    acked: watch::Receiver<u64>,
    next_at: Instant,
}

impl Acks {
    fn new(acked: watch::Receiver<u64>) -> Self {
        Self {
            acked,
            next_at: Instant::now(),
        }
    }

    /// The count of committed messages, to piggyback on an outgoing message; 0 if it is unchanged.
    fn piggyback(&mut self) -> u64 {
        if !self.acked.has_changed().unwrap_or(false) {
            return 0;
        }
        self.mark_sent()
    }

    /// The count of committed messages, once it has changed and no outgoing message has carried it in time.
    async fn due(&mut self) -> Result<u64, watch::error::RecvError> {
        tokio::time::sleep_until(self.next_at).await;
        self.acked.changed().await?;
        Ok(self.mark_sent())
    }

    fn mark_sent(&mut self) -> u64 {
        self.next_at = Instant::now() + ACKS_APART;
        *self.acked.borrow_and_update()
    }
}

/// Sends the agent its assignments, if they have changed.
async fn bring_up_to_date(
    authorizer: &Authorizer,
    node: &str,
    assignments: &mut Assignments,
    subscriber: &mut Subscriber,
    acks: &mut Acks,
    down: &Down,
) -> Result<(), Status> {
    let mut dirty = subscriber.dirty();
    while !dirty.is_none() {
        let message = assignments.next(&authorizer.replica.view(), dirty);
        if let Some(mut message) = message {
            message.acknowledged = acks.piggyback();
            audit_delivery(authorizer, node, &message);
            send(down, Message::Assignments(message)).await?;
        }
        let named = assignments.take_named();
        dirty = named.map_or_else(Dirty::none, |named| subscriber.listen_for(named));
    }
    Ok(())
}

pub(super) async fn send(down: &Down, message: Message) -> Result<(), Status> {
    let gone = |_| Status::cancelled("the agent is gone");
    down.send(Ok(ServerMessage {
        message: Some(message),
    }))
    .await
    .map_err(gone)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn what_goes_along_is_not_acknowledged_again() {
        let (count, acked) = watch::channel(0);
        let mut acks = Acks::new(acked);
        assert_eq!(acks.piggyback(), 0, "nothing is on the log yet");
        count.send_replace(2);
        assert_eq!(acks.piggyback(), 2);
        assert_eq!(acks.piggyback(), 0);
        assert!(tokio::time::timeout(ACKS_APART * 3, acks.due()).await.is_err());
        count.send_replace(3);
        assert_eq!(
            acks.due().await.unwrap(),
            3,
            "nothing came for it to go along with"
        );
        count.send_replace(4);
        assert!(acks.due().now_or_never().is_none(), "another one is too soon");
        assert_eq!(acks.due().await.unwrap(), 4);
    }
}
