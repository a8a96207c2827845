//! Communication with the other servers of the cluster.

mod channels;
mod conversation;
mod removal;
mod transport;

pub(crate) use channels::Channels;
pub(crate) use transport::{MESSAGE_BYTES_MAX, PeerTransport};

pub(crate) use self::removal::{RemovalHints, check_removed, is_refusal};
