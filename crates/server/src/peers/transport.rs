//! Implements the store's [`Transport`] over gRPC.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures::future::{BoxFuture, Either};
use skep_proto::PeerMessage;
use skep_store::{Lane, Member, Transport, TransportError};
use skep_sys::Locked;
use tonic::transport::Channel;

use super::{
    Channels,
    conversation::Conversation,
    raft_rpc::{client, error},
};

/// Larger messages are sent as calls of their own, so that they do not block heartbeats.
const TALK_BYTES_MAX: usize = 64 * 1024;

/// The most servers with open streams; a cluster never has more than a handful.
const CONVERSATIONS_MAX: usize = 64;

/// Sends the store's messages over the connections for Raft.
pub(crate) struct PeerTransport {
    own_id: u64,
    channels: Arc<Channels>,
    conversations: Mutex<HashMap<(u64, String, Lane), Conversation>>,
}

impl PeerTransport {
    /// For the server with this number.
    pub(crate) fn new(own_id: u64, channels: Arc<Channels>) -> Self {
        Self {
            own_id,
            channels,
            conversations: Mutex::default(),
        }
    }

    /// The stream to a server for a lane; a new one if there is none, or it has ended.
    fn conversation(&self, to: &Member, lane: Lane) -> Result<Conversation, TransportError> {
        let mut all = self.conversations.locked();
        let with = (to.id, to.address.clone(), lane);
        if let Some(conversation) = all.get(&with).filter(|present| present.accepts_calls()) {
            return Ok(conversation.clone());
        }
        if all.len() >= CONVERSATIONS_MAX {
            all.clear();
        }
        let channel = self.channels.consensus(&to.address);
        let conversation = Conversation::begin(
            channel.map_err(TransportError::Unreachable)?,
            self.channels.removal_hints.clone(),
        );
        all.insert(with, conversation.clone());
        Ok(conversation)
    }

    /// Sends a message as a call of its own.
    async fn alone(
        channel: Result<Channel, String>,
        message: PeerMessage,
    ) -> Result<Vec<u8>, TransportError> {
        let answer = client(channel.map_err(TransportError::Unreachable)?)
            .call(message)
            .await;
        answer
            .map(|answer| answer.into_inner().payload)
            .map_err(|status| error(&status))
    }
}

impl Transport for PeerTransport {
    fn call(
        &self,
        to: &Member,
        lane: Lane,
        request: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let message = PeerMessage {
            from: self.own_id,
            to: to.id,
            payload: request.into(),
            call: 0,
        };
        let pending = if lane == Lane::Log || message.payload.len() <= TALK_BYTES_MAX {
            let conversation = self.conversation(to, lane);
            Either::Left(async move { conversation?.call(message).await })
        } else {
            Either::Right(Self::alone(self.channels.consensus(&to.address), message))
        };
        Box::pin(async move {
            let answer = tokio::time::timeout(limit, pending).await;
            answer.map_err(|_| TransportError::TimedOut)?.map(Bytes::from)
        })
    }
}
