//! Communication with the other servers of the cluster.

mod channels;
mod conversation;
mod raft_rpc;
mod removal;
mod transport;

pub(crate) use self::removal::{RemovalHints, check_removed, is_refusal};
pub(crate) use channels::Channels;
pub(crate) use raft_rpc::MESSAGE_BYTES_MAX;
pub(crate) use transport::PeerTransport;
