//! The gRPC client of the Raft service, and the classification of its errors.

use skep_grpc::raft_client::RaftClient;
use skep_store::{PEER_MESSAGE_BYTES_MAX, TransportError};
use tonic::transport::Channel;

use super::channels::NotConnected;

/// The store's largest message with its envelope.
pub(crate) const MESSAGE_BYTES_MAX: usize = PEER_MESSAGE_BYTES_MAX + 1024;

pub(super) fn client(channel: Channel) -> RaftClient<Channel> {
    RaftClient::new(channel)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

/// If the connection was never established, nothing was sent; after any other failure the request may have arrived.
pub(super) fn error(status: &tonic::Status) -> TransportError {
    let why = || status.message().to_owned();
    let mut causes = std::iter::successors(std::error::Error::source(status), |cause| cause.source());
    let connecting = causes.any(<dyn std::error::Error>::is::<NotConnected>);
    match status.code() {
        tonic::Code::PermissionDenied | tonic::Code::Unauthenticated | tonic::Code::NotFound => {
            TransportError::Unreachable(why())
        }
        _ if connecting => TransportError::Unreachable(why()),
        _ => TransportError::Lost(why()),
    }
}
