//! The API as pods see it: the service `kubernetes`, the config map `kube-root-ca.crt`, and the connections that agents relay.

mod connection;
mod objects;

pub(crate) use connection::{Chunks, connection};
pub(crate) use objects::{keep_published, publish};
