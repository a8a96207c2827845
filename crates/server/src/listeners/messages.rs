//! Meters the gRPC messages of a call before tonic sees them: it reserves memory for the length that a message announces, and
//! decodes the message before its method can authorize it.

use std::{io::Read, sync::Arc};

use bytes::{Bytes, BytesMut};
use flate2::read::MultiGzDecoder;
use futures::{TryStreamExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use skep_access::{Reach, User};
use skep_server_rest::shape;
use tokio::sync::oneshot;
use tonic::{Status, body::Body};

use crate::{
    authorize::{Authorizer, Meter},
    failure::Failure,
    grpc::MESSAGE_BYTES_MAX,
};

/// A flag for compression, and the length.
const PREFIX_BYTES: usize = 5;

/// A compressed message is charged in steps of this size, as it grows.
const INFLATED_STEP_BYTES: u64 = 8 << 10;

/// Keeps the first message of a call charged, until the call has been answered.
pub(super) type Charge = oneshot::Receiver<Meter>;

struct Messages {
    body: Incoming,
    unread: BytesMut,
    authorizer: Arc<Authorizer>,
    user: Arc<User>,
    first: Option<oneshot::Sender<Meter>>,
    /// tonic keeps a buffer of the largest message for as long as a stream is open.
    largest: Meter,
}

/// A body that yields whole messages, or the reason why one is refused.
pub(super) fn metered(body: Incoming, authorizer: Arc<Authorizer>, user: Arc<User>) -> (Body, Charge) {
    let (first, charge) = oneshot::channel();
    let messages = Messages {
        body,
        unread: BytesMut::new(),
        largest: authorizer.meter(&user, Reach::Writes),
        authorizer,
        user,
        first: Some(first),
    };
    let stream = stream::try_unfold(messages, |mut messages| async move {
        let message = messages.next().await?;
        Ok::<_, Status>(message.map(|message| (message, messages)))
    });
    (Body::new(StreamBody::new(stream.map_ok(Frame::data))), charge)
}

impl Messages {
    /// The next message with its prefix, not compressed.
    async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        if !self.fill(PREFIX_BYTES).await? {
            return Ok(None);
        }
        let length = self.unread[1..PREFIX_BYTES]
            .iter()
            .fold(0, |length, byte| length << 8 | usize::from(*byte));
        check_length(length)?;
        let mut meter = self.authorizer.meter(&self.user, Reach::Writes);
        meter.buffer(length)?;
        self.fill(PREFIX_BYTES + length).await?;
        let mut message = self.unread.split_to(PREFIX_BYTES + length).freeze();
        if message[0] == 1 {
            message = inflated(&message[PREFIX_BYTES..], &mut meter)?;
        }
        let length = message.len() - PREFIX_BYTES;
        if meter.is_charged() {
            // The rest would keep the message's memory.
            self.unread = BytesMut::from(&self.unread[..]);
            shape::check_message(&message[PREFIX_BYTES..])
                .map_err(|error| Failure::TooLarge(error.message))?;
        }
        if let Some(first) = self.first.take() {
            meter.decode(length).await;
            first.send(meter).ok();
        }
        self.largest.buffer(length)?;
        Ok(Some(message))
    }

    /// Reads until there are this many bytes; false if the body ends between two messages.
    async fn fill(&mut self, bytes: usize) -> Result<bool, Status> {
        while self.unread.len() < bytes {
            let Some(frame) = self.body.frame().await else {
                if self.unread.is_empty() {
                    return Ok(false);
                }
                return Err(Status::internal("the request ends within a message"));
            };
            let frame = frame.map_err(|error| Status::from_error(error.into()))?;
            self.unread
                .extend_from_slice(&frame.into_data().unwrap_or_default());
        }
        Ok(true)
    }
}

fn check_length(length: usize) -> Result<(), Status> {
    if length > MESSAGE_BYTES_MAX {
        return Err(Status::out_of_range(format!(
            "the message has {length} bytes, and may have {MESSAGE_BYTES_MAX}: split it"
        )));
    }
    Ok(())
}

/// Decompresses a message, and gives it a new prefix. tonic has refused all encodings but gzip by their header.
fn inflated(compressed: &[u8], meter: &mut Meter) -> Result<Bytes, Status> {
    let mut decoder = MultiGzDecoder::new(compressed);
    let mut message = vec![0; PREFIX_BYTES];
    loop {
        let read = decoder
            .by_ref()
            .take(INFLATED_STEP_BYTES)
            .read_to_end(&mut message);
        let read =
            read.map_err(|error| Status::internal(format!("the compressed message is not gzip: {error}")))?;
        let length = message.len() - PREFIX_BYTES;
        check_length(length)?;
        meter.buffer(length)?;
        if read == 0 {
            let length = u32::try_from(length).expect("the length was checked");
            message[1..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
            return Ok(message.into());
        }
    }
}
